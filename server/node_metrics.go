package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/tokens"
)

// registerMetrics adds the collectors of the services and of the process to /metrics.
func (s *Server) registerMetrics() {
	svc := s.services
	s.reg.MustRegister(
		usageCollector{s.services},
		s.rows, svc.metrics, svc.gatewayDelay, &svc.writes, logoutMetrics{svc.logouts.DeliveryCounts},
		process.NewBuildInfo(s.cfg.Version), collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		process.CertificateMetrics{"node": s.node.CertificateExpires, "api": process.ListenerExpires(s.tls)},
		tlsMetrics{s.tickets, s.certFiles},
		mailMetrics{svc.Mail}, webhookMetrics{svc.webhooks}, providerMetrics{svc},
		prometheus.NewCounterFunc(
			prometheus.CounterOpts{Name: "keyraft_tokens_reused_total", Help: "Token requests that got an earlier token instead of a new one."},
			func() float64 { return float64(svc.Pipeline.ReusedTokens()) }),
		admissionMetrics(s.http.AdmissionLoad),
		&nodeMetrics{
			dir: s.cfg.Data, connections: s.http.ConnectionCounts, rsaQueue: svc.SigningKeys.RSALoad, passwords: svc.Passwords.Load,
			view: s.node.LocalView, keys: svc.keyJob, proofs: svc.DPoP, apps: svc.apps, places: s.http.PlaceLoad,
		},
		tableBytes{s.node.LocalView}, signerMetrics{s},
		&gatewayMetrics{pollers: svc.pollers, head: func() uint64 { return s.node.LocalView().Head() }},
	)
}

// nodeMetrics reads metrics from a node's services at scrape time.
type nodeMetrics struct {
	dir         string
	connections func() (open int, rejected uint64)
	places      func() (queued int, refused uint64)
	rsaQueue    func() (queued int, refused uint64)
	passwords   func() (queued int, refused uint64)
	view        func() *state.View
	keys        *tokens.KeyJob
	proofs      *tokens.DPoPVerifier
	apps        *applications.Service
}

var (
	descDiskSize         = prometheus.NewDesc("keyraft_disk_size_bytes", "Size of the file system that holds the data folder.", nil, nil)
	descDiskFree         = prometheus.NewDesc("keyraft_disk_free_bytes", "Free space available to this node on the file system of the data folder.", nil, nil)
	descConnections      = prometheus.NewDesc("keyraft_http_connections", "Open connections of the API.", nil, nil)
	descRejected         = prometheus.NewDesc("keyraft_http_connections_rejected_total", "Connections rejected because the limit was reached.", nil, nil)
	descCostly           = prometheus.NewDesc("keyraft_costly_requests_queued", "Costly requests in progress or queued.", nil, nil)
	descCostlyRefused    = prometheus.NewDesc("keyraft_costly_requests_refused_total", "Costly requests refused by a full queue.", nil, nil)
	descRSAQueued        = prometheus.NewDesc("keyraft_rsa_signatures_queued", "RSA signatures in progress or queued.", nil, nil)
	descRSARefused       = prometheus.NewDesc("keyraft_rsa_signatures_refused_total", "RSA signatures refused because the queue was full.", nil, nil)
	descPasswords        = prometheus.NewDesc("keyraft_password_hashes_queued", "Password hashes in progress or queued.", nil, nil)
	descPasswordsRefused = prometheus.NewDesc("keyraft_password_hashes_refused_total", "Password hashes refused because the queue was full.", nil, nil)
	descProofs           = prometheus.NewDesc("keyraft_dpop_proofs_remembered", "DPoP proofs in this node's replay cache; at 1048576 new proofs are refused.", nil, nil)
	descPendingChanges   = prometheus.NewDesc("keyraft_key_manager_pending_changes", "Changes not yet delivered to external key managers; state: waiting, given_up.", []string{"state"}, nil)
	descUnmatched        = prometheus.NewDesc("keyraft_key_manager_unmatched_clients", "Clients that exist on one side only, according to the leader's daily reconciliation; only: here, there.", []string{"only"}, nil)
	descKeys             = prometheus.NewDesc("keyraft_signing_keys", "Signing keys of all tenants by algorithm and status.", []string{"alg", "status"}, nil)
	descKeyAge           = prometheus.NewDesc("keyraft_signing_key_age_seconds", "Age of the oldest signing key that is active.", []string{"alg"}, nil)
	descKeyOverdue       = prometheus.NewDesc("keyraft_signing_key_overdue_seconds", "Time by which the creation or activation of a signing key is overdue; 0 if on schedule.", []string{"alg"}, nil)
)

// Describe sends the descriptors of the node's disk, connection, queue and other metrics to Prometheus.
func (n *nodeMetrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		descDiskSize, descDiskFree, descConnections, descRejected, descRSAQueued, descRSARefused, descPasswords, descPasswordsRefused,
		descProofs, descPendingChanges, descUnmatched, descKeys, descKeyAge, descKeyOverdue, descCostly, descCostlyRefused,
	} {
		to <- d
	}
}

// Collect reads the node's disk, connection, queue and other metrics and sends them to Prometheus.
func (n *nodeMetrics) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	counter := func(d *prometheus.Desc, value uint64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value))
	}

	if size, free, err := diskSpace(n.dir); err == nil { // on error the series are omitted
		gauge(descDiskSize, float64(size))
		gauge(descDiskFree, float64(free))
	}
	gauge(descProofs, float64(n.proofs.CacheSize()))

	apps := n.apps.CollectMetrics(n.view())
	gauge(descPendingChanges, float64(apps.Pending), "waiting")
	gauge(descPendingChanges, float64(apps.GivenUp), "given_up")
	gauge(descUnmatched, float64(apps.OnlyHere), "here")
	gauge(descUnmatched, float64(apps.OnlyThere), "there")

	open, rejected := n.connections()
	gauge(descConnections, float64(open))
	counter(descRejected, rejected)
	queued, refused := n.places()
	gauge(descCostly, float64(queued))
	counter(descCostlyRefused, refused)
	queued, refused = n.rsaQueue()
	gauge(descRSAQueued, float64(queued))
	counter(descRSARefused, refused)
	queued, refused = n.passwords()
	gauge(descPasswords, float64(queued))
	counter(descPasswordsRefused, refused)

	for alg, f := range n.keys.CollectMetrics(n.view()) {
		gauge(descKeys, float64(f.Next), alg, "next")
		gauge(descKeys, float64(f.Active), alg, "active")
		gauge(descKeys, float64(f.Retired), alg, "retired")
		gauge(descKeys, float64(f.Revoked), alg, "revoked")
		gauge(descKeyAge, f.Age.Seconds(), alg)
		gauge(descKeyOverdue, f.Overdue.Seconds(), alg)
	}
}
