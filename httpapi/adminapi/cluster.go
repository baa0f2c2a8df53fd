package adminapi

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/authz"
)

const clusterPath = "/admin/v1/cluster"

// membershipTimeout limits a change of cluster membership. A removal may have to transfer leadership first,
// and must reach the removed node.
const membershipTimeout = 45 * time.Second

func (a *api) clusterEndpoints() []endpoint {
	return []endpoint{
		{method: "GET", path: clusterPath + "/status", stale: true, cost: httpapi.Cheap, serve: a.getStatus},
		{
			method: "GET", path: clusterPath + "/metrics", stale: true, stream: true,
			timeout: 2 * maxMetricsEvents * time.Second, query: []string{"events"}, cost: httpapi.Cheap, serve: a.clusterMetrics,
		},
		{method: "POST", path: clusterPath + "/passes", stale: true, serve: a.createPass},
		{
			method: "GET", path: clusterPath + "/members", stale: true, query: []string{"limit", "cursor"}, cost: httpapi.Cheap,
			serve: a.listMembers,
		},
		{method: "POST", path: clusterPath + "/members", idempotent: true, serve: a.admitMember},
		{
			method: "DELETE", path: clusterPath + "/members/{id}", anyLevel: true,
			query: []string{"force"}, timeout: membershipTimeout, serve: a.removeMember,
		},
		{method: "POST", path: clusterPath + "/members/{id}/promote", timeout: membershipTimeout, serve: a.promoteMember},
		{method: "POST", path: clusterPath + "/transfer-leader", timeout: membershipTimeout, serve: a.transferLeader},
		{method: "POST", path: clusterPath + "/reset-clock", anyClock: true, timeout: membershipTimeout, serve: a.resetClock},
		{method: "POST", path: clusterPath + "/resume", serve: a.resumeCopy},
		{method: "POST", path: clusterPath + "/issuer", serve: a.setIssuer},
		{method: "POST", path: clusterPath + "/join-tokens", idempotent: true, serve: a.createJoinToken},
		{method: "GET", path: clusterPath + "/log-level", stale: true, cost: httpapi.Cheap, serve: a.getLogLevel},
		{method: "POST", path: clusterPath + "/log-level", stale: true, timeout: a.WriteTimeout + 5*time.Second, serve: a.setLogLevel},
		{method: "GET", path: clusterPath + "/checksum", stale: true, timeout: time.Minute, cost: httpapi.Lengthy, serve: a.getChecksum},
		{method: "POST", path: clusterPath + "/gossip-keys/rotate", timeout: membershipTimeout, serve: a.rotateGossipKeys},
	}
}

func (a *api) getStatus(r *request) error {
	return r.writeJSON(fasthttp.StatusOK, a.readStatus(r.ctx))
}

// readStatus returns this node's status with the state of the quorum and all warnings.
func (a *api) readStatus(ctx context.Context) member.Status {
	s := a.Cluster.Status()
	if a.Cluster.Quorum != nil {
		s.Quorum = a.Cluster.Quorum(ctx)
	}
	if a.Cluster.LastRestore != nil {
		s.LastRestore = a.Cluster.LastRestore(ctx)
	}
	if warning := s.Quorum.Warning(); warning != "" {
		s.Warnings = append(s.Warnings, warning)
	}
	if s.Quorum != nil {
		s.Warnings = append(s.Warnings, s.Advice...)
	}
	if a.Cluster.Warnings != nil {
		s.Warnings = append(s.Warnings, a.Cluster.Warnings()...)
	}
	return s
}

func (a *api) listMembers(r *request) error {
	all, err := a.Cluster.Members(r.ctx)
	if err != nil {
		return err
	}
	p, err := pageOf(a, r, "members", all, func(n *member.Node) string { return n.ID })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) getChecksum(r *request) error {
	index, sum, err := a.Cluster.Checksum()
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		AppliedIndex uint64 `json:"applied_index"`
		Checksum     string `json:"checksum"`
	}{index, hex.EncodeToString(sum[:])})
}

func (a *api) removeMember(r *request) error {
	force, err := r.boolParam("force")
	if err != nil {
		return err
	}
	return httpapi.NoContentOr(r.RequestCtx, a.Cluster.Remove(r.ctx, httpapi.PathParam(r.RequestCtx, "id"), force))
}

func (a *api) promoteMember(r *request) error {
	if err := a.Cluster.Promote(r.ctx, httpapi.PathParam(r.RequestCtx, "id")); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct{}{})
}

func (a *api) transferLeader(r *request) error {
	var in struct {
		ID string `json:"id"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	if err := a.Cluster.Transfer(r.ctx, in.ID); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct{}{})
}

func (a *api) resetClock(r *request) error {
	if err := r.decodeOptional(&struct{}{}); err != nil {
		return err
	}
	if err := a.Cluster.ResetClock(r.ctx); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, struct{}{})
}

func (a *api) resumeCopy(r *request) error {
	if err := r.decodeOptional(&struct{}{}); err != nil {
		return err
	}
	if err := authz.CheckEffects(r.ctx, authz.Members); err != nil {
		return err
	}
	if r.view.Cluster().GetIsCopy() { // below the level of copies, there is no such command
		if err := a.Propose.Commit(r.ctx, &command.ResumeCopy{}); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, struct{}{})
}

func (a *api) setIssuer(r *request) error {
	var in struct {
		Issuer string `json:"issuer"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if err := authz.CheckEffects(r.ctx, authz.Members); err != nil {
		return err
	}
	issuer, err := a.Cluster.ParseIssuer(in.Issuer)
	if err != nil {
		return invalidField("issuer", "%v", err)
	}

	in.Issuer = issuer
	if err := a.Propose.Commit(r.ctx, &command.SetIssuer{Issuer: issuer, Fixed: true}); err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, in)
}

// The default and maximum lifetimes of a join token.
const (
	defaultJoinTTL = 10 * time.Minute
	maxJoinTTL     = 24 * time.Hour
)

func countVoters(v *state.View) (voters int) {
	for _, n := range v.Nodes() {
		if !n.GetRemoved() && !n.GetNonVoter() {
			voters++
		}
	}
	return voters
}

func (a *api) rotateGossipKeys(r *request) error {
	var in struct {
		Pool string `json:"pool"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	pools := []string{"nodes", "gateways"}
	switch in.Pool {
	case "":
	case "nodes", "gateways":
		pools = []string{in.Pool}
	default:
		return invalidField("pool", "nodes or gateways; leave it out for both")
	}
	for _, p := range pools {
		if err := a.Cluster.RotateGossipKey(r.ctx, p); err != nil {
			return err
		}
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Rotated []string `json:"rotated"`
	}{pools})
}
