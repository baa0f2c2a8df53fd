package fsm

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func TestOpenSaysWhatIsMissing(t *testing.T) {
	t.Parallel()
	_, err := Open(Config{Dir: t.TempDir()})
	assert.Error(t, err, "opened without Halt and Logger")
}

// TestOpenSeesAllDataAfterClose checks that Close flushes, so the next Open sees all data.
func TestOpenSeesAllDataAfterClose(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	want, at := n.mustChecksum(), n.View().Applied()
	require.NoError(t, n.Close())
	require.NoError(t, n.open())
	assert.Equal(t, want, n.mustChecksum(), "the state after a clean stop is another")
	assert.Equal(t, at, n.View().Applied(), "the state after a clean stop is another")
	assert.NoError(t, n.View().CheckMemory())
}

// TestARepeatedEntryIsSkippedOnlyOnReplay checks that entries applied before Open are skipped on replay. Any other
// repeated index halts the node.
func TestARepeatedEntryIsSkippedOnlyOnReplay(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	require.NoError(t, n.Close())
	require.NoError(t, n.open())
	at := n.View().Applied()
	data := entry(n.header(), mustEncode(t, &command.SetIssuer{Issuer: "https://new"}, key("k"), [8]byte{}, false))
	for i := uint64(1); i <= n.index; i++ {
		assert.Nil(t, n.Apply(i, 1, data), "entry %d was applied again", i)
	}
	require.NoError(t, n.haltedBy(), "the replay changed or halted the node")
	require.Equal(t, at, n.View().Applied(), "the replay changed or halted the node")
	n.applyRaw(data)
	r := n.Apply(n.index, 1, data)
	assert.Nil(t, r)
	assert.Error(t, n.haltedBy())
	assert.Nil(t, n.Apply(n.index+1, 1, data), "a halted node goes on applying")
	_, err := n.Snapshot(t0)
	assert.Error(t, err, "a halted node gives a snapshot: its log would be cut behind entries that it did not apply")
}

func TestAPanicHaltsTheNodeAndNamesTheEntry(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.cfg.Observe = func(*state.View) { panic("a bug") }
	data := entry(n.header(), mustEncode(t, &command.SetIssuer{Issuer: "https://new"}, key("k"), [8]byte{}, false))
	assert.Nil(t, n.Apply(n.index+1, 1, data))
	var failed *EntryError
	require.ErrorAs(t, n.haltedBy(), &failed)
	assert.Equal(t, n.index+1, failed.Index)
	assert.ErrorContains(t, failed, "a bug")
}

// appendUnknownField appends an unknown field of number 99 to a message.
func appendUnknownField(m []byte) []byte {
	return protowire.AppendVarint(protowire.AppendTag(m, 99, protowire.VarintType), 1)
}

// TestUnknownEntriesHaltTheNode checks that an entry from a newer binary halts the node before any of its
// commands is applied. The error must name the missing level.
func TestUnknownEntriesHaltTheNode(t *testing.T) {
	t.Parallel()
	good := mustEncode(t, &command.SetIssuer{Issuer: "https://new"}, key("good"), [8]byte{}, true)
	change := func(at int, to byte) []byte {
		e := slices.Clone(good)
		e[at] = to
		return e
	}
	payload := func(c command.Command, raw []byte) []byte {
		e := mustEncode(t, c, key("bad"), [8]byte{}, false)[:32]
		e[28], e[29], e[30], e[31] = 0, 0, 0, byte(len(raw))
		return append(e, raw...)
	}

	nested := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), appendUnknownField(nil))
	deeper := protowire.AppendBytes(protowire.AppendTag(nil, 13, protowire.BytesType), appendUnknownField(nil)) // a secret of a client
	for name, bad := range map[string][]byte{
		"unknown kind":                     change(1, 200),
		"kind zero":                        change(1, 0),
		"unknown version":                  change(2, 2),
		"version zero":                     change(2, 0),
		"unknown flag":                     change(3, 3),
		"unknown field":                    payload(&command.SetIssuer{}, appendUnknownField(nil)),
		"unknown field of a record within": payload(&command.PutClient{}, nested),
		"unknown field of an item of a record": payload(&command.PutClient{},
			protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), deeper)),
		"feature level above this binary's": mustEncode(t, &command.SetFeatureLevel{Level: command.Level + 1}, key("level"), [8]byte{}, false),
		"payload that is no message":        payload(&command.SetIssuer{}, []byte{0xff}),
		"text that is not UTF-8":            payload(&command.SetIssuer{}, []byte{10, 1, 0xff}),
		"cut short":                         good[:len(good)-1],
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newBootedNode(t)
			before, sum := n.View(), n.dump()

			assert.Nil(t, n.Apply(n.index+1, 1, entry(n.header(), good, bad, good)))
			require.Error(t, n.haltedBy(), "the node goes on")
			if !strings.Contains(n.haltedBy().Error(), "level") && !errors.Is(n.haltedBy(), command.ErrEntry) {
				t.Errorf("the operator is not told what to do: %v", n.haltedBy())
			}
			assert.Same(t, before, n.View(), "part of the entry was applied")
			assert.Equal(t, sum, n.dump(), "part of the entry was applied")
		})
	}
}

