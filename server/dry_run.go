package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/devapi"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/storage"
)

// forkedNode is a Node whose writes stay in a fork of the state, and which has no peers (ADR 42).
type forkedNode struct {
	Node
	now      func() time.Time
	admit    func() error
	snapshot *storage.Snapshot
	original *state.View
	writes   accesschange.Writes
	view     atomic.Pointer[state.View]
	mu       sync.Mutex // serializes Propose
}

func (n *forkedNode) LocalView() *state.View { return n.view.Load() }
func (n *forkedNode) NodeIDs() []string      { return []string{n.ID()} }
func (n *forkedNode) IsCutOff() bool         { return false }

func (n *forkedNode) View(context.Context, state.Freshness) (*state.View, error) {
	return n.LocalView(), nil
}

func (n *forkedNode) AgedView(context.Context) (*state.View, time.Duration, error) {
	return n.LocalView(), 0, nil
}

func (n *forkedNode) Ask(context.Context, string, string, []byte) ([]byte, error) {
	return nil, errors.New("a dry run asks no other node")
}

func (n *forkedNode) Propose(_ context.Context, c command.Command) (command.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	v := n.LocalView()
	if err := n.admit(); err != nil {
		return command.Result{}, err
	}
	if err := cluster.CheckCommandLevel(v, c); err != nil {
		return command.Result{}, err
	}

	var key command.Key
	_, _ = rand.Read(key[:]) // never fails
	next, result, err := fsm.ApplyToFork(v, c, key, n.now().UnixMilli())
	if err != nil {
		return result, err
	}

	n.view.Store(next)
	n.writes.Note(c)
	return result, nil
}

func (s *Services) forkNode(ctx context.Context, admit func() error) (*forkedNode, error) {
	for ctx.Err() == nil {
		v, snapshot, err := s.node.LocalView().Fork()
		if err != nil {
			break // a restore is replacing the store
		}
		if v != nil {
			node := &forkedNode{Node: s.node, now: s.cfg.Now, admit: admit, snapshot: snapshot, original: v.Original(snapshot)}
			node.view.Store(v)
			return node, nil
		}
		time.Sleep(time.Millisecond)
	}
	return nil, command.ErrUnavailable
}

// fork assembles the services once more, on a fork of the state. Nothing runs their queues, so they send no mail and
// no logout token, and they get neither the data folder nor the external signers.
func (s *Services) fork(
	ctx context.Context, operations adminapi.Cluster, origins func(*state.View) []string, admit func() error,
) (*adminapi.Fork, error) {
	node, err := s.forkNode(ctx, admit)
	if err != nil {
		return nil, err
	}

	cfg := s.cfg
	cfg.forkOf = s
	cfg.log = slog.New(slog.DiscardHandler)
	cfg.Data = ""
	cfg.signers = nil
	cfg.openssl = nil
	cfg.Keys.DefaultSigner = ""
	cfg.Vendors = withoutCalls(cfg.Vendors)
	forked, err := Assemble(node, cfg)
	if err != nil {
		return nil, errors.Join(err, node.snapshot.Close())
	}

	forked.DPoP = s.DPoP // a proof must not work both here and in a real request
	forked.SigningKeys.EnsureKey = nil

	operations.GatewayGossipKey = func() ([]byte, error) { return nil, nil } // it is the real one
	deps := forked.AdminDeps(operations, origins)
	deps.Gateways.Receipt = confirmNothing
	deps.DryRuns.IsInFork = true
	deps.DryRuns.ForkWrites = &node.writes
	adminRoutes, err := adminapi.Routes(deps)
	if err != nil {
		return nil, errors.Join(err, node.snapshot.Close())
	}

	devDeps := forked.developerDeps()
	devDeps.Receipt = confirmNothing
	devDeps.Callers.IsInDryRun = true
	devRoutes, err := devapi.Routes(devDeps)
	if err != nil {
		return nil, errors.Join(err, node.snapshot.Close())
	}

	life, stop := context.WithCancel(context.Background())
	go forked.apps.Run(life)
	return &adminapi.Fork{
		Routes: slices.Concat(adminRoutes, devRoutes), Propose: forked.Propose, View: node.LocalView,
		Original: node.original, Writes: &node.writes,
		Close: func() {
			stop()
			_ = node.snapshot.Close() // only read
		},
	}, nil
}

func confirmNothing(context.Context, adminapi.Revocation, time.Duration, func([]adminapi.Confirmation)) ([]adminapi.Confirmation, bool) {
	return nil, false
}

// withoutCalls returns vendors that check their settings as usual, but whose connectors call nobody.
func withoutCalls(vendors []keymanagers.Vendor) []keymanagers.Vendor {
	offline := slices.Clone(vendors)
	for i, vendor := range vendors {
		offline[i].New = func(c keymanagers.Config) (keymanagers.Connector, error) {
			connector, err := vendor.New(c)
			return offlineConnector{connector}, err
		}
	}
	return offline
}

// offlineConnector stands for a key manager that accepts everything.
type offlineConnector struct{ original keymanagers.Connector }

func (c offlineConnector) StandsFor() keymanagers.Connector { return c.original }

func (offlineConnector) Create(_ context.Context, c keymanagers.Client) (keymanagers.Client, error) {
	c.ID = cmp.Or(c.ID, rand.Text())
	return c, nil
}

func (offlineConnector) Read(_ context.Context, c keymanagers.Client) (keymanagers.Client, error) {
	return c, nil
}

func (offlineConnector) Update(_ context.Context, c keymanagers.Client) (keymanagers.Client, error) {
	return c, nil
}

func (offlineConnector) Delete(context.Context, keymanagers.Client) error { return nil }
