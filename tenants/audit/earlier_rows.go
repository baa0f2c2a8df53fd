package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// A row of format 1 has no actor_name, no target_name and no closer verb, and its hash forbids to add them. A search
// therefore works them out, from the row itself or from the record that it names.

// The kinds of admin tokens: those of the cluster, and those of a tenant, which is also the kind of each deletion.
const (
	kindAdminToken  = "admin token"
	kindTenantToken = "tenant token"
)

var (
	// namedKinds are the kinds whose target is an ID, and whose record has a name.
	namedKinds = []string{"client", "application", "apikey", "gateway", "credential", kindAdminToken, kindTenantToken}
	// apiKinds are the kinds whose target is the name of an API. Their rows of format 2 lack its title.
	apiKinds = []string{"api", "subscription"}
	// closerVerbs are the results of closerVerb.
	closerVerbs = []string{"approve", "decline", "block", "unblock", "purge"}
)

// changedFields is what a row's before or after tells of its name and its verb.
type changedFields struct {
	Name, State     string
	KeyManager      string `json:"key_manager"`
	Purged, Blocked bool
	Asked, Granted  json.RawMessage
	Approval        struct{ By string }
}

func (f *facts) changes() (before, after changedFields) {
	_ = json.Unmarshal(f.Before, &before) // a value that is missing or was shortened stays empty
	_ = json.Unmarshal(f.After, &after)
	return before, after
}

// inferVerb returns what closerVerb would have called the row's change, or "" if the row says so itself.
func (f *facts) inferVerb() string {
	if f.Change != "" || f.Action != "delete" && f.Kind != "client" && f.Kind != "subscription" {
		return ""
	}

	before, after := f.changes()
	switch {
	case f.Action == "delete" && after.Purged:
		return "purge"
	case f.Action == "update" && f.Kind == "client" && before.Approval.By == "" && after.Approval.By != "":
		return "approve"
	case f.Kind == "subscription":
		return inferDecision(f.Action, before, after)
	}
	return ""
}

func inferDecision(action string, before, after changedFields) string {
	grants := before.Granted != nil || after.Granted != nil
	switch {
	case after.Blocked:
		return "block"
	case before.Blocked && (action == "update" || !grants && before.Asked == nil):
		return "unblock"
	case action != "update" || before.Asked == nil && before.State != state.SubscriptionRequested:
		return ""
	case grants:
		return "approve"
	}
	return "decline"
}

// ownName returns the name that the row itself has for its target, or "".
func (f *facts) ownName() string {
	before, after := f.changes()
	return cmp.Or(f.TargetName, after.Name, before.Name)
}

// namer finds the names that rows lack. It serves one search, and is not safe for concurrent use.
type namer struct {
	view   *state.View
	logs   *state.AuditLogs
	tokens map[string]string    // the names of today's admin tokens, by their IDs; nil until one is needed
	known  map[[3]string]string // by tenant, kind and ID
	err    error                // of the first read that has failed
}

func newNamer(v *state.View, logs *state.AuditLogs) *namer {
	return &namer{view: v, logs: logs, known: map[[3]string]string{}}
}

// nameActor returns the name of the admin token or the client that an actor without actor_name stands for, or "".
func (n *namer) nameActor(tenant, actor string) string {
	if id, isToken := strings.CutPrefix(actor, "token "); isToken {
		return n.recall(tenant, kindAdminToken, id)
	}

	rest, isClient := strings.CutPrefix(actor, "client ")
	id, _, hasSubject := strings.Cut(rest, " ")
	if !isClient || !hasSubject {
		return ""
	}
	if half := rest[:len(rest)/2]; rest == half+" "+half { // the subject is usually the ID, which may have spaces
		id = half
	}
	return n.recall(tenant, "client", id)
}

// nameTarget returns the name of a row's target if the row has no target_name, and otherwise "".
func (n *namer) nameTarget(tenant string, f *facts) string {
	if f.TargetName != "" || !slices.Contains(namedKinds, f.Kind) {
		return ""
	}

	before, after := f.changes()
	switch name := cmp.Or(after.Name, before.Name); {
	case name != "" || f.Action == "create" || f.Action == "register" || after.KeyManager != "":
		return name
	case f.Kind == kindTenantToken:
		return n.recall(tenant, kindAdminToken, f.Target)
	}
	name, _ := n.readRecord(tenant, f.Kind, f.Target) // a search of the log for each of many purged records would take too long
	return name
}

// findTitle returns the title that the API of a row has today, or "". The index lacks it, so it serves only Filter.Search.
func (n *namer) findTitle(tenant string, f *facts) string {
	if !slices.Contains(apiKinds, f.Kind) {
		return ""
	}

	key := [3]string{tenant, state.BinAPI, f.Target}
	title, isKnown := n.known[key]
	if !isKnown {
		api, err := n.view.API(tenant, f.Target)
		deleted, binErr := n.view.BinEntry(tenant, state.BinAPI, f.Target)
		n.err = cmp.Or(n.err, err, binErr)
		title = cmp.Or(api, deleted.GetApi()).GetTitle()
		n.known[key] = title
	}
	return title
}

// recall returns the name of an admin token or a client, even if it is gone. Those of the tenant default act in other tenants too.
func (n *namer) recall(tenant, kind, id string) string {
	key := [3]string{tenant, kind, id}
	name, isKnown := n.known[key]
	if isKnown {
		return name
	}

	for _, home := range slices.Compact([]string{tenant, state.GlobalTenant}) {
		if name, isKnown = n.readRecord(home, kind, id); !isKnown {
			name, isKnown = n.searchLog(home, kind, id)
		}
		if isKnown {
			break
		}
	}
	n.known[key] = name
	return name
}

// readRecord returns the name of a record that is in use or in the bin.
func (n *namer) readRecord(tenant, kind, id string) (name string, exists bool) {
	switch kind {
	case kindAdminToken:
		if n.tokens == nil {
			n.tokens = map[string]string{}
			n.view.AdminTokens(func(_ [32]byte, t *state.AdminToken) { n.tokens[t.GetId()] = t.GetName() })
		}
		name, exists = n.tokens[id]
		return name, exists
	case "gateway":
		gateway := n.view.Gateway(id)
		return gateway.GetName(), gateway != nil
	case "apikey":
		key, err := n.view.APIKey(tenant, id)
		n.err = cmp.Or(n.err, err)
		return key.GetName(), key != nil
	case state.BinClient:
		if client := n.view.Client(tenant, id); client != nil {
			return client.GetName(), true
		}
	case state.BinApplication:
		app, err := n.view.Application(tenant, id)
		if n.err = cmp.Or(n.err, err); app != nil {
			return app.GetName(), true
		}
	}

	deleted, err := n.view.BinEntry(tenant, kind, id)
	n.err = cmp.Or(n.err, err)
	return cmp.Or(deleted.GetClient().GetName(), deleted.GetApplication().GetName()), deleted != nil
}

// searchLog returns the first name that a tenant's log has for an admin token or a client. exists says that it has a row about it.
func (n *namer) searchLog(tenant, kind, id string) (name string, exists bool) {
	s, err := newSearch(n.logs, tenant, Filter{Target: id}, nil)
	if err == nil {
		err = s.eachMatch(context.Background(), func(line []byte) bool {
			f := factsOf(line)
			if f.Target == id && (f.Kind == kind || kind == kindAdminToken && f.Kind == kindTenantToken) {
				name, exists = f.ownName(), true
			}
			return name == ""
		})
	}
	n.err = cmp.Or(n.err, err)
	return name, exists
}
