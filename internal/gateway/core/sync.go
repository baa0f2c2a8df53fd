package core

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/wire"
)

const (
	sweepEvery    = time.Minute
	hintPause     = 200 * time.Millisecond // minimum time between polls triggered by gossip
	hintTrust     = 2 * time.Second        // how long a node may lag behind a gossiped head
	hintMove      = 10 * time.Second       // minimum time between node switches caused by gossip
	reloadBackoff = time.Minute            // minimum time between snapshots caused by a clock reset
)

var (
	errBehind       = errors.New("the node has seen less of the log than this gateway")
	errInconsistent = errors.New("the response is inconsistent")
	errFull         = errors.New("more live revocations than MaxRevocations; syncing is stopped until the limit is raised")
)

// syncer keeps the gateway in sync with the cluster. It loads a snapshot and then polls for new events, like
// Pomerium's databroker syncer. No other code adds revocations or advances the event position.
type syncer struct {
	g             *Gateway
	hasData       bool   // without any, the gateway accepts nothing before its polls have caught up
	loaded        bool   // polling can resume from since
	epoch         uint64 // of since
	since         uint64 // everything up to here is in the set
	known         bool   // an epoch is known
	kick          chan hint
	ask           chan string // nodes to fetch the member list from
	lastHint      time.Duration
	wanted        hint
	wantedSince   time.Duration
	lastMove      time.Duration
	mayHaveRecord bool       // the cluster may have a record that this start has to end
	unsigned      *processID // a start that has ended, but is not signed off yet
	confirmer     *confirmer
	reported      uint64        // the last event that the latest poll has confirmed
	spread        time.Duration // from the current node; see wire.HeaderSpread
	reloaded      time.Duration // when a snapshot was loaded because the clock was set back
}

// hint is a position in the cluster's event log that the gateway heard about through gossip. It is untrusted,
// so it only triggers a poll. epoch counts restores from backup, and head is the latest event number.
type hint struct{ epoch, head uint64 }

// Run keeps the gateway in sync with the cluster until ctx ends. It returns an error if the cache file then
// cannot be written, or at once if another process has taken that file since New.
// Call it only once. At shutdown, call Deregister after Run has returned.
func (g *Gateway) Run(ctx context.Context) error {
	if g.running.Swap(true) {
		return errors.New("gateway: Run was called before; create another Gateway")
	}

	defer g.process.unlock()
	defer g.endFirstContact()
	defer time.AfterFunc(dialTimeout, g.endFirstContact).Stop()
	if err := g.process.begin(false, g.admission.Load() == resuming); errors.Is(err, errFileInUse) {
		g.setAdmission(unrecorded)
		return fmt.Errorf("gateway: %w", err)
	}

	v := g.view.Load()
	s := &syncer{g: g, mayHaveRecord: g.process.current.Load().Start > 1, kick: make(chan hint, 1), ask: make(chan string, 1)}
	s.hasData = g.cached.Load()
	if s.hasData && !g.cacheIsPartial {
		s.loaded = true
		s.known = true
		s.epoch = v.epoch
		s.since = v.head
	}

	var stopConfirmer func() error
	s.confirmer, stopConfirmer = g.startConfirmer(ctx)
	stop := g.startGossip(ctx, s)
	defer stop()
	defer g.client.transport.CloseIdleConnections()
	stopMembers := g.startMembers(ctx, s.ask)
	defer stopMembers()
	defer g.startKeyReports(ctx)()
	defer g.startCountReports(ctx)()
	defer g.startRefusalReports(ctx)()

	for ctx.Err() == nil {
		s.confirmer.wake()
		url, wait := g.nodes.pickNode()
		if url == "" {
			g.endFirstContact()
			sleepFor(ctx, wait)
			continue
		}
		if g.nodes.setCurrent(url) {
			g.counts.switches.Add(1)
		}

		err := s.followNode(ctx, url)
		if ctx.Err() != nil {
			break
		}
		if nearer, ok := errors.AsType[*nearerNodeError](err); ok {
			g.cfg.Logger.Info("moving to a nearer node", "from", url, "node", nearer.node)
			g.nodes.prefer(nearer.node)
			continue
		}

		g.nodes.markFailed(url, err.Error())
		left := g.freshTimeLeft()
		busy := busyPause(err)
		if errors.Is(err, errUnavailable) || errors.Is(err, errBehind) {
			g.cutOffNode.Store(&url)
		}
		if left > 0 {
			busy = min(busy, left/2) // obeying a node must not make the data too old
		}
		g.nodes.extendBackoff(url, busy)
		g.reportProblem(url, err)

		if errors.Is(err, errCredential) || errors.Is(err, errSignedOff) {
			s.leaveRecord(ctx, err)
		}
		if newer, ok := errors.AsType[*newerNodeError](err); ok {
			g.nodes.prefer(newer.node)
		}
		if pause := reconnectPause(s.spread, left); pause > 0 {
			s.spread = 0 // the gateways are now spread out, so further failures need no pause
			sleepFor(ctx, pause)
		}
	}

	g.nodes.setCurrent("")
	return stopConfirmer()
}

