package sim

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/gateway"
)

// maxStaleness is the gateways' setting, and the smallest that they allow.
const maxStaleness = 2 * time.Second

// edge is a machine that runs a gateway.
type edge struct {
	world    *world
	name     string
	host     string
	failMode gateway.FailMode
	hasCache bool

	gateway atomic.Pointer[gateway.Gateway] // nil while it is stopped

	mu         sync.Mutex // guards the fields below
	id         string     // of its registration
	credential string
	cache      []byte          // the cache file with which the next process starts
	stop       func(kill bool) // nil while the gateway is stopped or stopping
	dead       []string        // admin API paths of the processes that ended without signing off
}

func (e *edge) change(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

// cachePath returns a file for each process, so that a killed one cannot write into its successor's.
func (e *edge) cachePath(instance string) string {
	return filepath.Join(e.world.plan.Dir, instance+".cache")
}

// start starts the gateway unless it is running. The gateway loads the cache file of its last run.
func (e *edge) start() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.gateway.Load() != nil {
		return
	}
	w := e.world
	access := &endpoint{net: w.net, host: e.host}
	booted := time.Now().Add(-time.Hour)
	var last atomic.Uint64
	instance := w.newName(e.name + "-")
	path := "/gateways/" + e.id + "/instances/" + instance
	credential := e.credential
	cfg := gateway.Config{
		Instance: instance, FailMode: e.failMode, MaxStaleness: maxStaleness, Audience: []string{"*"}, CacheBytes: 1 << 20,
		Credential: func(context.Context) (string, error) { return credential, nil },
		Logger:     slog.New(slog.NewTextHandler(&logWriter{world: w, name: e.name, muted: new(atomic.Bool)}, nil)),
		Clock:      gateway.Clock{Boot: func() time.Duration { return time.Since(booted) }},
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, time.Second)
			defer cancel()
			return access.dial(ctx, addr)
		},
		OnSync: func(_, head uint64) {
			if before := last.Swap(head); head < before {
				w.fail("I5", "the head of %s went back from %d to %d", e.name, before, head)
			}
		},
	}
	if e.hasCache {
		cfg.CacheFile = e.cachePath(instance)
	}
	if len(e.cache) > 0 {
		w.must(os.WriteFile(cfg.CacheFile, e.cache, 0o600))
	}
	for _, n := range w.nodes {
		cfg.Nodes = append(cfg.Nodes, "http://"+n.apiAddr())
	}
	g, err := gateway.New(cfg)
	w.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	e.gateway.Store(g)
	e.stop = func(kill bool) {
		signedOff := false
		if !kill {
			cancel()
			w.must(<-ended)
			signedOff = g.Deregister(context.Background()) == nil
		}
		access.disconnect()
		cache, _ := os.ReadFile(e.cachePath(instance)) // there may be none
		cancel()
		e.change(func() {
			e.cache = cache
			if !signedOff {
				e.dead = append(e.dead, path)
			}
			e.gateway.Store(nil)
		})
	}
}

// shutDown stops the gateway, which writes its cache file and signs off.
func (e *edge) shutDown() { e.end(false) }

// kill stops the gateway, which saves and says nothing more.
func (e *edge) kill() { e.end(true) }

func (e *edge) end(kill bool) {
	e.mu.Lock()
	stop := e.stop
	e.stop = nil
	e.mu.Unlock()
	if stop != nil {
		stop(kill)
	}
}
