package adminapi

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tokens"
)

const (
	// resealTimeout limits a call that may read the whole store. Repeating the call goes on where it stopped.
	resealTimeout = 80 * time.Second
	// resealPatience is how long the call waits for the nodes to take a snapshot and encrypt their own keys anew.
	resealPatience = 30 * time.Second
)

func (a *api) sealingKeyEndpoints() []endpoint {
	const path = clusterPath + "/sealing-keys"
	return []endpoint{
		{method: "GET", path: path, timeout: resealTimeout, cost: httpapi.Lengthy, serve: a.listSealingKeys},
		{method: "POST", path: path + "/reseal", timeout: resealTimeout, serve: a.reseal},
	}
}

// sealingKey describes a sealing key by its public ID.
type sealingKey struct {
	ID     string   `json:"id"`
	State  string   `json:"state"`            // active, needed or unused
	Values int      `json:"values"`           // in the state, that it has encrypted
	Nodes  []string `json:"nodes"`            // that have it
	Reason string   `json:"reason,omitempty"` // why it is needed
}

type sealingKeyList struct {
	Items      []sealingKey `json:"items"`
	ResealedAt int64        `json:"resealed_at,omitempty"`
	Warnings   []string     `json:"warnings,omitempty"`
}

func (a *api) listSealingKeys(r *request) error {
	nodes := a.Cluster.Sealing(r.ctx)
	values := map[string]int{}
	for _, value := range r.view.SealedValues() {
		values[seal.KeyIDOf(value)]++
	}
	ids := slices.Collect(maps.Keys(values))
	for _, node := range nodes {
		ids = slices.Concat(ids, node.Keys, node.Needs)
	}
	slices.Sort(ids)
	cluster := r.view.Cluster()
	list := sealingKeyList{ResealedAt: toSeconds(cluster.GetResealedAt())}
	for _, id := range slices.Compact(ids) {
		key, err := describeSealingKey(r.view, nodes, id, values[id])
		if err != nil {
			return err
		}
		list.Items = append(list.Items, key)
	}
	slices.SortStableFunc(list.Items, func(a, b sealingKey) int { return strings.Compare(a.State, b.State) })
	if at := cluster.GetResealedAt(); at != 0 && cluster.GetLastBackup().GetTakenAt()/1000 < at/1000 {
		list.Warnings = append(list.Warnings, "no backup was stored since the keys were encrypted anew; take one now, "+
			"because a new cluster can restore the earlier ones only with the old sealing key")
	}
	return r.writeJSON(fasthttp.StatusOK, list)
}

// describeSealingKey calls a key unused only if every member has answered, and no row of any table holds its mark.
func describeSealingKey(v *state.View, nodes []member.Sealing, id string, values int) (key sealingKey, err error) {
	key = sealingKey{ID: id, State: "needed", Values: values}
	key.Nodes = nodesThat(nodes, func(n member.Sealing) bool { return slices.Contains(n.Keys, id) })
	if len(nodesThat(nodes, encryptsWith(id))) > 0 {
		key.State = "active"
		return key, nil
	}
	if values == 0 {
		if key.Values, err = v.CountRowsWith(seal.PrefixOf(id)); err != nil {
			return key, err
		}
	}
	silent := nodesThat(nodes, isSilent)
	behind := nodesThat(nodes, func(n member.Sealing) bool { return slices.Contains(n.Needs, id) })
	switch {
	case key.Values > 0:
		key.Reason = "stored values are encrypted with it"
	case len(silent) > 0:
		key.Reason = "no answer from " + strings.Join(silent, ", ")
	case len(behind) > 0:
		key.Reason = "the data folder of " + strings.Join(behind, ", ") + " still needs it"
	default:
		key.State = "unused"
	}
	return key, nil
}

func nodesThat(nodes []member.Sealing, matches func(member.Sealing) bool) []string {
	ids := []string{}
	for _, node := range nodes {
		if matches(node) {
			ids = append(ids, node.Node)
		}
	}
	return ids
}

func isSilent(n member.Sealing) bool { return len(n.Keys) == 0 }

func encryptsWith(id string) func(member.Sealing) bool {
	return func(n member.Sealing) bool { return !isSilent(n) && n.Keys[0] == id }
}

// reseal encrypts all stored keys anew, and waits a while until the nodes have done the same with their own.
func (a *api) reseal(r *request) error {
	if err := r.decodeOptional(&struct{}{}); err != nil {
		return err
	}
	if err := authz.CheckEffects(r.ctx, authz.ClusterKeys); err != nil {
		return err
	}

	ring := a.Rotation.Ring
	nodes := a.Cluster.Sealing(r.ctx)
	if silent := nodesThat(nodes, isSilent); len(silent) > 0 {
		return conflictError("refused", "", "this needs every member; start or remove %s, then try again", strings.Join(silent, ", "))
	}
	if others := nodesThat(nodes, func(n member.Sealing) bool { return n.Keys[0] != ring.KeyID() }); len(others) > 0 {
		return conflictError("refused", "", "this node encrypts with the sealing key %s, but %s with another; "+
			"put the new key on the first line at every node and restart it, then try again", ring.KeyID(), strings.Join(others, ", "))
	}

	for _, c := range tokens.PlanReseal(ring, r.view) {
		if err := a.Propose.Commit(r.ctx, c); err != nil {
			return fmt.Errorf("encrypt the stored keys anew: %w", err)
		}
	}

	needsAnother := func(n member.Sealing) bool { return len(n.Needs) > 1 }
	for end := time.Now().Add(resealPatience); time.Now().Before(end) && slices.ContainsFunc(a.Cluster.Sealing(r.ctx), needsAnother); {
		select {
		case <-r.ctx.Done():
			return command.ErrOutcomeUnknown
		case <-time.After(100 * time.Millisecond):
		}
	}

	if err := a.refreshView(r); err != nil {
		return err
	}
	return a.listSealingKeys(r)
}