// reportProblem stores a sync error for Status and logs it if it differs from the previous error.
func (g *Gateway) reportProblem(node string, err error) {
	text := node + ": " + err.Error()
	if old := g.problem.Swap(&text); old == nil || *old != text {
		g.cfg.Logger.Warn("cannot sync from a node; trying the next one", "node", node, "error", err)
	}
}

func sleepFor(ctx context.Context, wait time.Duration) {
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// pollResult is the outcome of one poll.
type pollResult struct {
	probe    bool
	scouted  string // the other node that was asked; see startScout
	isNearer bool   // that node is nearer than the current one
	position        // as requested
	sender   *processID
	response *nodeResponse
	err      error
}

// polls manages two concurrent polls to one node. The long poll delivers events immediately. The short poll,
// every 700 ms, confirms that the node is alive, no event is missing and the credential is valid.
type polls struct {
	s        *syncer
	node     string
	results  chan pollResult // capacity 3, so a send never blocks
	running  int
	probing  bool // the short poll is running
	waiting  bool // the long poll is running
	scouting bool // a poll to another node is running
	// noLongPollUntil is the end of the pause after the node has refused a long poll, on the boot clock.
	noLongPollUntil time.Duration
}

// start sends a quick liveness poll if probe is true, or else a long poll for events. It does nothing if that
// kind of poll is already running. Canceling ctx ends the poll.
func (p *polls) start(ctx context.Context, probe bool) {
	s := p.s
	wait := pollWait
	inFlight := &p.waiting
	if probe {
		wait, inFlight = 0, &p.probing
	}
	if *inFlight || !probe && s.g.cfg.Clock.Boot() < p.noLongPollUntil {
		return
	}
	*inFlight = true
	s.reported = s.confirmer.await(ctx, s.since)
	p.send(ctx, pollResult{probe: probe}, p.node, wait)
}

// send polls a node from the gateway's position, and delivers r with the outcome to p.results.
func (p *polls) send(ctx context.Context, r pollResult, node string, wait time.Duration) {
	s := p.s
	p.running++
	r.position = position{s.known, s.epoch, s.since, s.g.view.Load().hash}
	r.sender = s.g.process.current.Load()
	s.mayHaveRecord = true
	confirmed := s.confirmer.head()
	s.g.counts.polls.Add(1)
	go func() {
		r.response, r.err = s.g.client.pollEvents(ctx, s.g.cfg.Clock, node, r.position, confirmed, wait)
		p.results <- r
	}()
}

// finishPoll applies a poll's result and starts the next poll if one is needed.
func (p *polls) finishPoll(ctx context.Context, r pollResult) error {
	p.running--
	if r.scouted != "" {
		p.scouting = false
		if r.isNearer {
			return p.s.judgeNearer(r)
		}
		return p.s.judgeScout(r)
	}

	if r.probe {
		p.probing = false
	} else {
		p.waiting = false
	}
	if pause := busyPause(r.err); pause > 0 && !r.probe {
		// The short polls deliver events, too. Leaving would only move the load to another node.
		p.noLongPollUntil = p.s.g.cfg.Clock.Boot() + pause
		return nil
	}

	more, err := p.s.applyPoll(ctx, p.node, r)
	if err != nil {
		return err
	}

	moved := p.s.since != r.since || p.s.epoch != r.epoch
	if !r.probe && (moved || p.s.g.wasLongPoll(r.response)) {
		p.start(ctx, false) // after an immediate empty response, wait for the next tick instead
	}
	if more {
		p.start(ctx, true)
	} else if r.probe {
		p.startScout(ctx, r.response.age)
	}
	return nil
}

// wasLongPoll reports whether the node held the poll open instead of responding quickly.
func (g *Gateway) wasLongPoll(a *nodeResponse) bool {
	return g.cfg.Clock.elapsedSince(a.sent, g.cfg.Clock.Now()) >= g.cfg.pace.probe
}

func (p *polls) awaitAll() {
	for ; p.running > 0; p.running-- {
		<-p.results
	}
}

// followNode syncs from one node until an error occurs or ctx ends, and returns the cause. It applies
// responses one at a time.
func (s *syncer) followNode(ctx context.Context, node string) error {
	ctx, cancel := context.WithCancel(ctx)
	p := &polls{s: s, node: node, results: make(chan pollResult, 3)}
	defer p.awaitAll()
	defer cancel()

	var epoch, head uint64 // minimum position of the node
	if s.known && s.g.confirmed.Load() {
		epoch, head = s.epoch, s.since
	}
	// A node that seems to be behind may have lost events. It finds that out from the hash in a poll.
	err := s.syncKeys(ctx, node, epoch, head)
	if err != nil && (!errors.Is(err, errBehind) || s.g.view.Load().hash == "") {
		return err
	}
	if !s.loaded {
		if s.g.cacheIsPartial && !s.g.confirmed.Load() {
			s.forgetPosition() // the file may be ahead of the cluster, and its keys must not outlast the snapshot
		}
		if err := s.load(ctx, node); err != nil {
			return err
		}
	}

	s.askMembers(node)
	p.start(ctx, true)
	p.start(ctx, false)

	tick := time.NewTicker(s.g.cfg.pace.probe)
	defer tick.Stop()
	upkeep := time.NewTicker(sweepEvery)
	defer upkeep.Stop()
	members := time.NewTicker(membersEvery)
	defer members.Stop()

	for {
		s.confirmer.wake()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.confirmer.progress:
			if s.confirmer.head() > s.reported {
				p.start(ctx, true)
			}
		case r := <-p.results:
			if err := p.finishPoll(ctx, r); err != nil {
				return err
			}
		case <-tick.C:
			if err := s.checkNodeLag(); err != nil {
				return err
			}
			if err := s.afterSetBack(ctx, node); err != nil {
				return err
			}
			p.start(ctx, true)
			p.start(ctx, false)
		case h := <-s.kick:
			if s.shouldPoll(h) {
				p.start(ctx, true)
			}
		case <-members.C:
			s.askMembers(node)
		case <-upkeep.C:
			s.g.sweepExpired()
		}
	}
}

