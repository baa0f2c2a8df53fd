package core

import (
	"context"
	"crypto"
	"crypto/rand"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/verify"
)

// Gateway validates tokens against a local copy of the cluster's revocations and keys. Create it with New,
// and call Run to keep the copy in sync.
type Gateway struct {
	cfg    Config
	skew   int64 // seconds
	cache  *cache
	nodes  *nodes
	client *client
	counts counters
	proofs *verify.ReplayCache // DPoP proofs that were used here

	anonymous *entry // stands for every request that is accepted without a valid token

	view    atomic.Pointer[view]
	freshAt atomic.Pointer[instant] // send time of the last poll that confirmed the head, minus the age of the node's data

	// mu serializes writes to the view and its revocation set. It is never held during network calls.
	mu        sync.Mutex
	cluster   atomic.Pointer[string] // pinned cluster ID; nil until known
	confirmed atomic.Bool            // a node has confirmed the view
	cached    atomic.Bool            // the copy came from the cache file
	problem   atomic.Pointer[string] // the current sync error
	running   atomic.Bool

	cacheIsPartial bool // another release has written the cache file, so it serves only until a node sends a snapshot

	unsaved     unsaved                // guarded by mu
	saveProblem atomic.Pointer[string] // why the cache file cannot be written
	streams     streams

	process         process
	admission       atomic.Int32              // see admitted
	recordedAs      atomic.Pointer[processID] // set once a node has answered a poll of this start in full
	firstContact    context.Context           // see awaitFirstContact
	endFirstContact context.CancelFunc

	lease      atomic.Pointer[outageLease] // nil unless the gateway is admitted or resuming
	cutOffNode atomic.Pointer[string]      // the last node that answered, but could not serve a poll; nil while in sync

	seeds   atomic.Pointer[[]string] // gossip addresses reported by the nodes
	refresh refresher
	flights flights
	early   earlyTokens

	keyUsage keyUsage
	ledger   ledger
	reporter *countReporter

	addressRates addressRates
	refused      refusals.Outbox
	hasRefused   chan struct{} // has room for one
	backend      *backendSigner
}

// view is the gateway's copy of the revocations and signing keys at one position in the cluster's event log.
// Each update atomically replaces the view with one that has a higher gen counter.
type view struct {
	gen         uint64
	managersGen uint64 // the gen with which a key manager or its keys last changed
	epoch, head uint64
	hash        string // of the position; see wire.ParamHash
	set         *revset
	keys        *keyring
	// Revocations that expired before these Unix times may be missing. swept is the local cutoff of the last
	// sweep, and made is the cluster time of the snapshot.
	swept, made int64
}

// mayLackRevocations reports whether the gateway may have already discarded the revocations of tokens that
// expire at the given Unix time. Such a token must be rejected, even if a slow local clock considers it
// unexpired.
func (v *view) mayLackRevocations(expires int64) bool {
	return max(v.swept, v.made) >= expires+wire.RevocationRetention
}

// New validates the configuration, loads the cache file and returns a Gateway. It starts no goroutines and
// does not use the network.
func New(cfg Config) (*Gateway, error) {
	if err := cfg.applyDefaults(); err != nil {
		return nil, err
	}
	keys, err := newKeyring(cfg.APIs)
	if err != nil {
		return nil, err
	}
	var hash hasher
	if _, err := rand.Read(hash.key[:]); err != nil {
		return nil, err
	}

	g := &Gateway{
		cfg: cfg, skew: int64(cfg.Skew.Seconds()), nodes: newNodes(cfg.Nodes, cfg.Region, cfg.Clock),
		proofs: verify.NewReplayCache(cfg.MaxProofs),
	}
	g.firstContact, g.endFirstContact = context.WithCancel(context.Background())
	g.anonymous = &entry{identity: Identity{Anonymous: true}}
	if cfg.Cluster != "" {
		g.cluster.Store(&cfg.Cluster)
	}

	first := &view{set: newRevset(), keys: keys}
	if cfg.CacheFile != "" {
		if g.cfg.CacheFile, err = resolveCacheFile(cfg.CacheFile); err == nil {
			err = g.process.peek(g.cfg.CacheFile)
		}
		if err != nil {
			cfg.Logger.Error("this gateway runs without its cache file", "error", err)
			g.cfg.CacheFile = ""
		} else {
			first = g.loadCacheFile(first, &hash)
		}
	}
	holdsAll := g.cached.Load() && first.head >= g.process.stored.Head
	if cfg.FailMode == FailOpen && holdsAll && g.process.stored.Resumable {
		g.admission.Store(resuming)
	}
	g.view.Store(first)
	g.cache = newCache(hash, cfg.CacheBytes)

	g.client, err = newClient(&g.cfg, &g.process)
	if err != nil {
		return nil, err
	}
	if g.backend, err = newBackendSigner(cfg.BackendKeys, cfg.BackendCertificates); err != nil {
		return nil, err
	}

	g.counts.init()
	g.flights.init()
	g.streams.init()
	g.ledger.init()
	g.reporter = g.newCountReporter()
	g.keyUsage.wake = make(chan struct{}, 1)
	g.hasRefused = make(chan struct{}, 1)
	return g, nil
}

// publishView makes the gateway validate tokens against `next` from now on. The caller must hold g.mu and
// must already have stored all revocations up to next's position in the event log. events are those that have led to next, unless
// it comes from a snapshot.
func (g *Gateway) publishView(next view, events ...wire.Event) {
	old := g.view.Load()
	next.gen = old.gen + 1
	next.managersGen = old.managersGen
	if next.keys != old.keys && !maps.Equal(next.keys.verifiers, old.keys.verifiers) {
		next.managersGen = next.gen
	}

	concernsAll := next.managersGen == next.gen || next.set != old.set || next.keys.only != old.keys.only
	g.replaceView(&next, events, concernsAll)
}

// clusterID returns the ID of the only cluster that the gateway trusts, or "" if it is not known yet.
func (g *Gateway) clusterID() string {
	if id := g.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// equalKey reports whether two public keys are equal.
func equalKey(a, b crypto.PublicKey) bool {
	key, ok := a.(interface{ Equal(crypto.PublicKey) bool })
	return ok && key.Equal(b)
}
