package cluster

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/fsm/command"
)

// metrics holds this package's Prometheus metrics. Each label has a fixed set of values.
type metrics struct {
	commit      prometheus.Histogram
	apply       prometheus.Histogram
	entry       prometheus.Histogram
	disk        *prometheus.HistogramVec
	readRounds  prometheus.Counter
	reads       prometheus.Counter
	givenUp     *prometheus.CounterVec
	jobFailures *prometheus.CounterVec
	backups     *prometheus.CounterVec
}

// Metric label values.
const (
	outcomeNotDone = "not_done"
	outcomeUnknown = "unknown"
	resultOK       = "ok"
	resultFailed   = "failed"
)

func newMetrics(r prometheus.Registerer) *metrics {
	buckets := prometheus.ExponentialBuckets(0.0001, 2, 18) // 0.1 ms to 13 s
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	counterBy := func(label, name, help string, values ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{label})
		for _, v := range values {
			c.WithLabelValues(v) // export the series from the start
		}
		return c
	}

	m := &metrics{
		commit: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "keyraft_raft_commit_seconds", Help: "Time from submitting an entry to raft until the leader applied it.", Buckets: buckets}),
		apply: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "keyraft_apply_seconds", Help: "Time that this node took to apply one entry, during which all other writes wait.", Buckets: buckets}),
		entry: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "keyraft_raft_entry_commands", Help: "Commands in one entry that this leader proposed.", Buckets: prometheus.ExponentialBuckets(1, 2, 11)}),
		disk: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "keyraft_log_store_seconds", Help: "Duration of log store operations; store_logs includes disk syncs.", Buckets: buckets}, []string{"op"}),
		readRounds: counter("keyraft_read_index_rounds_total", "Read index rounds run for linearizable reads."),
		reads:      counter("keyraft_read_index_requests_total", "Reads served by read index rounds."),
		givenUp: counterBy("outcome", "keyraft_writes_given_up_total", "Writes that timed out, by outcome: not_done (no leader or queue full) or unknown (may still be committed).",
			outcomeNotDone, outcomeUnknown),
		jobFailures: counterBy("task", "keyraft_leader_job_failures_total", "Failed runs of leader jobs, by job."),
		backups:     counterBy("result", "keyraft_backups_total", "Backups served by this node.", resultOK, resultFailed),
	}

	if r != nil {
		r.MustRegister(m.commit, m.apply, m.entry, m.disk, m.readRounds, m.reads, m.givenUp, m.jobFailures, m.backups)
	}
	return m
}

// collector is a prometheus.Collector that reads the node's current values on each scrape.
type collector struct {
	node  *Node
	descs map[string]*prometheus.Desc
}

// NewCollector returns a Prometheus collector for the node's indexes, queues and store.
func (n *Node) NewCollector() prometheus.Collector {
	c := &collector{node: n, descs: map[string]*prometheus.Desc{}}
	for _, r := range c.node.readings() {
		c.descs[r.name] = prometheus.NewDesc(r.name, r.help, nil, nil)
	}
	return c
}

// CertificateExpires returns the expiry time of this node's cluster certificate.
func (n *Node) CertificateExpires() time.Time { return n.id.cert.Load().Leaf.NotAfter }

// reading is the current value of one metric.
type reading struct {
	kind       prometheus.ValueType
	name, help string
	value      float64
}

func gaugeReading[T ~int | ~int64 | ~uint64 | ~uint32 | ~float64](name, help string, value T) reading {
	return reading{prometheus.GaugeValue, name, help, float64(value)}
}