// syncKeys fetches and installs a node's signing keys and checks its cluster ID. It returns errBehind if the
// node has not reached event number head in the given epoch. The epoch counts restores from backup.
func (s *syncer) syncKeys(ctx context.Context, node string, epoch, head uint64) error {
	doc, err := s.g.client.fetchKeys(ctx, s.g.cfg.Clock, node)
	if err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	if err := s.pinCluster(doc.Cluster, node); err != nil {
		return err
	}
	if doc.Epoch < epoch || doc.Epoch == epoch && doc.Head < head {
		return errBehind
	}
	return s.g.setKeys(doc)
}

// keysAt updates the gateway's signing keys from a node. The keys must be at least as new as the position in
// the cluster's event log given by epoch (the number of restores from backup) and head (an event number). It
// returns an error if the keys come from another cluster.
func (s *syncer) keysAt(ctx context.Context, node string, epoch, head uint64) error {
	before := s.g.clusterID()
	if err := s.syncKeys(ctx, node, epoch, head); err != nil {
		return err
	}
	if s.g.clusterID() != before {
		return fmt.Errorf("%w: its key document is from another cluster", errInconsistent)
	}
	return nil
}

// pinCluster stores the cluster ID on first contact and rejects nodes of other clusters afterwards. It
// discards data from a cache file of another cluster.
func (s *syncer) pinCluster(cluster, node string) error {
	g := s.g
	known := g.clusterID()
	switch {
	case known == cluster:
		return nil
	case known == "":
		g.cluster.Store(&cluster)
		g.cfg.Logger.Info("first contact", "cluster", cluster, "node", node)
		return nil
	case g.cfg.Cluster == "" && !g.confirmed.Load():
		g.cfg.Logger.Error("the cache file is from another cluster; it is dropped", "cache_cluster", known, "cluster", cluster, "node", node)
		g.setAdmission(unrecorded)
		g.resetView()
		s.forgetPosition()
		if _, err := g.process.end(false); err != nil {
			return err
		}
		g.cluster.Store(&cluster)
		return nil
	}
	g.cfg.Logger.Error("ignoring a node of another cluster", "cluster", known, "other", cluster, "node", node)
	return fmt.Errorf("the node is in cluster %q, this gateway belongs to %q: correct the list of nodes", cluster, known)
}

