package gossip

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestNotifyAliveBoundsWhatIsRemembered(t *testing.T) {
	t.Parallel()
	s := newDelegate(nil)
	err := s.NotifyAlive(&memberlist.Node{Name: "a", Meta: make([]byte, member.MaxEncoded)})
	assert.NoError(t, err, "the longest record")
	err = s.NotifyAlive(&memberlist.Node{Name: "a", Meta: make([]byte, member.MaxEncoded+1)})
	assert.Error(t, err, "a longer record is let in")
	assert.Error(t, s.NotifyAlive(&memberlist.Node{Name: strings.Repeat("a", maxName+1)}), "a long name is let in")
	meta, err := member.Info{ID: "x", Kind: member.KindNode}.Encode()
	require.NoError(t, err)
	for i := range maxMembers {
		s.NotifyJoin(&memberlist.Node{Name: fmt.Sprint(i), Meta: meta})
	}
	assert.Error(t, s.NotifyAlive(&memberlist.Node{Name: "new"}), "more members than the bound are let in")
	assert.NoError(t, s.NotifyAlive(&memberlist.Node{Name: "7"}), "a member that is here")
}

// TestEachHeadIsReportedOnce checks that a head is reported once, even if several members announce it.
func TestEachHeadIsReportedOnce(t *testing.T) {
	t.Parallel()
	told := make(chan uint64, 16)
	p := &Pool{delegate: newDelegate(nil), done: make(chan struct{}), cfg: Config{
		Info:   func() member.Info { return member.Info{} },
		OnHead: func(_, head uint64) { told <- head },
	}}

	var wg sync.WaitGroup
	wg.Go(p.headLoop)
	defer wg.Wait()
	defer close(p.done)

	says := func(name string, head uint64) {
		meta, err := member.Info{ID: name, Kind: member.KindNode, Head: head}.Encode()
		require.NoError(t, err)
		p.delegate.NotifyUpdate(&memberlist.Node{Name: name, Meta: meta})
		testwait.Until(t, "the head to be taken up", func() bool {
			p.delegate.mu.Lock()
			defer p.delegate.mu.Unlock()
			return p.delegate.best == position{}
		})
	}

	says("n2", 9)
	says("n3", 9)
	says("n3", 10)
	for _, want := range []uint64{9, 10} {
		got := <-told
		assert.Equal(t, want, got)
	}
}

func TestAnUnreadableRecordIsNoMember(t *testing.T) {
	t.Parallel()
	s := newDelegate(nil)
	s.NotifyJoin(&memberlist.Node{Name: "later version", Meta: []byte{2, 1, 1}})
	assert.Empty(t, s.liveMembers())
	require.Len(t, s.notes, 1)
	assert.Empty(t, s.heard)
	for range 2 * cap(s.notes) { // with nobody reading: must not block
		s.NotifyConflict(&memberlist.Node{Name: "a"}, &memberlist.Node{Name: "a"})
	}
}

// TestRemovingAKeyDoesNotDisturbReaders checks that removing a key does not modify the slice that readers iterate over.
// memberlist's own removal shifts that slice, so readers can skip a key and drop a valid packet.
func TestRemovingAKeyDoesNotDisturbReaders(t *testing.T) {
	t.Parallel()
	named := func(b byte) []byte { return bytes.Repeat([]byte{b}, keyLength) }
	k, err := newKeys([][]byte{named(1), named(2), named(3), named(4), named(5)})
	require.NoError(t, err)
	p := &Pool{keys: k}
	for _, b := range []byte{3, 2, 5, 4, 9} {
		held := k.ring.GetKeys()
		before := bytes.Join(held, nil)
		assert.NoError(t, p.RemoveKey(named(b)), "remove key %d", b)
		assert.True(t, bytes.Equal(bytes.Join(held, nil), before), "removing key %d moved keys under a reader", b)
		assert.True(t, bytes.Equal(k.ring.GetPrimaryKey(), named(1)), "removing key %d changed the one in use", b)
		for _, key := range k.ring.GetKeys() {
			assert.False(t, bytes.Equal(key, named(b)), "key %d is still there", b)
		}
	}
	assert.Len(t, p.KeyIDs(), 1)
}

func TestMemberlistLogLinesGetALevel(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	b := newBridge(slog.New(slog.NewTextHandler(&out, nil)))
	for _, tt := range []struct{ line, want string }{
		{"[WARN] memberlist: odd\n", "level=WARN msg=odd"},
		{"[ERR] memberlist: failed\n", "level=WARN msg=failed"},
		{"[INFO] memberlist: fine\n", "level=INFO msg=fine"},
		{"no level\n", `level=INFO msg="no level"`},
	} {
		out.Reset()
		_, err := b.Write([]byte(tt.line))
		require.NoError(t, err, "%q", tt.line)
		assert.Contains(t, out.String(), tt.want, "%q", tt.line)
	}

	out.Reset()
	_, _ = b.Write([]byte("[DEBUG] memberlist: detail\n"))
	if out.Len() != 0 {
		t.Errorf("a debug line was written at level info: %q", out.String())
	}

	for range 1000 {
		_, _ = b.Write([]byte("[ERR] memberlist: flood\n"))
	}
	n := strings.Count(out.String(), "flood")
	assert.LessOrEqual(t, n, 100)
	assert.NotZero(t, n)
	assert.NotZero(t, b.dropped.Load(), "what was dropped is not counted")
	assert.True(t, b.logger.Enabled(context.Background(), slog.LevelWarn), "warnings are off: this test proves nothing")
}
