package adminapi

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
)

// joinToken is the response with a token and a command line that let a new node join the cluster.
type joinToken struct {
	Token     string   `json:"token"`
	ExpiresAt int64    `json:"expires_at"`
	Command   string   `json:"command"`
	Warnings  []string `json:"warnings,omitempty"`
}

func (a *api) createJoinToken(r *request) error {
	var in struct {
		TTL      json.RawMessage `json:"ttl"`
		Suffrage string          `json:"suffrage"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	return a.issueJoinToken(r, "", in.Suffrage, in.TTL)
}

// admitMember handles POST /admin/v1/cluster/members. It returns a join token and the command that starts a
// new node. The membership changes only later, when that node uses the token to join.
func (a *api) admitMember(r *request) error {
	var in struct {
		NodeID   string          `json:"node_id"`
		Suffrage string          `json:"suffrage"`
		TTL      json.RawMessage `json:"ttl"`
	}
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if !isValidNodeID(in.NodeID) {
		return invalidField("node_id", "1 to 64 characters from a-z, 0-9 and hyphen")
	}
	if n := r.view.Node(in.NodeID); n != nil && !n.GetRemoved() {
		return conflictError("exists", "node_id", "a node with this id is already a member; choose another id, or remove that node first")
	}
	return a.issueJoinToken(r, in.NodeID, in.Suffrage, in.TTL)
}

// isValidNodeID reports whether id is a valid node ID. The characters are restricted because the ID appears
// in the node's certificate.
func isValidNodeID(id string) bool {
	return id != "" && len(id) <= 64 && strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

func (a *api) issueJoinToken(r *request, nodeID, suffrage string, rawTTL json.RawMessage) error {
	ttl, err := decodeDuration("ttl", rawTTL, defaultJoinTTL)
	if err != nil {
		return err
	}
	if ttl < time.Second || ttl > maxJoinTTL {
		return invalidField("ttl", "from a second to 24 hours")
	}
	if suffrage != "" && suffrage != "voter" && suffrage != "nonvoter" {
		return invalidField("suffrage", "voter or nonvoter")
	}

	if hash := command.CallerFrom(r.ctx).GetAdminToken(); len(hash) == sha256.Size { // once that has expired, nobody can revoke it
		if maker := r.view.AdminOrBackupToken([sha256.Size]byte(hash)); maker.GetExpiresAt() != 0 {
			ttl = max(min(ttl, time.UnixMilli(maker.GetExpiresAt()).Sub(a.Now())), time.Second)
		}
	}
	token, expires, err := a.Cluster.JoinToken(r.ctx, ttl, suffrage == "nonvoter")
	if err != nil {
		return err
	}

	here := r.view.Node(a.Cluster.Status().NodeID)
	line := a.Cluster.Setup.formatCommand(here.GetApiAddr(), token, nodeID, suffrage == "nonvoter")
	warnings := a.Cluster.Setup.listWarnings()
	if voters := countVoters(r.view); suffrage != "nonvoter" && voters > 1 && voters%2 == 1 {
		warnings = append(warnings, fmt.Sprintf("%d voters survive no more failures than %d; add two, or a non-voter, unless this one replaces a node",
			voters+1, voters))
	}
	return r.writeJSON(fasthttp.StatusCreated, joinToken{token, expires.Unix(), line, warnings})
}