// applyPoll validates and applies the result of one poll. more reports that the response was truncated, so
// the caller should poll again at once.
func (s *syncer) applyPoll(ctx context.Context, node string, r pollResult) (more bool, err error) {
	if r.err != nil {
		return false, r.err
	}
	if s.known && r.epoch != s.epoch {
		return false, nil // sent before the epoch changed; the next poll retries
	}
	if r.response.refused != nil {
		return false, s.handleRefusal(ctx, node, r)
	}

	discard := func(err error) error {
		if !errors.Is(err, errBehind) {
			s.g.counts.badAnswers.Add(1)
		}
		return err
	}
	d, err := parseDelta(r.response)
	if err != nil {
		return false, discard(err)
	}
	if err := s.checkDelta(d, r); err != nil {
		return false, discard(err)
	}
	if d.Epoch != s.epoch {
		return false, s.load(ctx, node)
	}

	s.spread = r.response.spread
	if at := s.g.needsKeys(d, s.since); at > 0 {
		if err := s.keysAt(ctx, node, d.Epoch, at); err != nil {
			return false, err
		}
	}
	if err := s.g.apply(d, &s.since); err != nil {
		return false, err
	}

	if !d.Truncated {
		s.g.markFresh(r.sender, r.response.sent.minus(r.response.age))
		s.g.nodes.markHealthy(node)
		s.g.problem.Store(nil)
	}
	return d.Truncated, nil
}

// checkDelta rejects a poll response that is from another cluster or holds older data than requested.
func (s *syncer) checkDelta(d *wire.Delta, r pollResult) error {
	switch {
	case d.Cluster != "" && d.Cluster != s.g.clusterID():
		return fmt.Errorf("%w: it is from another cluster", errInconsistent)
	case s.known && d.Epoch < s.epoch:
		return errBehind
	case d.Epoch == s.epoch && d.Head < r.since:
		return fmt.Errorf("%w: its head is below the requested position", errInconsistent)
	case d.Epoch == s.epoch && len(d.Items) > 0 && d.Items[0].Seq <= r.since:
		return fmt.Errorf("%w: it contains events from before the requested position", errInconsistent)
	}
	return nil
}

// handleRefusal handles a node's 409 or 410 response to a poll, which means that the node cannot continue
// from the gateway's position in the event log. It loads a full snapshot if the gateway's data is obsolete.
// It returns an error if the node is the one that is behind.
func (s *syncer) handleRefusal(ctx context.Context, node string, r pollResult) error {
	f := r.response.refused
	confirmed := s.g.confirmed.Load()
	switch f.Code {
	case wire.Compacted:
		if r.since < s.since || r.hash != s.g.view.Load().hash {
			return nil // an outdated request; the next poll uses a later position
		}
		return s.load(ctx, node)
	case wire.Diverged:
		if r.hash != s.g.view.Load().hash {
			return nil // the other poll has already caused a snapshot
		}
		s.g.cfg.Logger.Error("the cluster has lost events that this gateway knows; it keeps their revocations and loads the snapshot",
			"node", node, "head", s.since, "cluster_head", f.Head)
		s.forgetPosition()
		return s.load(ctx, node)
	case wire.SignedOff:
		return errSignedOff
	case wire.Epoch:
		if f.Epoch > s.epoch || !confirmed {
			return s.reloadSnapshot(ctx, node, confirmed)
		}
		return errBehind
	case wire.Ahead:
		if !confirmed { // the cache file is ahead of the cluster
			return s.reloadSnapshot(ctx, node, false)
		}
	case wire.Behind:
		return errBehind
	}
	return refusalError(f)
}

