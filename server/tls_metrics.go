package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/internal/crypto/tickets"
	"github.com/keyraft/keyraft/server/process"
)

var (
	descHandshakes      = prometheus.NewDesc("keyraft_tls_handshakes_total", "TLS handshakes of the API by kind: full or resumed.", []string{"kind"}, nil)
	descRefusedTickets  = prometheus.NewDesc("keyraft_tls_tickets_refused_total", "Session tickets that led to a full handshake, by reason.", []string{"reason"}, nil)
	descTicketKeys      = prometheus.NewDesc("keyraft_tls_ticket_keys", "Keys of all nodes with which this node can decrypt session tickets.", nil, nil)
	descFailedExchanges = prometheus.NewDesc("keyraft_tls_ticket_key_exchanges_failed_total", "Failed attempts to exchange ticket keys with another node.", nil, nil)
	descRefusedFiles    = prometheus.NewDesc("keyraft_tls_certificate_files_refused", "1 while the certificate files are unusable and the previous certificate stays in use.", nil, nil)
)

// tlsMetrics exports the state of the API's TLS. Without TLS, all values are 0.
type tlsMetrics struct {
	tickets *tickets.Keyring   // nil without TLS
	files   *process.CertFiles // nil without certificate files
}

// Describe sends the descriptors of the TLS metrics to Prometheus.
func (m tlsMetrics) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, to) }

// Collect sends the counts of handshakes, tickets and keys to Prometheus.
func (m tlsMetrics) Collect(to chan<- prometheus.Metric) {
	var c tickets.Counts
	if m.tickets != nil {
		c = m.tickets.Counts()
	}
	count := func(desc *prometheus.Desc, n uint64, label ...string) {
		to <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), label...)
	}
	count(descHandshakes, c.Full, "full")
	count(descHandshakes, c.Resumed, "resumed")
	count(descRefusedTickets, c.UnknownKey, "unknown_key")
	count(descRefusedTickets, c.Invalid, "invalid")
	count(descRefusedTickets, c.Expired, "expired")
	count(descFailedExchanges, c.FailedExchanges)
	to <- prometheus.MustNewConstMetric(descTicketKeys, prometheus.GaugeValue, float64(c.Keys))
	refused := 0.0
	if m.files != nil && m.files.IsRefused() {
		refused = 1
	}
	to <- prometheus.MustNewConstMetric(descRefusedFiles, prometheus.GaugeValue, refused)
}