func counterReading(name, help string, value uint64) reading {
	return reading{prometheus.CounterValue, name, help, float64(value)}
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (n *Node) readings() []reading {
	v := n.fsm.View()
	fresh := -1.0
	if at := n.progress.confirmedAt.Load(); at != 0 {
		fresh = n.progress.sinceStart().Seconds() - float64(at)/1e9
	}
	votes, _ := n.VoterStatus()

	return append([]reading{
		gaugeReading("keyraft_applied_index", "Raft index of the last applied entry.", v.Index()),
		gaugeReading("keyraft_commit_index", "Highest committed raft index known to this node.", n.group.raft.CommitIndex()),
		gaugeReading("keyraft_raft_term", "Raft term that this node is in; each election raises it.", n.group.raft.CurrentTerm()),
		gaugeReading("keyraft_event_head", "Highest sequence number in the event log.", v.Head()),
		gaugeReading("keyraft_event_floor", "Highest sequence number dropped from the event log.", v.Counters().Floor),
		gaugeReading("keyraft_epoch", "Epoch of the state; each restore increases it.", v.Epoch()),
		gaugeReading("keyraft_feature_level", "Feature level of the cluster.", v.Counters().Level),
		gaugeReading("keyraft_leader", "1 when this node is the leader.", boolToInt(n.group.isLeader())),
		gaugeReading("keyraft_voter", "1 when this node counts in the quorum.", boolToInt(votes)),
		gaugeReading("keyraft_voters", "Number of voters known to this node.", len(n.group.voterIDs())),
		gaugeReading("keyraft_ready", "1 when this node may serve.", boolToInt(n.CheckReady() == nil)),
		gaugeReading("keyraft_proof_age_seconds", "Time since the leader last confirmed this node's state as fresh; -1 if it has not since the start.", fresh),
		gaugeReading("keyraft_write_queue", "Commands that wait to be proposed.", n.batcher.queue.queuedCommands()+n.forwarder.queue.queuedCommands()),
		counterReading("keyraft_write_queue_refusals_total", "Commands rejected by a full write queue; they are retried until they time out.",
			n.batcher.queue.refusals.Load()+n.forwarder.queue.refusals.Load()),
		counterReading("keyraft_clock_clamped_total", "Log entries whose timestamp was clamped to the maximum clock step.", v.Counters().Clamped),
		gaugeReading("keyraft_set_aside_folders", "Folders with data that this node has set aside because it was damaged or differed.", countSetAside(n.cfg.DataDir)),
		gaugeReading("keyraft_log_since_snapshot_bytes", "Bytes of log applied since the last snapshot.", n.folder.adapter.bytes.Load()),
	}, slices.Concat(n.storeReadings(), n.clockReadings(), n.spaceReadings(), n.scrubber.scrubReadings(), n.folder.fileReadings())...)
}

func (n *Node) storeReadings() []reading {
	s := n.fsm.Stats()
	return []reading{
		gaugeReading("keyraft_store_disk_bytes", "Size of the state on disk.", s.DiskBytes),
		gaugeReading("keyraft_store_memtable_bytes", "Changes of the state that are not flushed yet.", s.MemTableBytes),
		gaugeReading("keyraft_store_cache_bytes", "Memory of the store's block cache.", s.CacheBytes),
		gaugeReading("keyraft_store_read_amplification", "Levels that a read may have to look at.", s.ReadAmp),
		gaugeReading("keyraft_store_level0_files", "Files that wait for their first compaction.", s.Level0Files),
		gaugeReading("keyraft_store_compaction_debt_bytes", "Bytes that still need to be compacted.", s.CompactionDebt),
		counterReading("keyraft_store_write_stalls_total", "Times that the store made a write wait.", s.WriteStalls),
		counterReading("keyraft_store_slow_disk_operations_total", "Writes and syncs of the state that took more than a second.", s.SlowDiskOps),
	}
}

// Describe sends the descriptors of the node's metrics to Prometheus.
func (c *collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range c.descs {
		to <- d
	}
}

// Collect sends the current values of the node's metrics to Prometheus.
func (c *collector) Collect(to chan<- prometheus.Metric) {
	for _, r := range c.node.readings() {
		to <- prometheus.MustNewConstMetric(c.descs[r.name], r.kind, r.value)
	}
}

// clockReadings returns the metrics about this node's clock.
func (n *Node) clockReadings() []reading {
	return []reading{
		gaugeReading("keyraft_clock_wrong", "1 while this node serves no requests, because its clock or the cluster time is wrong.", boolToInt(n.CheckClock() != nil)),
		gaugeReading("keyraft_clock_offset_seconds", "How far this node's clock is certainly ahead of the voters' median; negative if it is behind.", float64(n.clock.Read().Offset)/1000),
	}
}

// spaceReadings returns the metrics of the disk reserve.
func (n *Node) spaceReadings() []reading {
	ballast, refusals := n.space.Stats()
	return []reading{
		gaugeReading("keyraft_disk_watermark", "Watermarks that this node's disk has passed: 0, 1 (storage.low_space) or 2 (storage.full_space).", n.space.OwnLevel()),
		gaugeReading("keyraft_disk_quorum_watermark", "The lowest watermark that a majority of the voters has; it limits the writes of the whole cluster.", n.space.QuorumLevel()),
		gaugeReading("keyraft_disk_ballast_bytes", "Size of the ballast file.", ballast),
		counterReading("keyraft_disk_refused_writes_total", "Writes that this node refused for lack of disk space.", refusals),
	}
}

// fileReadings returns the metrics of the files beside the state.
func (d *folder) fileReadings() []reading {
	logBytes, _ := d.store.Size() // the scrub reports a missing file
	snapshotBytes := d.snapshots.BytesBeside(d.fsm.StoreDir())

	return []reading{
		gaugeReading("keyraft_log_file_bytes", "Size of the Raft log, raft.db. The file reuses its free space, and shrinks once it is far too large.", logBytes),
		gaugeReading("keyraft_snapshot_files_bytes", "Size of the snapshots in the data folder, without the files that they share with the state.", snapshotBytes),
	}
}

// slowApply is the time from which the alert KeyraftApplySlow counts an entry. It is the bound of a bucket.
const slowApply = 819200 * time.Microsecond

// recordApply records how long an entry took to apply. It logs a slow one, since the metric does not say what it was.
func (n *Node) recordApply(l *raft.Log, took time.Duration) {
	n.metrics.apply.Observe(took.Seconds())
	if took > slowApply {
		n.log.Warn("an entry took long to apply", "index", l.Index, "took", took, "commands", listKinds(l.Data))
	}
}

// listKinds returns the sorted names of the kinds of command in an entry.
func listKinds(entry []byte) (names []string) {
	_, envelopes, _ := command.ParseEntry(entry) // a malformed one has halted the node
	for _, e := range envelopes {
		c, err := e.Decode()
		if audited, ok := c.(*command.Audited); ok {
			c, err = audited.DecodeInner()
		}
		if err != nil {
			continue
		}
		names = append(names, string(c.ProtoReflect().Descriptor().Name()))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