// reloadSnapshot downloads all current revocations from node and installs them. confirmed is false if the
// gateway's position in the event log comes only from its cache file. That position may be wrong, so it is
// discarded first.
func (s *syncer) reloadSnapshot(ctx context.Context, node string, confirmed bool) error {
	if !confirmed {
		s.g.cfg.Logger.Warn("the cache file's position does not exist in this cluster; loading the snapshot", "epoch", s.epoch, "head", s.since)
		s.forgetPosition()
	}
	return s.load(ctx, node)
}

// forgetPosition makes the gateway take the next snapshot, whatever its numbers are.
func (s *syncer) forgetPosition() {
	s.g.resetPosition()
	s.loaded = false
	s.known = false
	s.epoch = 0
	s.since = 0
}

// load downloads a snapshot and installs it atomically. Until then, tokens are validated with the old data.
// Revocations that the gateway already knows stay until they expire, even if the snapshot lacks them.
func (s *syncer) load(ctx context.Context, node string) error {
	g := s.g
	set, count := newRevset(), 0
	var registry []*wire.Event
	snapshot, err := g.client.snapshot(ctx, g.cfg.Clock, node, !s.hasData, func(e *wire.Event) error {
		if isRegistryKind(e.Kind) {
			registry = append(registry, e)
			return nil
		}
		if !isRevocationKind(e.Kind) {
			return nil
		}
		if count++; count > g.cfg.MaxRevocations {
			return errFull
		}
		g.view.Load().keys.normalizeIssuer(e)
		set.add(&g.cache.hash, e)
		return nil
	})

	if err != nil {
		g.counts.badAnswers.Add(1)
		return fmt.Errorf("snapshot: %w", err)
	}
	if snapshot.Cluster != g.clusterID() {
		g.counts.badAnswers.Add(1)
		return fmt.Errorf("snapshot: %w: it is from another cluster", errInconsistent)
	}
	if s.known && snapshot.IsBefore(s.epoch, s.since) {
		return errBehind
	}

	// A snapshot has no keys events, so fetch the keys separately.
	if err := s.keysAt(ctx, node, snapshot.Epoch, snapshot.Head); err != nil {
		return err
	}
	if err := g.installSnapshot(snapshot, set, registry); err != nil {
		return err
	}

	g.counts.snapshots.Add(1)
	s.hasData = true
	s.loaded = true
	s.known = true
	s.epoch = snapshot.Epoch
	s.since = snapshot.Head
	g.cfg.Logger.Info("snapshot installed", "node", node, "epoch", snapshot.Epoch, "head", snapshot.Head, "revocations", count)
	g.notifySync()
	return nil
}

// afterSetBack reloads all revocations if the local clock was set back. While the clock was ahead, the
// gateway may have dropped revocations that only seemed expired.
func (s *syncer) afterSetBack(ctx context.Context, node string) error {
	now := s.g.cfg.Clock.Boot()
	if !s.g.clockWentBack() || s.reloaded != 0 && now-s.reloaded < reloadBackoff {
		return nil
	}
	s.reloaded = now
	s.g.cfg.Logger.Warn("this machine's clock was set back; loading the snapshot, since revocations may have been dropped early")
	return s.load(ctx, node)
}

// shouldPoll reports whether to poll a node now, because the gossip message h announces events that the
// gateway lacks. Gossip may be forged, so shouldPoll returns true at most five times per second.
func (s *syncer) shouldPoll(h hint) bool {
	now := s.g.cfg.Clock.Boot()
	if !s.isAhead(h) {
		return false
	}
	if !s.isAhead(s.wanted) {
		s.wanted = h
		s.wantedSince = now
	}
	if now-s.lastHint < hintPause {
		return false
	}
	s.lastHint = now
	s.g.counts.hints.Add(1)
	return true
}

func (s *syncer) isAhead(h hint) bool {
	return h.epoch > s.epoch || h.epoch == s.epoch && h.head > s.since
}

// checkNodeLag returns an error if the current node is slow to deliver events that gossip announced. The
// gateway then switches nodes. Gossip may be forged, so this happens at most every ten seconds.
func (s *syncer) checkNodeLag() error {
	now := s.g.cfg.Clock.Boot()
	if !s.isAhead(s.wanted) || now-s.wantedSince < hintTrust || now-s.lastMove < hintMove {
		return nil
	}
	s.lastMove = now
	s.wanted = hint{}
	return errors.New("gossip names a head that this node has not seen")
}
