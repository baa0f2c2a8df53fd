package audit_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tenants"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/test/testutil/testnode"
)

// logNode is a node with the tenants default and acme.
type logNode struct {
	*testnode.Node
	t       testing.TB
	indexer audit.Indexer
	written int
}

func newLogNode(t testing.TB) *logNode {
	n := &logNode{Node: testnode.New(t, testnode.Options{}), t: t}
	n.indexer = audit.Indexer{View: n.View, Propose: n.Propose}
	n.createAcme()
	return n
}

func (n *logNode) createAcme() {
	n.AdvanceClock(time.Second)
	n.MustPropose(n.t, &command.PutTenant{Tenant: &state.Tenant{Id: "acme", CreatedAt: n.Now().UnixMilli()}})
}

func (n *logNode) deleteAcme() {
	n.MustPropose(n.t, &command.DeleteTenant{Id: "acme", TokensEnd: n.Now().Unix() + 7200})
	require.NoError(n.t, (&tenants.Eraser{View: n.View, Propose: n.Propose}).Run(n.t.Context()))
}

// write appends varied rows, a hundred each second.
func (n *logNode) write(tenant string, count int) {
	rows := make([][]byte, count)
	for at := range rows {
		n.written++
		i := n.written
		rows[at], _ = json.Marshal(map[string]any{
			"actor": fmt.Sprint("user <ä>", i%301, "."), "actor_id": fmt.Sprint("id", i%301), "client": fmt.Sprint("c", i%97),
			"action": []string{"create", "update"}[i%2], "kind": []string{"client", "login", "login by NTLM"}[i%3],
			"target": fmt.Sprint("t", i%500), "user": fmt.Sprint("t", i%499),
			"actor_name": fmt.Sprint("ops-", i%89), "target_name": fmt.Sprint("T", i%487), "change": []string{"", "delete"}[i%5/4],
		})
	}
	for part := range slices.Chunk(rows, 100) {
		n.AdvanceClock(time.Second)
		n.MustPropose(n.t, &command.AppendAudit{Tenant: tenant, Rows: part})
	}
}

func (n *logNode) index() { require.NoError(n.t, n.indexer.Run(n.t.Context())) }

func (n *logNode) backUp() *bytes.Buffer {
	s, err := n.FSM.Snapshot(n.Now().UnixMilli())
	require.NoError(n.t, err)
	defer s.Release()
	var out bytes.Buffer
	_, err = s.WriteTo(&out)
	require.NoError(n.t, err)
	return &out
}

func (n *logNode) restore(backup *bytes.Buffer) {
	v := n.LocalView()
	plan := fsm.RestorePlan{Now: v, Index: v.Index() + 1, Clock: n.Now().UnixMilli()}
	var out bytes.Buffer
	_, err := fsm.PrepareRestore(backup, &out, n.t.TempDir(), storage.Options{}, plan)
	require.NoError(n.t, err)
	require.NoError(n.t, n.FSM.Restore(&out))
}

// assertSameAsScan compares the list and the export of acme with a plain scan.
func (n *logNode) assertSameAsScan(when string, filters ...audit.Filter) {
	v := n.LocalView()
	for _, f := range filters {
		var want, listed []string
		require.NoError(n.t, v.AuditRows("acme", 0, math.MaxUint64, func(_ uint64, line []byte) bool {
			if f.Matches(line) {
				want = append(want, string(line)+"\n")
			}
			return true
		}))
		require.NotEmpty(n.t, want, "%s: %+v", when, f)
		for before := uint64(math.MaxUint64); before != 0; {
			p, err := audit.List(v, "acme", f, before, 150)
			require.NoError(n.t, err)
			for _, row := range p.Rows {
				listed = append(listed, string(row)+"\n")
			}
			before = p.Before
		}
		slices.Reverse(listed)
		assert.Equal(n.t, want, listed, "%s: %+v", when, f)
		var exported strings.Builder
		require.NoError(n.t, audit.Export(n.t.Context(), v, "acme", f, &exported))
		assert.Equal(n.t, want, slices.Collect(strings.Lines(exported.String())), "%s: %+v", when, f)
	}
}

func TestTheIndexNeverChangesAResult(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	target, start := audit.Filter{Target: "t7"}, n.Now().UnixMilli()
	filters := []audit.Filter{
		{}, target, {Actor: "<ä>30"}, {Actor: "id5"}, {Actor: "c9", Action: "update"}, {Kind: "login", Target: "t8"},
		{Actor: "ops-8"}, {Action: "delete"}, {HideLogins: true}, {Since: start + 11_000, Until: start + 21_000},
		{Target: "T7"}, {Actor: "<Ä>30"}, {Search: "T48"}, {Kind: "Login by ntlm", Action: "UPDATE"},
	}

	n.write("acme", 2200)
	n.assertSameAsScan("without an index", filters...)

	older := n.backUp()
	n.index()
	n.assertSameAsScan("indexed", filters...)

	n.MustPropose(t, &command.TrimAudit{Tenant: "acme", UpTo: 300})
	n.assertSameAsScan("trimmed", target)

	n.restore(older)
	n.assertSameAsScan("restored", target)

	newer := n.backUp()
	n.deleteAcme()
	n.createAcme()
	n.write("acme", 3100)
	n.MustPropose(t, &command.TrimAudit{Tenant: "acme", UpTo: 5})
	n.index()
	n.assertSameAsScan("created again", target)

	n.restore(newer)
	n.write("acme", 1000)
	n.index()
	n.assertSameAsScan("brought back", target)
}

func TestAFilterReadsOnlyItsRows(t *testing.T) {
	t.Parallel()
	const blocks = 4
	n := newLogNode(t)
	n.write("acme", blocks*state.AuditBlockRows)
	n.index()
	for _, f := range []audit.Filter{
		{Target: "t7"}, {Actor: "300."}, {Actor: "c9", Action: "update"}, {Kind: "login", HideLogins: true}, {Until: 1},
	} {
		p, err := audit.List(n.LocalView(), "acme", f, math.MaxUint64, 100)
		require.NoError(t, err)
		assert.Equal(t, len(p.Rows)+blocks, p.Reads(), "%+v", f)
	}
}

func TestABlockOfLongAndDifferentNamesFitsOneCommand(t *testing.T) {
	t.Parallel()
	n := newLogNode(t)
	for i := range state.AuditBlockRows {
		const form = `{"actor":"%0250[1]d","actor_id":"i%[1]d","client":"c%[1]d","action":"%[1]d","kind":"%[1]d","target":"t%[1]d",` +
			`"user":"%[1]d","target_name":"N%[1]d","change":"update"}`
		n.MustPropose(t, &command.AppendAudit{Tenant: "acme", Rows: [][]byte{fmt.Appendf(nil, form, i)}})
	}
	n.indexer.Propose = func(ctx context.Context, c command.Command) (command.Result, error) {
		assert.Less(t, proto.Size(c), command.MaxCommand)
		return n.Propose(ctx, c)
	}
	n.index()
	n.assertSameAsScan("indexed", audit.Filter{Actor: "0007"}, audit.Filter{Target: "n7"})
}
