// Package counts sums what gateways count, and answers questions about usage (ADR 49). Every node takes reports and questions, and
// passes them to the leader. The leader holds the totals in memory, and logs what has changed every ten seconds.
//
// A Service is safe for concurrent use. Times are Unix seconds.
package counts

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	// Topic is the RPC topic on which nodes pass reports and questions to the leader.
	Topic = "keyraft.counts"
	// LogEvery is how often the leader must call Service.Log.
	LogEvery = 10 * time.Second
)

// ErrNoLeader means that the leader did not answer.
var ErrNoLeader = oauth.TemporarilyUnavailable.With("the leader, which sums the counts, did not answer; try again").WithRetryAfter(1)

// Config holds what a Service needs of its node. All fields are required.
type Config struct {
	View    state.ViewFunc
	Propose command.Propose
	Now     func() time.Time
	// Leader returns the leader's ID, or "" if none is known, and the Raft term. isSelf means that this node leads.
	Leader func() (id string, isSelf bool, term uint64)
	// Ask has another node answer body with Service.HandleQuery.
	Ask func(ctx context.Context, node, topic string, body []byte) ([]byte, error)
}

// Service is one node's part in counting.
type Service struct {
	cfg Config
	// turn is held while the stored counts must not change, or are changing: to start a tally, and to log.
	turn   chan struct{}
	tally  atomic.Pointer[tally] // nil unless this node leads, and was asked since
	logged apiFigures
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, turn: make(chan struct{}, 1)} }

// Report is a gateway's report, with what the node that took it knows of the sender.
type Report struct {
	*wire.CountReport
	Gateway string   // the ID of its credential
	Tenants []string // that it serves; empty: all
}

// process names the sender, so that no gateway can speak for another's process.
func (r *Report) process() string { return r.Gateway + "/" + r.Reporter }

// question is the body of an RPC on Topic. It has one field.
type question struct {
	Report   *Report `json:",omitempty"`
	Usage    *Query  `json:",omitempty"`
	Unlogged *Query  `json:",omitempty"`
	Called   *Query  `json:",omitempty"`
	Flush    bool    `json:",omitempty"`
}

// Exchange adds a gateway's report to the totals, unless they have it already. It skips the items that are malformed, are of an unknown
// API, or of a tenant that the gateway does not serve.
func (s *Service) Exchange(ctx context.Context, r *Report) (*wire.Totals, error) {
	return askLeader(ctx, s, question{Report: r}, func() (*wire.Totals, error) { return s.exchangeHere(ctx, r) })
}

func askLeader[Answer any](ctx context.Context, s *Service, q question, here func() (*Answer, error)) (*Answer, error) {
	leader, isSelf, _ := s.cfg.Leader()
	if isSelf {
		return here()
	}
	s.tally.Store(nil) // gateways send their reports to the new leader
	if leader == "" {
		return nil, ErrNoLeader
	}
	body, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	if body, err = s.cfg.Ask(ctx, leader, Topic, body); err != nil {
		return nil, ErrNoLeader.Becausef("%s", err)
	}
	answer := new(Answer)
	return answer, json.Unmarshal(body, answer)
}

// HandleQuery answers another node's RPC on Topic. It fails unless this node leads.
func (s *Service) HandleQuery(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var q question
	err := json.Unmarshal(body, &q)
	var answer any
	switch {
	case err != nil:
	case q.Report != nil && q.Report.CountReport != nil:
		answer, err = s.exchangeHere(ctx, q.Report)
	case q.Usage != nil:
		answer, err = s.readHere(ctx, q.Usage)
	case q.Unlogged != nil:
		answer, err = s.listUnloggedHere(ctx, q.Unlogged)
	case q.Called != nil:
		answer, err = s.listCalledHere(ctx, q.Called)
	case q.Flush:
		answer, err = struct{}{}, s.Log(ctx)
	default:
		err = errors.New("the question is empty")
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

func (s *Service) exchangeHere(ctx context.Context, r *Report) (*wire.Totals, error) {
	t, v, err := s.findTally(ctx)
	if err != nil {
		return nil, err
	}

	answer, err := t.exchange(v, r, s.cfg.Now())
	if err != nil || !r.Flush {
		return answer, err
	}

	if err := s.Log(ctx); err != nil {
		return nil, ErrNoLeader.Becausef("%s", err)
	}
	answer.Logged = t.findLogged(r)
	return answer, nil
}

// Flush has the leader log what it holds only in memory.
func (s *Service) Flush(ctx context.Context) error {
	_, err := askLeader(ctx, s, question{Flush: true}, func() (*struct{}, error) { return &struct{}{}, s.Log(ctx) })
	return err
}

// findTally returns the tally of this node's term as leader, and the current state.
func (s *Service) findTally(ctx context.Context) (*tally, *state.View, error) {
	_, isSelf, term := s.cfg.Leader()
	if !isSelf {
		return nil, nil, ErrNoLeader
	}

	v, err := s.cfg.View(ctx, state.Local)
	if t := s.tally.Load(); err != nil || t.isFor(term, v) {
		return t, v, err
	}

	if err := s.takeTurn(ctx); err != nil {
		return nil, nil, err
	}
	defer s.endTurn()

	v, err = s.cfg.View(ctx, state.Linearizable) // with all that the last leader has logged
	t := s.tally.Load()
	if err != nil || t.isFor(term, v) {
		return t, v, err
	}

	if t, err = newTally(v, term, s.cfg.Now()); err != nil {
		return t, v, err
	}
	s.tally.Store(t)
	return t, v, nil
}

func (s *Service) takeTurn(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ErrNoLeader
	}
}

func (s *Service) endTurn() { <-s.turn }

// Log writes what has changed to the Raft log: in one command for about every 250 callers. It does nothing on a
// node that has summed nothing. After an error, the next call tries again.
func (s *Service) Log(ctx context.Context) error {
	if s.tally.Load() == nil {
		return nil
	}
	if err := s.takeTurn(ctx); err != nil {
		return err
	}
	defer s.endTurn()
	t := s.tally.Load()
	if t == nil {
		return nil
	}
	for batches := t.sealBatches(); len(batches) > 0; {
		c := t.buildCommand(batches[0])
		err := s.cfg.Propose.Commit(ctx, c)
		if errors.As(err, new(command.Reject)) {
			// Another leader or an earlier attempt has logged some of these reports. The state tells which, and gateways have the rest.
			s.tally.CompareAndSwap(t, nil)
		}
		if errors.Is(err, command.Stale) {
			return nil
		}
		if err != nil {
			return err
		}

		t.markLogged(batches[0], c)
		s.logged.add(c)
		if c.GetLanesLeft() == 0 {
			batches = batches[1:]
		}
	}
	t.forgetIdle(s.cfg.Now())
	return nil
}
