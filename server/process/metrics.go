package process

import (
	"crypto/tls"
	"crypto/x509"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// NewBuildInfo returns a gauge that is always 1 and carries the binary's version in its labels.
func NewBuildInfo(version string) prometheus.Collector {
	g := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "keyraft_build_info", Help: "Always 1; the labels identify the build.",
		ConstLabels: prometheus.Labels{"version": version, "go_version": runtime.Version()},
	})
	g.Set(1)
	return g
}

// CertificateMetrics exports certificate expiry times. It maps each certificate's name to a function that
// returns the expiry, or the zero time if the certificate does not exist.
type CertificateMetrics map[string]func() time.Time

var descExpiry = prometheus.NewDesc("keyraft_certificate_expiry_timestamp_seconds",
	"Expiry time of a certificate: node (between nodes) or api (HTTP listener).", []string{"certificate"}, nil)

// Describe sends the descriptor of the certificate expiry gauge to Prometheus.
func (c CertificateMetrics) Describe(to chan<- *prometheus.Desc) { to <- descExpiry }

// Collect sends the expiry time of each existing certificate to Prometheus.
func (c CertificateMetrics) Collect(to chan<- prometheus.Metric) {
	for name, expires := range c {
		if at := expires(); !at.IsZero() {
			to <- prometheus.MustNewConstMetric(descExpiry, prometheus.GaugeValue, float64(at.Unix()), name)
		}
	}
}

// ServedCertificate returns a listener's current certificate, or nil.
func ServedCertificate(conf *tls.Config) (cert *tls.Certificate) {
	switch {
	case conf == nil:
	case conf.GetCertificate != nil:
		cert, _ = conf.GetCertificate(nil) // nil on error
	case len(conf.Certificates) > 0:
		cert = &conf.Certificates[0]
	}
	return cert
}

// ListenerExpires returns a function that reports the expiry time of the listener's current certificate.
func ListenerExpires(conf *tls.Config) func() time.Time {
	return func() time.Time {
		cert := ServedCertificate(conf)
		if cert == nil || len(cert.Certificate) == 0 {
			return time.Time{}
		}
		leaf := cert.Leaf
		if leaf == nil {
			var err error
			if leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil {
				return time.Time{}
			}
		}
		return leaf.NotAfter
	}
}
