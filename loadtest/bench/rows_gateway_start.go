package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

// These rows measure what a node spends on all revocations for a gateway or a verifier, just after another one has started.
const (
	gatewayStartRow  = "gateway_start_200000"
	verifierStartRow = "verifier_start_200000"
)

func (s *testbed) prepareGatewayStart(ctx context.Context) (runner, error) {
	return s.prepareDownload(ctx, (*runningServer).downloadRevocations)
}

func (s *testbed) prepareVerifierStart(ctx context.Context) (runner, error) {
	return s.prepareDownload(ctx, (*runningServer).downloadFeed)
}

func (s *testbed) prepareDownload(ctx context.Context, fetch func(*runningServer, context.Context, string) error) (runner, error) {
	v, err := s.startNode(ctx, "keyraft-snapshot")
	if err != nil {
		return nil, err
	}
	// Through the API, so that this works with the base build too.
	revoke := s.newTraffic(v, func(uint64) loadgen.Request {
		body := []byte(`{"root":"` + rand.Text() + `"}`)
		return loadgen.Request{Path: "/admin/v1/revocations", Header: jsonHeader(v.ready.AdminToken), Body: body, Check: containing("seq")}
	})
	if err := revoke.send(ctx, s.o.sized(200_000)); err != nil {
		return nil, err
	}
	gateway, err := v.api.RegisterGateway(ctx, "bench")
	return func(ctx context.Context) (loadgen.Metrics, error) {
		download := func() error { return fetch(v, ctx, gateway.Credential) }
		if err := download(); err != nil {
			return nil, err
		}
		if err := revoke.send(ctx, 1); err != nil { // the log moves on between two starts
			return nil, err
		}
		cpu, _, err := measureCPU(download, v.proc.PID())
		return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds())}, err
	}, err
}

// downloadRevocations asks for the snapshot as a gateway without any data does.
func (v *runningServer) downloadRevocations(ctx context.Context, credential string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, v.ready.URL+"/gateway/v1/revocations/snapshot", nil)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + credential}, "Cache-Control": {"max-stale"}}
	resp, err := v.api.HTTP.Do(req)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	if resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("the snapshot: status %d", resp.StatusCode)
	}
	return errors.Join(err, resp.Body.Close())
}

// downloadFeed reads the feed as a new verifier does, until it has the issuers, which come with the last page.
func (v *runningServer) downloadFeed(ctx context.Context, credential string) error {
	follower := proc.API{Base: v.ready.URL, Token: credential, HTTP: v.api.HTTP}
	query := url.Values{"instance": {"bench"}, "process": {rand.Text()}, "kinds": {"root"}, "bound_ms": {"30000"}}
	for {
		var page struct {
			Cursor  string
			Issuers map[string]any
		}
		if err := follower.Call(ctx, http.MethodGet, "/gateway/v1/feed?"+query.Encode(), nil, &page); err != nil || page.Issuers != nil {
			return err
		}
		query.Set("cursor", page.Cursor)
	}
}
