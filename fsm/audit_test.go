package fsm

import (
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func withAuditRow(row string, c command.Command) *command.Audited {
	out, err := command.WithAudit("default", []byte(row), c)
	if err != nil {
		panic(err)
	}
	return out
}

// auditLines returns the audit log of the default tenant.
func (n *testNode) auditLines(t *testing.T) (out []string) {
	t.Helper()
	err := n.View().AuditRows("default", 0, 1<<62, func(_ uint64, line []byte) bool {
		out = append(out, string(line))
		return true
	})
	require.NoError(t, err)
	return out
}

// TestAChangeAndItsAuditRowAreAtomic checks that an accepted command writes an audit row and a rejected command does
// not.
func TestAChangeAndItsAuditRowAreAtomic(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	role := &command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}}
	n.must(withAuditRow(`{"actor":"a"}`, role))
	n.mustReject(withAuditRow(`{"actor":"b"}`, role), command.Exists)
	for _, row := range []string{"", "{}", `["a"]`, "{\"a\":\n1}", `{"a":"` + strings.Repeat("x", maxAuditRow) + `"}`} {
		n.mustReject(withAuditRow(row, &command.PutRole{Role: &state.Role{Tenant: "default", Name: "other"}}), command.Invalid)
	}
	assert.Nil(t, n.View().Role("default", "other"), "a change without a row")
	lines := n.auditLines(t)
	require.Len(t, lines, 1)
	assert.True(t, strings.HasPrefix(lines[0], `{"seq":1,"time":1700000`), "%q", lines)
	assert.Contains(t, lines[0], `,"prev":"","actor":"a","hash":"`)
	head, err := n.View().AuditHead("default")
	require.NoError(t, err)
	assert.EqualValues(t, 1, head.GetSeq())
	assert.True(t, strings.HasSuffix(lines[0], fmt.Sprintf(`"%x"}`, head.GetHash())), "%v", head)
}

// TestTrimmedAuditVouchesForWhatIsGone checks that the row that records a trim contains the last removed
// row's hash.
func TestTrimmedAuditVouchesForWhatIsGone(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	rows := [][]byte{[]byte(`{"n":1}`), []byte(`{"n":2}`), []byte(`{"n":3}`)}
	n.must(&command.AppendAudit{Tenant: "default", Rows: rows})
	second := n.auditLines(t)[1]
	n.mustReject(&command.TrimAudit{Tenant: "default", UpTo: 3}, command.Invalid) // the last one stays
	n.must(&command.TrimAudit{Tenant: "default", UpTo: 2})
	n.mustReject(&command.TrimAudit{Tenant: "default", UpTo: 2}, command.Invalid)
	lines := n.auditLines(t)
	require.Len(t, lines, 2)
	assert.True(t, strings.HasPrefix(lines[0], `{"seq":3,`), "%q", lines)
	assert.Contains(t, lines[1], `"last_seq":2,"last_hash":"`+second[len(second)-66:len(second)-2])
}

func (n *testNode) appendAuditRows(tenant string, count int) {
	for rows := range slices.Chunk(slices.Repeat([][]byte{[]byte(`{"actor":"a"}`)}, count), maxAuditRows) {
		n.must(&command.AppendAudit{Tenant: tenant, Rows: rows})
	}
}

// fillAuditBlock completes the next block of a log, and returns the command that indexes it.
func (n *testNode) fillAuditBlock(t *testing.T, tenant string) *command.IndexAudit {
	t.Helper()
	head, err := n.View().AuditHead(tenant)
	require.NoError(t, err)
	n.appendAuditRows(tenant, int(head.NextBlockEnd()-head.GetSeq()))
	head, err = n.View().AuditHead(tenant)
	require.NoError(t, err)
	terms := []*state.AuditTerm{{Term: []byte("o"), Rows: []uint32{7}}}
	return &command.IndexAudit{Tenant: tenant, UpTo: head.GetSeq(), LastHash: hex.EncodeToString(head.GetHash()), Terms: terms}
}

func TestTheAuditIndexTakesOnlyTheNextBlockOfTheSameLog(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	c := n.fillAuditBlock(t, "default")
	n.mustReject(&command.IndexAudit{Tenant: "default", UpTo: c.GetUpTo(), LastHash: "00"}, command.Stale)
	n.must(c)
	n.mustReject(c, command.Stale)
}

func TestTrimmingRemovesTheIndexOfItsBlocks(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	for range 3 {
		n.must(n.fillAuditBlock(t, "default"))
	}
	n.must(&command.TrimAudit{Tenant: "default", UpTo: state.AuditBlockRows})
	assert.Equal(t, 2, strings.Count(n.dump(), "audit index"))
	n.must(&command.TrimAudit{Tenant: "default", UpTo: state.AuditBlockRows + 1})
	assert.Equal(t, 1, strings.Count(n.dump(), "audit index"))
}
