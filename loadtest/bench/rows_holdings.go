package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
)

// These rows measure a gateway that holds much, which must not make its work grow.
const (
	newSubscriptionRow         = "proxy_2000_apis_new_subscription"
	idleJWTStreamsRow          = "streams_4000_idle_second_jwt"
	idleKeyStreamsRow          = "streams_4000_idle_second_api_key"
	revocationBesideStreamsRow = "streams_4000_revocation"

	eventsEachRound = 20
)

func (s *testbed) holdingSetups() []rowSetup {
	return []rowSetup{
		{"proxy_2000_apis", s.prepareCallAmongAPIs},
		{newSubscriptionRow, s.prepareNewSubscription},
		{idleJWTStreamsRow, s.prepareStreams("jwt", s.measureIdleSecond)},
		{idleKeyStreamsRow, s.prepareStreams("api-key", s.measureIdleSecond)},
		{revocationBesideStreamsRow, s.prepareStreams("jwt", s.measureRevocation)},
	}
}

// newCallAmongAPIs returns a call to one of 2,000 APIs that have a backend each. It creates them on first use.
func (s *testbed) newCallAmongAPIs(ctx context.Context) (c proxyCaller, t *traffic, err error) {
	const name = "many-apis-gateway"
	if c.node, err = s.namedNode(ctx, "keyraft-many-apis"); err != nil {
		return c, nil, err
	}
	if s.servers[name] == nil {
		if err := s.serveManyAPIs(ctx, name, c.node); err != nil {
			return c, nil, err
		}
	}

	c.gateway = s.servers[name]
	c.path = "/api0"
	if c.client, err = c.node.register(ctx, map[string]any{"scope": "notes", "resources": []string{proxiedOrigin + c.path}}); err != nil {
		return c, nil, err
	}
	request, err := c.newRequest(ctx, nil)
	return c, s.newTraffic(c.gateway, func(uint64) loadgen.Request { return request }), err
}

func (s *testbed) serveManyAPIs(ctx context.Context, gateway string, node *runningServer) error {
	if err := node.api.WriteAdmin(ctx, admin.CreateScope(admin.ScopeMembers{Name: "notes"}), nil); err != nil {
		return err
	}
	count := s.o.sized(2000)
	err := s.createMany(ctx, node, apisPath, count, func(n uint64) (name, doc string) {
		name = fmt.Sprint("api", n)
		return name, fmt.Sprintf(`{"name":%q,"context":"/%[1]s","subscription":"open","audience":"%s/%[1]s"}`, name, proxiedOrigin)
	})
	if err != nil {
		return err
	}

	own, err := url.Parse(s.startBackend(serveBackend))
	if err != nil {
		return err
	}
	backends := []string{"api0=" + own.String()}
	for n := uint64(1); n < count; n++ {
		backends = append(backends, fmt.Sprintf("api%d=http://api%[1]d.internal:%s", n, own.Port())) // as in a cluster of services; never called
	}
	_, err = s.startGatewayBefore(ctx, gateway, node, strings.Join(backends, ","))
	return err
}

func (s *testbed) prepareCallAmongAPIs(ctx context.Context) (runner, error) {
	_, t, err := s.newCallAmongAPIs(ctx)
	if err != nil {
		return nil, err
	}
	return t.measure, nil
}

// prepareNewSubscription is the setup for the gateway's CPU time for a subscription, and for the first call after it.
func (s *testbed) prepareNewSubscription(ctx context.Context) (runner, error) {
	c, t, err := s.newCallAmongAPIs(ctx)
	if err != nil {
		return nil, err
	}
	t.connections = 1

	subscribe := func(ctx context.Context) error {
		client, err := c.node.register(ctx, map[string]any{})
		if err != nil {
			return err
		}
		members := object{"api": "api1", "client_id": client.ID}
		if err := c.node.api.Write(ctx, http.MethodPost, "/admin/v1/subscriptions", members, nil); err != nil {
			return err
		}
		if err := sleepContext(ctx, 20*time.Millisecond); err != nil { // for the event to arrive
			return err
		}
		return t.send(ctx, 1)
	}
	return func(ctx context.Context) (loadgen.Metrics, error) { return measureEvents(ctx, c.gateway, subscribe) }, nil
}

// measureEvents returns the gateway's CPU time for one call of cause.
func measureEvents(ctx context.Context, gateway *runningServer, cause func(context.Context) error) (loadgen.Metrics, error) {
	cpu, _, err := measureCPU(func() error {
		for range eventsEachRound {
			if err := cause(ctx); err != nil {
				return err
			}
		}
		return nil
	}, gateway.proc.PID())
	return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / eventsEachRound}, err
}

