package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	serviceRowPrefix = "service_"
	ordersAudience   = "https://orders.example"

	knownTokens        = 1000
	serviceConnections = 16
	// A measurement gets one new token for each such part of its time.
	timePerNewToken = 500 * time.Microsecond
)

// service is a small API in loadtest/services that checks tokens with one of our libraries.
type service struct {
	name    string
	command string // for bash, in the installed folder
	warmup  uint64 // calls until its runtime has compiled them
}

var services = []service{
	{"express", "NODE_ENV=production exec node server.mjs", 6000},
	{"fastapi", "exec bin/uvicorn server:app --port $PORT --no-access-log", 1000},
	{"spring", `exec java -XX:+UseSerialGC -cp 'classes:lib/*' example.Api --server.port=$PORT --server.address=127.0.0.1 \
		--server.tomcat.max-keep-alive-requests=-1 --keyraft.nodes=$KEYRAFT_ISSUER --keyraft.credential-file=$KEYRAFT_CREDENTIAL_FILE \
		--spring.security.oauth2.resourceserver.jwt.{issuer-uri=$KEYRAFT_ISSUER,audiences=$KEYRAFT_AUDIENCE}`, 25_000},
}

func (s *testbed) serviceSetups() (setups []rowSetup) {
	for _, svc := range services {
		bed := &serviceBed{s: s, service: svc}
		var once sync.Once
		var err error
		with := func(run runner) func(context.Context) (runner, error) {
			return func(ctx context.Context) (runner, error) {
				once.Do(func() { err = bed.start(ctx) })
				return run, err
			}
		}
		row := serviceRowPrefix + svc.name
		setups = append(setups, rowSetup{row + "_known_token", with(bed.measureKnown)}, rowSetup{row + "_new_token", with(bed.measureNew)})
	}
	return setups
}

// serviceBed is a running service, and the node whose tokens it takes.
type serviceBed struct {
	service
	s         *testbed
	node, api *runningServer
	client    proc.Client
	known     *traffic
}

func (b *serviceBed) start(ctx context.Context) (err error) {
	if b.s.o.sdk == "" {
		return fmt.Errorf("%w: name the folder sdk of the base's commit with -base-sdk", errSkipped)
	}
	dir := filepath.Join(b.s.dir, b.name)
	if err := b.install(ctx, dir); err != nil {
		return err
	}

	if b.node, err = b.s.defaultNode(ctx); err != nil {
		return err
	}
	members := jwtClient("shop", "ES256")
	members["default_audience"], members["scope"] = ordersAudience, "read"
	if b.client, err = b.node.register(ctx, members); err != nil {
		return err
	}
	if err := b.launch(ctx, dir); err != nil {
		return err
	}

	if b.known, err = b.newCalls(ctx, b.s.o.sized(knownTokens)); err != nil {
		return err
	}
	starting, cancel := context.WithTimeout(ctx, 4*readyTimeout)
	defer cancel()
	err = proc.RetryUntil(starting, b.name+" taking a token", func(ctx context.Context) error { return b.known.send(ctx, 1) })
	if err != nil {
		return err
	}

	// With known tokens alone, the build that remembers them would not get its verification compiled.
	warmup := b.s.o.sized(b.warmup)
	fresh, err := b.newCalls(ctx, warmup)
	if err != nil {
		return err
	}
	if err := fresh.send(ctx, warmup); err != nil {
		return err
	}
	return b.known.send(ctx, warmup/2)
}

func (b *serviceBed) install(ctx context.Context, dir string) error {
	script, err := filepath.Abs(filepath.Join("loadtest", "services", b.name, "install.sh"))
	if err != nil {
		return err
	}
	sdk, err := filepath.Abs(b.s.o.sdk)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, script)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "SDK="+sdk)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("install %s: %w: %s", b.name, err, out[max(len(out)-2000, 0):])
	}
	return nil
}

func (b *serviceBed) launch(ctx context.Context, dir string) error {
	credential, err := filepath.Abs(filepath.Join(dir, "credential"))
	if err != nil {
		return err
	}
	_, err = b.s.runCommand(ctx, b.node, "", "gateway", "register", b.name, "--revocations-only", "--credential-out", credential)
	if err != nil {
		return err
	}

	free, err := new(net.ListenConfig).Listen(ctx, "tcp", proc.LoopbackAddr(0))
	if err != nil {
		return err
	}
	addr := free.Addr().String()
	_ = free.Close() // nothing was accepted

	_, port, _ := strings.Cut(addr, ":")
	p, err := proc.Start(proc.Spec{Bin: "bash", Args: []string{"-c", b.command}, Dir: dir, Log: dir + ".log", Env: []string{
		"PORT=" + port, "KEYRAFT_ISSUER=" + b.node.ready.Issuer, "KEYRAFT_AUDIENCE=" + ordersAudience,
		"KEYRAFT_CREDENTIAL_FILE=" + credential,
	}})
	if err != nil {
		return err
	}
	b.api = &runningServer{proc: p, ready: proc.Ready{URL: "http://" + addr}}
	b.s.servers[b.name] = b.api
	return b.s.pinProcess(p.PID())
}

// newCalls returns calls that take so many new tokens in turn.
func (b *serviceBed) newCalls(ctx context.Context, count uint64) (*traffic, error) {
	headers, first := make([]http.Header, count), basicHeader(b.client)
	err := b.s.newTraffic(b.node, func(n uint64) loadgen.Request {
		return loadgen.Request{Path: tokenPath, Header: first, Body: []byte(clientCredentials + "&scope=read"), Check: func(answer []byte) bool {
			headers[n] = http.Header{"Authorization": {"Bearer " + accessTokenOf(answer)}}
			return loadgen.HasToken(answer)
		}}
	}).send(ctx, count)

	namesCaller := containing(b.client.ID)
	calls := b.s.newTraffic(b.api, func(n uint64) loadgen.Request {
		return loadgen.Request{Path: "/orders", Header: headers[n%count], Check: namesCaller}
	})
	calls.connections = serviceConnections
	return calls, err
}

func (b *serviceBed) measureKnown(ctx context.Context) (loadgen.Metrics, error) {
	return b.known.measure(ctx)
}

func (b *serviceBed) measureNew(ctx context.Context) (loadgen.Metrics, error) {
	count := uint64(b.s.o.long / timePerNewToken)
	calls, err := b.newCalls(ctx, count)
	if err != nil {
		return nil, err
	}
	cpu, _, err := measureCPU(func() error { return calls.send(ctx, count) }, calls.pid)
	return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / float64(count)}, err
}

// serviceOf returns the name of the service that a row measures, or "".
func serviceOf(row string) string {
	rest, isService := strings.CutPrefix(row, serviceRowPrefix)
	if name, _, _ := strings.Cut(rest, "_"); isService {
		return name
	}
	return ""
}
