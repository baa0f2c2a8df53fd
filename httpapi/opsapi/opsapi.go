// Package opsapi serves a node's health and metrics endpoints. /livez, /readyz and /metrics are on the API
// address and, together with pprof, on the operators' listener. They need no leader or quorum.
//
// Routes and Handler are safe for concurrent use.
package opsapi

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/pprof"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/valyala/fasthttp"
	"github.com/valyala/fasthttp/fasthttpadaptor"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/authz"
)

// Check is one readiness check. Err returns nil, or the reason why the check fails. If Needed is false, the
// check does not affect readiness and appears only in ?verbose output.
type Check struct {
	Name   string
	Err    func() error
	Needed bool
}

// Deps holds the checks and data that the health and metrics endpoints use.
type Deps struct {
	Checks []Check
	// Leader returns an error if there is no leader to accept writes (?require=leader).
	Leader func() error
	// ServesCutOff, if set, reports whether the node has lost its leader but still serves something (?allow=outage).
	ServesCutOff func() bool
	// Removed is the error that a check wraps when the node has been removed from the cluster.
	Removed error
	Metrics prometheus.Gatherer
	// IsClusterCA reports whether a fingerprint belongs to this cluster's CA. ClusterAddr returns the address
	// of the node's cluster port.
	IsClusterCA func(fingerprint [32]byte) bool
	ClusterID   string
	ClusterAddr func() string
}

type report struct {
	Status string         `json:"status"` // live, ready, outage, not_ready, removed
	Reason string         `json:"reason,omitempty"`
	Checks []checkOutcome `json:"checks,omitempty"`
}

type checkOutcome struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Reason string `json:"reason,omitempty"`
}

func (d *Deps) checkReadiness(requireLeader, allowOutage, verbose bool) (int, report) {
	r := report{Status: "ready"}
	for _, c := range append(d.Checks, Check{Name: "leader", Err: d.Leader, Needed: requireLeader}) {
		err := c.Err()
		out := checkOutcome{Name: c.Name, OK: err == nil}
		if err != nil {
			out.Reason = err.Error()
		}
		if verbose {
			r.Checks = append(r.Checks, out)
		}

		if err == nil || !c.Needed || r.Status != "ready" {
			continue
		}
		r.Status = "not_ready"
		r.Reason = out.Reason
		if errors.Is(err, d.Removed) {
			r.Status = "removed"
		}
	}

	mayBeCutOff := r.Status == "not_ready" && allowOutage && !requireLeader
	if mayBeCutOff && d.ServesCutOff != nil && d.ServesCutOff() {
		r.Status = "outage"
		return http.StatusOK, r
	}
	if r.Status != "ready" {
		return http.StatusServiceUnavailable, r
	}
	return http.StatusOK, r
}

// Routes returns the health endpoints for the API address. It includes /metrics if metrics is true.
func Routes(d Deps, metrics bool) []httpapi.Route {
	out := []httpapi.Route{
		{Method: "GET", Path: "/livez", AnyHost: true, Probe: true, Class: httpapi.Ops, NoView: true,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				return httpapi.WriteJSON(c, http.StatusOK, report{Status: "live"})
			}},
		{Method: "GET", Path: "/readyz", AnyHost: true, Probe: true, Class: httpapi.Ops, NoView: true,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				q := c.QueryArgs()
				status, r := d.checkReadiness(string(q.Peek("require")) == "leader", string(q.Peek("allow")) == "outage", q.Has("verbose"))
				if status != http.StatusOK {
					c.Response.Header.Set("Retry-After", "1")
				}
				return httpapi.WriteJSON(c, status, r)
			}},
	}
	out = append(out, httpapi.Route{Method: "GET", Path: "/cluster/v1/port", Class: httpapi.Ops, NoView: true, Serve: d.handleClusterPort})
	if metrics {
		serve := fasthttpadaptor.NewFastHTTPHandler(promhttp.HandlerFor(d.Metrics, promhttp.HandlerOpts{}))
		out = append(out, httpapi.Route{Method: "GET", Path: "/metrics", Class: httpapi.Ops, NoView: true,
			Serve: func(c *fasthttp.RequestCtx, _ *state.View) error {
				serve(c)
				return nil
			}})
	}
	return httpapi.SetDefaultPower(authz.Read, out)
}

// handleClusterPort returns the address of this node's cluster port to a joining node. The caller must send
// the CA fingerprint from its join token.
func (d *Deps) handleClusterPort(c *fasthttp.RequestCtx, _ *state.View) error {
	raw, err := hex.DecodeString(string(c.QueryArgs().Peek("ca")))
	if err != nil || len(raw) != 32 || !d.IsClusterCA([32]byte(raw)) {
		return httpapi.NewProblem(http.StatusNotFound, "other_cluster", "ca", "this node belongs to cluster %s, which has a different certificate authority", d.ClusterID)
	}
	return httpapi.WriteJSON(c, http.StatusOK, struct {
		ClusterAddr string `json:"cluster_addr"`
	}{d.ClusterAddr()})
}

// Handler serves the operators' listener: health, metrics and pprof.
func Handler(d Deps) http.Handler {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, status int, body report) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body) // fails only if the caller has disconnected
	}
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, report{Status: "live"}) })
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		status, body := d.checkReadiness(q.Get("require") == "leader", q.Get("allow") == "outage", q.Has("verbose"))
		answer(w, status, body)
	})
	mux.Handle("GET /metrics", promhttp.HandlerFor(d.Metrics, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	return mux
}
