package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/loadtest/peers"
)

// peerWorkload is a kind of request on which other servers are compared, with Keyraft's matching benchmark.
type peerWorkload struct {
	workload    peers.Workload
	title       string
	suffix      string // of the other server's benchmark
	row         string
	manyWriters bool // use writeConnections connections
}

func peerWorkloads() []peerWorkload {
	return []peerWorkload{
		{peers.JWTES256, "ES256 JWT", "es256", "jwt_client_credentials_es256", false},
		{peers.JWTRS256, "RS256 JWT", "rs256", "jwt_client_credentials_rs256", false},
		{peers.PrivateKeyJWT, "ES256 JWT for `private_key_jwt`", "private_key_jwt", "private_key_jwt", false},
		{peers.Opaque, "Opaque token", "opaque", "opaque_issue_1voter", true},
		{peers.Introspect, "Introspection", "introspect", "introspect_linearizable", false},
		{peers.Login, "Login with a session", "login", "code_login", false},
		{peers.Refresh, "Refresh", "refresh", "refresh_rotate", false},
	}
}

// peerRow returns the benchmark name for another server and a workload, such as peer_zitadel_es256.
func peerRow(p *peers.Peer, c peerWorkload) string {
	name := strings.ReplaceAll(strings.TrimSuffix(p.Name, "-oidc"), "-", "_")
	return "peer_" + name + "_" + c.suffix
}

// forEachWorkload calls do for each server selected by -peers and each workload that it supports.
func forEachWorkload(o options, do func(*peers.Peer, peerWorkload)) {
	for _, p := range peers.All() {
		if p.Name == "keycloak" && o.peers != "all" {
			continue
		}
		for _, c := range peerWorkloads() {
			for _, w := range p.Workloads {
				if w == c.workload {
					do(p, c)
				}
			}
		}
	}
}

// rowsOfPeerTable returns the benchmarks of the other servers, and Keyraft's for the same requests.
func rowsOfPeerTable(o options) (rows []string) {
	forEachWorkload(o, func(p *peers.Peer, c peerWorkload) { rows = append(rows, peerRow(p, c), c.row) })
	return rows
}

func (s *testbed) peerSetups() (out []rowSetup) {
	started := map[string]*peerServer{} // one instance per server, shared by its benchmarks
	forEachWorkload(s.o, func(p *peers.Peer, c peerWorkload) {
		if started[p.Name] == nil {
			started[p.Name] = &peerServer{testbed: s, peer: p}
		}
		out = append(out, rowSetup{peerRow(p, c), func(ctx context.Context) (runner, error) {
			return started[p.Name].prepareWorkload(ctx, c)
		}})
	})
	return out
}

// peerServer is another OAuth server that is benchmarked for comparison.
type peerServer struct {
	*testbed
	peer     *peers.Peer
	prepared bool
	running  *peers.Running
}

func (p *peerServer) peerFolders() peers.Folders {
	return peers.Folders{Source: "loadtest/peers", Cache: filepath.Join(p.o.data, "peers")}
}

// prepareWorkload installs and starts the server on first use and returns the runner for c.
func (p *peerServer) prepareWorkload(ctx context.Context, c peerWorkload) (runner, error) {
	if !p.prepared {
		if err := p.installAndStart(ctx); err != nil {
			return nil, err
		}
		p.prepared = true
	}

	warm := false
	return func(ctx context.Context) (loadgen.Metrics, error) {
		warmup := p.o.warmup
		if !warm && !p.o.small { // a JIT compiler must warm up on this workload
			warmup = max(warmup, p.peer.Warmup)
		}
		f, err := p.run(ctx, c, warmup)
		warm = err == nil
		return f, err
	}, nil
}

func (p *peerServer) installAndStart(ctx context.Context) error {
	fmt.Fprintf(os.Stderr, "preparing %s %s\n", p.peer.Name, p.peer.Version)
	if err := p.peer.Prepare(ctx, p.peerFolders()); err != nil {
		return err
	}
	return p.start(ctx)
}

// start starts the server, or restarts it if it is running.
func (p *peerServer) start(ctx context.Context) (err error) {
	core := -1
	if p.pinned {
		core = p.serverCore
	}
	if p.running != nil {
		p.running.Stop()
	} else {
		p.cleanups = append(p.cleanups, func() {
			if p.running != nil {
				p.running.Stop()
			}
		})
	}
	p.running, err = p.peer.Start(ctx, p.peerFolders(), core)
	return err
}

// run warms up the third-party server that is compared with Keyraft, then measures the workload c once.
func (p *peerServer) run(ctx context.Context, c peerWorkload, warmup time.Duration) (loadgen.Metrics, error) {
	// Its store only grows, so restart it to measure the memory of one benchmark.
	if p.peer.Name == "zitadel-oidc" {
		if err := p.start(ctx); err != nil {
			return nil, err
		}
	}
	if c.workload == peers.Introspect && warmup > p.o.warmup {
		if _, err := p.runLoad(ctx, c, 0, warmup); err != nil { // separately, because the server may forget the token during a long warm-up
			return nil, err
		}
		warmup = p.o.warmup
	}
	return p.runLoad(ctx, c, warmup, p.o.long)
}

func (p *peerServer) runLoad(ctx context.Context, c peerWorkload, warmup, long time.Duration) (loadgen.Metrics, error) {
	if c.workload.IsLogin() {
		o := p.o
		o.warmup = warmup
		o.long = long
		return measureLogins(ctx, o, p.running.LoginFor(c.workload), &loadgen.Process{PID: p.running.PID()})
	}
	next, err := p.running.RequestsFor(ctx, c.workload) // introspection gets a new token
	if err != nil {
		return nil, err
	}
	connections := p.o.connections
	if c.manyWriters {
		connections = writeConnections
	}
	check := loadgen.HasToken
	if c.workload == peers.Introspect {
		check = loadgen.IsActive
	}
	script := loadgen.Script{Server: p.running.URL, Request: func(uint64) loadgen.Request {
		r := next()
		return loadgen.Request{Path: strings.TrimPrefix(r.URL, p.running.URL), Header: r.Header, Body: r.Body, Check: check}
	}}
	t := &traffic{Script: script, o: options{warmup: warmup, long: long}, pid: p.running.PID(), connections: connections}
	return t.measure(ctx)
}
