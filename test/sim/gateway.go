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

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// maxStaleness is the gateways' setting, and the smallest that they allow.
const maxStaleness = 2 * time.Second

// edge is a machine that runs a gateway.
type edge struct {
	world    *world
	name     string
	host     string
	failMode core.FailMode
	hasCache bool

	gateway atomic.Pointer[core.Gateway] // nil while it is stopped

	mu         sync.Mutex // guards the fields below
	id         string     // of its registration
	credential string
	folder     string          // of the cache file
	stop       func(kill bool) // nil while the gateway is stopped or stopping
	dead       []string        // admin API paths of the processes that ended without signing off
}

func (e *edge) change(do func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	do()
}

// readFiles returns the contents of a folder by name.
func readFiles(folder string) map[string][]byte {
	files := map[string][]byte{}
	entries, _ := os.ReadDir(folder) // resetFolder has created it
	for _, entry := range entries {
		if data, err := os.ReadFile(filepath.Join(folder, entry.Name())); err == nil {
			files[entry.Name()] = data
		}
	}
	return files
}

// resetFolder gives a folder these contents. Its files keep their identity, by which a gateway tells them from
// copies.
func (w *world) resetFolder(folder string, files map[string][]byte) {
	w.must(os.MkdirAll(folder, 0o700))
	for name := range readFiles(folder) {
		if _, ok := files[name]; !ok {
			w.must(os.Remove(filepath.Join(folder, name)))
		}
	}
	for name, data := range files {
		w.must(os.WriteFile(filepath.Join(folder, name), data, 0o600))
	}
}

// replaceDisk gives the next process a new folder with these files.
func (e *edge) replaceDisk(files map[string][]byte) {
	folder := filepath.Join(e.world.plan.Dir, e.world.newName("disk-"))
	e.world.resetFolder(folder, files)
	e.change(func() { e.folder = folder })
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
	folder := e.folder
	cfg := core.Config{
		Instance: instance, FailMode: e.failMode, MaxStaleness: maxStaleness, Audience: []string{"*"}, CacheBytes: 1 << 20,
		Credential: func(context.Context) (string, error) { return credential, nil },
		Logger:     slog.New(slog.NewTextHandler(&logWriter{world: w, name: e.name, muted: new(atomic.Bool)}, nil)),
		Clock:      core.Clock{Boot: func() time.Duration { return time.Since(booted) }},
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
		cfg.CacheFile = filepath.Join(folder, "cache")
	}
	for _, n := range w.nodes {
		cfg.Nodes = append(cfg.Nodes, "http://"+n.apiAddr())
	}

	g, err := core.New(cfg)
	w.must(err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	e.gateway.Store(g)

	e.stop = func(kill bool) {
		signedOff := false
		if kill {
			access.disconnect()
			files := readFiles(folder)
			cancel()
			w.must(<-ended)
			w.resetFolder(folder, files) // undoes what Run has saved on its way out
		} else {
			cancel()
			w.must(<-ended)
			signedOff = g.Deregister(context.Background()) == nil
			access.disconnect()
		}
		e.change(func() {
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
