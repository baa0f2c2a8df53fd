package server

import (
	"crypto/tls"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/server/process"
)

// gatherSeries returns a collector's values by metric name and label values, ordered by label name.
func gatherSeries(t *testing.T, c prometheus.Collector) map[string]map[string]float64 {
	t.Helper()
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(c)
	families, err := reg.Gather()
	require.NoError(t, err)
	out := map[string]map[string]float64{}
	for _, f := range families {
		out[f.GetName()] = map[string]float64{}
		for _, m := range f.GetMetric() {
			labels := ""
			for _, l := range m.GetLabel() {
				labels += l.GetValue() + " "
			}
			out[f.GetName()][labels] = m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return out
}

func TestMetricsCountPanics(t *testing.T) {
	t.Parallel()
	f := newRequestMetrics(nil)
	f.observeRequest(httpapi.Observation{Route: "/a", Method: "GET", Status: 200})
	f.observeRequest(httpapi.Observation{Route: "/a", Method: "GET", Status: 500})
	f.observeRequest(httpapi.Observation{Route: "/a", Method: "GET", Status: 500, Panicked: true})
	got := gatherSeries(t, f)
	assert.EqualValues(t, 1, got["keyraft_http_panics_total"][""])
	assert.EqualValues(t, 2, got["keyraft_http_requests_total"]["GET /a 500 "], "%v", got)
}

// TestMetricsShowCertificateExpiry checks that expiry is exported for the current certificate, and omitted if
// there is no certificate.
func TestMetricsShowCertificateExpiry(t *testing.T) {
	t.Parallel()
	cert, err := devCertificate("127.0.0.1:0")
	require.NoError(t, err)
	bare := &tls.Certificate{Certificate: cert.Certificate} // unparsed
	end := time.Unix(2_000_000_000, 0)
	got := gatherSeries(t, process.CertificateMetrics{
		"node":  func() time.Time { return end },
		"kept":  process.ListenerExpires(&tls.Config{Certificates: []tls.Certificate{*bare}}),
		"files": process.ListenerExpires(&tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return bare, nil }}),
		"plain": process.ListenerExpires(nil),
		"broken": process.ListenerExpires(&tls.Config{
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, tls.AlertError(0) },
		}),
	})["keyraft_certificate_expiry_timestamp_seconds"]
	assert.Equal(t, 2e9, got["node "], "node")
	year := float64(time.Now().AddDate(1, 0, 0).Unix())
	for _, name := range []string{"kept ", "files "} {
		at := got[name]
		assert.GreaterOrEqual(t, at, year-3600, name)
		assert.LessOrEqual(t, at, year+60, name)
	}
	assert.Len(t, got, 3, "series of certificates that are not there")
}