// prepareStreams returns the setup for a measurement at a gateway with 4,000 silent event streams. credential is jwt or api-key.
func (s *testbed) prepareStreams(
	credential string, measure func(ctx context.Context, node, gateway *runningServer) (loadgen.Metrics, error),
) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		node, err := s.namedNode(ctx, "keyraft-streams-"+credential)
		if err != nil {
			return nil, err
		}

		name := "streams-gateway-" + credential
		if s.servers[name] == nil {
			if err := s.holdStreams(ctx, name, node, credential); err != nil {
				return nil, err
			}
		}
		return func(ctx context.Context) (loadgen.Metrics, error) { return measure(ctx, node, s.servers[name]) }, nil
	}
}

func serveSilentStream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	_ = http.NewResponseController(w).Flush() // the caller notices a missing answer
	<-r.Context().Done()
}

// holdStreams starts a gateway, and opens the streams through it.
func (s *testbed) holdStreams(ctx context.Context, name string, node *runningServer, credential string) error {
	api := admin.APIMembers{Name: "events", Context: "/events", Subscription: "open", Audience: proxiedOrigin + "/events"}
	if err := node.api.WriteAdmin(ctx, admin.CreateAPI(api), nil); err != nil {
		return err
	}
	newHeader, err := prepareCredentials(ctx, node, credential)
	if err != nil {
		return err
	}
	gateway, err := s.startGatewayBefore(ctx, name, node, "events="+s.startBackend(serveSilentStream))
	if err != nil {
		return err
	}
	if err := awaitIdle(ctx, 300*time.Millisecond, gateway); err != nil { // it loads its copy first
		return err
	}

	for range s.o.sized(4000) {
		header, err := newHeader()
		if err != nil {
			return err
		}
		if err := s.openStream(ctx, gateway, header); err != nil {
			return err
		}
	}
	return sleepContext(ctx, time.Second) // until the last ones rest
}

// prepareCredentials returns a function that gives the header of a call with a new JWT, or with an API key.
func prepareCredentials(ctx context.Context, node *runningServer, credential string) (func() (string, error), error) {
	if credential == "jwt" {
		client, err := node.register(ctx, map[string]any{"resources": []string{proxiedOrigin + "/events"}})
		form := url.Values{"grant_type": {"client_credentials"}, "resource": {proxiedOrigin + "/events"}}
		return func() (string, error) {
			token, err := node.api.RequestToken(ctx, client, form)
			return "Authorization: Bearer " + token, err
		}, err
	}

	var application struct {
		ID string `json:"id"`
	}
	if err := node.api.Write(ctx, http.MethodPost, "/devportal/v1/applications", object{"name": "listener"}, &application); err != nil {
		return nil, err
	}
	var created struct {
		Key string `json:"key"`
	}
	path := "/devportal/v1/applications/" + application.ID + "/api-keys"
	err := node.api.Write(ctx, http.MethodPost, path, object{"name": "listener", "apis": []string{"events"}}, &created)
	return func() (string, error) { return "X-API-Key: " + created.Key, nil }, err
}

// openStream keeps a stream open until the testbed stops.
func (s *testbed) openStream(ctx context.Context, gateway *runningServer, header string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(gateway.ready.URL, "http://"))
	if err != nil {
		return err
	}
	s.cleanups = append(s.cleanups, func() { _ = conn.Close() })

	if _, err := fmt.Fprintf(conn, "GET /events HTTP/1.1\r\nHost: api.example\r\n%s\r\n\r\n", header); err != nil {
		return err
	}
	status, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return err
	}
	if !strings.Contains(status, " 200 ") {
		return fmt.Errorf("a stream got %s", strings.TrimSpace(status))
	}
	return nil
}

func (s *testbed) measureIdleSecond(ctx context.Context, _, gateway *runningServer) (loadgen.Metrics, error) {
	cpu, elapsed, err := measureCPU(func() error { return sleepContext(ctx, s.o.idleTime()/2) }, gateway.proc.PID())
	return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / elapsed.Seconds()}, err
}

// measureRevocation revokes tokens that no stream has. Each revocation waits for the gateway's confirmation.
func (s *testbed) measureRevocation(ctx context.Context, node, gateway *runningServer) (loadgen.Metrics, error) {
	client, err := node.register(ctx, map[string]any{})
	if err != nil {
		return nil, err
	}
	return measureEvents(ctx, gateway, func(ctx context.Context) error {
		token, err := node.api.IssueToken(ctx, client, "")
		if err != nil {
			return err
		}
		_, err = node.api.RevokeTarget(ctx, object{"token": token}, 10*time.Second)
		return err
	})
}
