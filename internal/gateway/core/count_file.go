package core

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/plans"
)

// A gateway with a cache file saves its counts when it stops, and while it cannot report them. They are saved as numbered reports of
// the start that has made them, so the leader adds them once, however often the file is read or copied.

// countSuffix turns the name of the cache file into that of the count file.
const countSuffix = ".counts"

// savedCounts is the content of the count file.
type savedCounts struct {
	Cluster         string         `json:"cluster"`
	UnreportedSince int64          `json:"unreported_since,omitempty"` // see wire.HeaderUnreported
	Gateways        int64          `json:"gateways"`
	Queues          []*reportQueue `json:"queues"`
	Meters          []savedMeter   `json:"meters"`
}

// savedMeter keeps a quota or a budget from filling again while the next start reaches no leader.
type savedMeter struct {
	plans.Key
	Plan  string     `json:"plan"`
	Round int64      `json:"round"`
	Known plans.Used `json:"known"`
	Own   plans.Used `json:"own"` // which Known lacks
}

// countFile is what a reporter knows of its file.
type countFile struct {
	cluster   string // of the earlier starts' reports
	exists    bool
	sum       [sha256.Size]byte // of its content
	nextAt    time.Time         // before which saveSoon does nothing
	hasFailed bool
}

func (x *countReporter) filePath() string { return x.g.cfg.CacheFile + countSuffix }

// load takes the reports and the meters from the file.
func (x *countReporter) load() {
	if x.g.cfg.CacheFile == "" {
		return
	}
	saved, err := readCountFile(x.filePath())
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	x.file.exists = true
	if cluster := x.g.clusterID(); err == nil && cluster != "" && cluster != saved.Cluster {
		err = errors.New("they are from another cluster")
	}
	if err != nil {
		x.g.cfg.Logger.Warn("the saved counts are dropped", "file", x.filePath(), "error", err)
		return
	}

	x.file.cluster = saved.Cluster
	x.earlier = saved.Queues
	x.hasFailed = len(x.earlier) > 0 // so it asks before it sends
	x.gateways = max(saved.Gateways, 1)
	x.g.ledger.gateways.Store(x.gateways)
	x.g.client.unreportedSince.Store(saved.UnreportedSince)

	for _, s := range saved.Meters {
		m := x.g.ledger.lockLive(nil, s.Key, false)
		m.plan, m.round = s.Plan, s.Round
		m.known, m.sent = s.Known, s.Own
		m.usedAt = x.g.cfg.Clock.Now()
		m.mu.Unlock()
		x.awaiting = append(x.awaiting, m)
	}
}

func readCountFile(path string) (*savedCounts, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	saved := &savedCounts{}
	if err := json.Unmarshal(text, saved); err != nil {
		return nil, err
	}

	for _, q := range saved.Queues {
		if q == nil || q.ID == "" || len(q.Held) == 0 {
			return nil, errors.New("a list of reports is empty")
		}
		for i, r := range q.Held {
			if r.Number == 0 || r.Number != q.Held[0].Number+uint64(i) || len(r.Items) == 0 {
				return nil, errors.New("a report is missing")
			}
		}
	}
	return saved, nil
}

// saveSoon saves about once a second, and less often if that takes long.
func (x *countReporter) saveSoon() {
	began := x.g.cfg.Clock.Now()
	if began.Before(x.file.nextAt) {
		return
	}
	x.save()
	x.file.nextAt = began.Add(max(idlePause, 10*x.g.cfg.Clock.Now().Sub(began)))
}

// save writes all that is not logged, and reports whether it is on disk. The meters keep their counts.
func (x *countReporter) save() bool {
	if x.g.cfg.CacheFile == "" {
		return false
	}
	saved := x.describe()
	if len(saved.Queues)+len(saved.Meters) == 0 {
		x.forgetSaved()
		return true
	}

	text, err := json.Marshal(saved)
	sum := sha256.Sum256(text)
	if err == nil && (!x.file.exists || sum != x.file.sum) {
		x.file.exists = true // a write that fails may still reach the disk
		err = writeCountFile(x.filePath(), text)
	}
	if err != nil && !x.file.hasFailed {
		x.g.cfg.Logger.Error("the counts cannot be saved, so a restart loses those that are not reported", "error", err)
	}
	if x.file.hasFailed = err != nil; err == nil {
		x.file.sum = sum
	}
	return err == nil
}

func (x *countReporter) describe() *savedCounts {
	saved := &savedCounts{Cluster: x.g.clusterID(), Gateways: x.gateways, Queues: slices.Clone(x.earlier)}
	if len(x.earlier) > 0 {
		saved.Cluster = x.file.cluster
	}

	var unsent packer
	table := x.g.view.Load().keys.table
	for _, m := range x.g.ledger.listMeters() {
		m.mu.Lock()
		unsent.add(m.copyUnreported())
		if plan := findPlan(table, m.key, m.plan); plan != nil && plan.HasAmount() {
			saved.Meters = append(saved.Meters, savedMeter{m.key, m.plan, m.round, m.known, m.sent.Plus(m.fresh)})
		}
		m.mu.Unlock()
	}

	own := &reportQueue{ID: x.ID, Held: slices.Clone(x.Held)}
	for i, items := range unsent.reports {
		own.Held = append(own.Held, heldReport{Number: x.last + 1 + uint64(i), Items: items})
	}
	if len(own.Held) > 0 {
		saved.Queues = append(saved.Queues, own)
	}
	if len(saved.Queues) > 0 {
		x.g.client.unreportedSince.CompareAndSwap(0, x.g.cfg.Clock.Now().Add(-lastCountsLimit-2*idlePause).Unix())
		saved.UnreportedSince = x.g.client.unreportedSince.Load()
	}
	return saved
}

// listMeters returns all meters in a fixed order, so that the file changes only with them.
func (l *ledger) listMeters() []*meter {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.meters))
	l.mu.Unlock()

	slices.SortFunc(all, func(a, b *meter) int {
		return cmp.Or(strings.Compare(a.key.Caller, b.key.Caller), strings.Compare(a.key.API, b.key.API),
			strings.Compare(a.key.Tenant, b.key.Tenant), int(boolByte(a.key.Sandbox))-int(boolByte(b.key.Sandbox)))
	})
	return all
}

// copyUnreported returns what a locked meter has to report, and shares nothing with it that can change.
func (m *meter) copyUnreported() []wire.Count {
	counts := m.appendOpen(slices.Clone(m.closed), m.plain.Load())
	for i := range counts {
		counts[i].Models = slices.Clone(counts[i].Models)
		counts[i].Refusals = slices.Clone(counts[i].Refusals)
	}
	return counts
}

// forgetSaved removes the file. That must come before the next report is made, which gives one of the file's numbers to other items.
func (x *countReporter) forgetSaved() {
	if !x.file.exists {
		return
	}
	err := os.Remove(x.filePath())
	if err == nil {
		err = syncFolder(filepath.Dir(x.filePath()))
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		x.g.cfg.Logger.Error("the saved counts cannot be removed; remove the file before the next start", "error", err)
	}
	x.file.exists = false
}

// writeCountFile replaces the file atomically.
func writeCountFile(path string, text []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}

	_, err = f.Write(text)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return syncFolder(filepath.Dir(path))
}