func TestStateOfANewerBinaryIsNotOpened(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	b := state.NewBatch(n.View())
	b.SetLevel(command.Level + 1)
	_, err := b.Commit(n.index+1, 1)
	require.NoError(t, err)
	b.Close()
	require.NoError(t, n.Close())
	assert.ErrorContains(t, n.open(), "start a newer one", "opened a state above its level")
}

// TestAFirstEntryThatChangesNothing tests a store whose only entry changed nothing.
func TestAFirstEntryThatChangesNothing(t *testing.T) {
	t.Parallel()
	n := newEmptyNode(t)
	n.applyRaw(entry(command.Header{}, mustEncode(t, &command.TermStart{}, key("k"), [8]byte{}, false)))
	require.NoError(t, n.Close())
	err := n.open()
	require.NoError(t, err, "open")
	assert.EqualValues(t, 1, n.View().Index(), "open")
}

// TestTheObserverSeesEachPositionInOrder checks that the observer sees each position once and in order, after its
// view is published.
func TestTheObserverSeesEachPositionInOrder(t *testing.T) {
	t.Parallel()
	n := newBootedNode(t)
	n.must(&command.Revoke{Tenant: "default", TargetKind: "subject", Target: "alice", ExpiresAt: seconds(60)})
	var got []string
	for _, v := range n.seen {
		got = append(got, fmt.Sprint(v.Index(), " ", v.Head()))
	}
	assert.Empty(t, cmp.Diff([]string{"1 0", "2 0", "3 1"}, got, cmpopts.EquateEmpty()))
	assert.Same(t, n.View(), n.seen[2], "the observer was shown another view")
}

func TestOpenCleansUpAnInterruptedRestore(t *testing.T) {
	t.Parallel()
	n := newDiskNode(t)
	n.must(bootstrap())
	require.NoError(t, n.Close())
	require.NoError(t, os.MkdirAll(filepath.Join(n.dir, storeName(2), "half"), 0o700))
	require.NoError(t, n.open())
	_, err := os.Stat(filepath.Join(n.dir, storeName(2)))
	assert.True(t, os.IsNotExist(err), "what an interrupted restore left is still there: %v", err)
	require.NoError(t, n.Close())
	at := filepath.Join(n.dir, currentFile)
	for name, change := range map[string]func() error{
		"damaged": func() error { return os.WriteFile(at, []byte("../elsewhere\n"), 0o600) },
		"missing": func() error { return os.Remove(at) },
	} {
		require.NoError(t, change())
		_, err := Open(Config{Dir: n.dir, Halt: func(error) {}, Logger: slog.New(slog.DiscardHandler)})
		assert.ErrorContains(t, err, currentFile, "%s CURRENT", name)
		_, err = os.Stat(filepath.Join(n.dir, storeName(1)))
		assert.NoError(t, err, "%s CURRENT", name)
	}
}
