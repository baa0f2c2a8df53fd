package gatewayapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// handleMembers handles GET /gateway/v1/members, which lists the nodes that a gateway may poll.
func (a *api) handleMembers(c *fasthttp.RequestCtx, v *state.View, _ *caller) error {
	type node struct {
		ID         string `json:"id"`
		APIAddr    string `json:"api_addr"`
		GossipAddr string `json:"gossip_addr"` // address of the gateways' gossip pool, or ""
		Voter      bool   `json:"voter"`
		Region     string `json:"region,omitempty"`
	}
	cluster := v.Cluster()
	answer := struct {
		Cluster string `json:"cluster"`
		Region  string `json:"region,omitempty"` // of this node
		Items   []node `json:"items"`
	}{cluster.GetId(), a.Region, []node{}}
	for _, n := range v.Nodes() {
		if !n.GetRemoved() {
			answer.Items = append(answer.Items, node{n.GetId(), n.GetApiAddr(), n.GetGatewayGossipAddr(), !n.GetNonVoter(), n.GetRegion()})
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, answer)
}
