package adminapi

import (
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tokens"
)

// clusterKeyEndpoints returns the endpoints that list and rotate the keys shared by all nodes, except signing
// keys. Gossip keys are only listed here; their slower rotation has its own endpoint.
func (a *api) clusterKeyEndpoints() []endpoint {
	const path = clusterPath + "/keys"
	return []endpoint{
		{method: "GET", path: path, query: []string{"limit", "cursor"}, cost: httpapi.Cheap, serve: a.listClusterKeys},
		{method: "POST", path: path + "/{name}/rotate", idempotent: true, serve: a.rotateClusterKey},
	}
}

// clusterKey describes one version of a cluster key, without the key material.
type clusterKey struct {
	Name      string `json:"name"`
	Version   uint32 `json:"version"`
	State     string `json:"state"`      // "next", "active" (in use), "accepted" or "retired"
	CreatedAt int64  `json:"created_at"` // seconds
}

// clusterKeysOf returns the versions of the named cluster key, newest last.
func clusterKeysOf(v *state.View, name string) (lines []clusterKey) {
	current := -1
	for i, k := range v.ClusterKeys(name) {
		line := clusterKey{Name: name, Version: k.GetVersion(), State: "accepted", CreatedAt: toSeconds(k.GetCreatedAt())}
		switch k.GetStatus() {
		case state.ClusterKeyActive:
			current = i
		case state.ClusterKeyRetiring: // still accepted
		case state.ClusterKeyNext:
			line.State = "next"
		default:
			line.State = "retired"
		}
		lines = append(lines, line)
	}
	if current >= 0 {
		lines[current].State = "active"
	}
	return lines
}

func (a *api) listClusterKeys(r *request) error {
	var lines []clusterKey
	for _, name := range append(tokens.SharedKeys(), "ca", "gossip", "gateway-gossip") {
		lines = append(lines, clusterKeysOf(r.view, name)...)
	}
	p, err := pageOf(a, r, "cluster keys", lines, func(l *clusterKey) string { return fmt.Sprintf("%s %010d", l.Name, l.Version) })
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

// rotateClusterKey creates a new version of the cluster key named in the path.
func (a *api) rotateClusterKey(r *request) error {
	var in struct {
		Emergency bool `json:"emergency"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	var k *state.ClusterKey
	var err error
	switch name := httpapi.PathParam(r.RequestCtx, "name"); {
	case name != "ca":
		k, err = a.keys.RotateShared(r.ctx, name, in.Emergency)
	case in.Emergency:
		err = invalidField("emergency", "every rotation of the CA ends the old one as soon as possible; rotate it without emergency")
	default:
		k, err = a.Cluster.RotateCA(r.ctx)
	}
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, &clusterKey{
		Name: k.GetName(), Version: k.GetVersion(), State: k.GetStatus(), CreatedAt: toSeconds(k.GetCreatedAt()),
	})
}
