package audit_test

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/tenants/audit"
)

// earlierRows are rows in the form of format 1, by a label that the tests store as their request.
var earlierRows = [][2]string{
	{"token made", `"actor":"token bootstrap","action":"create","kind":"tenant token","target":"gone1","after":{"name":"left-maria"}`},
	{"by live token", `"actor":"token live1","action":"create","kind":"role","target":"a"`},
	{"by deleted token", `"actor":"token gone1","action":"create","kind":"role","target":"b"`},
	{"by cluster token", `"actor":"token gone2","action":"create","kind":"role","target":"c"`},
	{"token deleted", `"actor":"token bootstrap","action":"delete","kind":"tenant token","target":"gone1"`},
	{"by client", `"actor":"client c1 c1","action":"create","kind":"role","target":"d"`},
	{"by purged client", `"actor":"client c 2 c 2","action":"create","kind":"role","target":"e"`},
	{"client changed", `"actor":"user ann","action":"update","kind":"client","target":"c1","after":{"disabled":true}`},
	{"client approved", `"actor":"user ann","action":"update","kind":"client","target":"c1","after":{"approval":{"by":"user ann"}}`},
	{"foreign client", `"actor":"user ann","action":"revoke","kind":"client","target":"c1","after":{"key_manager":"okta"}`},
	{"client purged", `"actor":"user ann","action":"delete","kind":"client","target":"c 2","before":{"name":"Old"},"after":{"purged":true}`},
	{"user purged", `"actor":"user ann","action":"delete","kind":"user","target":"bob","before":{"name":"Bob B"},"after":{"purged":true}`},
	{"approved", decision + `"before":{"asked":{},"state":"requested"},"after":{"granted":{},"state":"active"}`},
	{"declined", decision + `"before":{"asked":{"limited":true}},"after":{"reason":"no"}`},
	{"blocked", decision + `"before":{"state":"active"},"after":{"blocked":true,"state":"blocked"}`},
	{"unblocked", decision + `"before":{"blocked":true,"state":"blocked"},"after":{"state":"active"}`},
	{"narrowed", decision + `"before":{"granted":{}},"after":{"granted":{"limited":true}}`},
}

const decision = `"actor":"user ann","action":"update","kind":"subscription","target":"orders","about":{"application_name":"shop"},`

func writeEarlierRows(t *testing.T) *logNode {
	t.Helper()
	n := newLogNode(t)
	n.MustPropose(t, &command.PutTenantToken{Hash: make([]byte, 32), Token: &state.AdminToken{Tenant: "acme", Id: "live1", Name: "ops-jo"}})
	n.MustPropose(t, &command.PutClient{Client: &state.Client{Tenant: "acme", Id: "c1", Name: "Billing"}})
	n.MustPropose(t, &command.PutAPI{Api: &state.API{Tenant: "acme", Name: "orders", Title: "Späte Züge"}})
	n.MustPropose(t, &command.AppendAudit{Tenant: "default", Rows: [][]byte{
		[]byte(`{"actor":"token bootstrap","action":"create","kind":"admin token","target":"gone2","after":{"name":"left-root"}}`),
	}})
	for _, row := range earlierRows {
		n.MustPropose(t, &command.AppendAudit{Tenant: "acme", Rows: [][]byte{[]byte(`{"request":"` + row[0] + `",` + row[1] + `}`)}})
	}
	n.write("acme", state.AuditBlockRows)
	return n
}

// indexAsFormat1 indexes the log without the terms that format 1 did not write for earlierRows.
func (n *logNode) indexAsFormat1() {
	n.indexer.Propose = func(ctx context.Context, c command.Command) (command.Result, error) {
		index := c.(*command.IndexAudit)
		index.Terms = slices.DeleteFunc(index.Terms, func(term *state.AuditTerm) bool {
			return slices.Contains([]string{audit.TermIncomplete, audit.TermUnfolded, audit.TargetTerm("shop")}, string(term.GetTerm()))
		})
		return n.Propose(ctx, index)
	}
	n.index()
}

// findEverywhere returns the labels of the matching rows in the list, the export and both feeds.
func (n *logNode) findEverywhere(f audit.Filter) map[string][]string {
	found, v := map[string][]string{}, n.LocalView()
	add := func(door string, line []byte) {
		var row struct{ Request string }
		require.NoError(n.t, json.Unmarshal(line, &row))
		found[door] = append(found[door], row.Request)
	}

	page, err := audit.List(v, "acme", f, math.MaxUint64, 100)
	require.NoError(n.t, err)
	for _, row := range slices.Backward(page.Rows) {
		add("list", row)
	}

	var exported strings.Builder
	require.NoError(n.t, audit.Export(n.t.Context(), v, "acme", f, &exported))
	for line := range strings.Lines(exported.String()) {
		add("export", []byte(line))
	}

	for door, log := range map[string]string{"feed": "acme", "cluster's feed": state.AuditFeed} {
		feed, err := audit.ReadFeed(v, audit.FeedQuery{Log: log, After: audit.Start, Limit: 100, Filter: f})
		require.NoError(n.t, err)
		for _, entry := range feed.Items {
			add(door, entry.Row)
		}
	}
	return found
}

func TestFiltersFindTheRowsOfFormat1(t *testing.T) {
	t.Parallel()
	for name, index := range map[string]func(*logNode){
		"without an index": func(*logNode) {}, "indexed by format 1": (*logNode).indexAsFormat1, "indexed today": (*logNode).index,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := writeEarlierRows(t)
			index(n)
			for f, want := range map[audit.Filter][]string{
				{Actor: "ops-j"}:                          {"by live token"},
				{Actor: "left-"}:                          {"by deleted token", "by cluster token"},
				{Actor: "Billing"}:                        {"by client"},
				{Actor: "Old"}:                            {"by purged client"},
				{Actor: "nobody"}:                         nil,
				{Target: "left-maria"}:                    {"token made", "token deleted"},
				{Target: "Billing"}:                       {"client changed", "client approved"},
				{Target: "Old"}:                           {"client purged"},
				{Target: "billing"}:                       {"client changed", "client approved"},
				{Search: "BILL"}:                          {"client changed", "client approved"},
				{Search: "SPÄTE"}:                         {"approved", "declined", "blocked", "unblocked", "narrowed"},
				{Search: "te z", Action: "block"}:         {"blocked"},
				{Actor: "bILLing"}:                        {"by client"},
				{Action: "Decline", Kind: "Subscription"}: {"declined"},
				{Target: "bill"}:                          nil,
				{Target: "Bob B"}:                         nil,
				{Target: "shop", Action: "update"}:        {"approved", "declined", "blocked", "unblocked", "narrowed"},
				{Action: "approve"}:                       {"client approved", "approved"},
				{Action: "decline"}:                       {"declined"},
				{Action: "block", Target: "shop"}:         {"blocked"},
				{Action: "unblock", Kind: "subscription"}: {"unblocked"},
				{Action: "purge", Actor: "ann"}:           {"client purged", "user purged"},
			} {
				found := n.findEverywhere(f)
				for _, door := range []string{"list", "export", "feed", "cluster's feed"} {
					assert.Equal(t, want, found[door], "%s, %+v", door, f)
				}
			}
		})
	}
}
