package repeats

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// nodes are the members that answer. n1 leads.
type nodes map[string]*Memory

func newNodes() nodes {
	n := nodes{}
	ask := func(ctx context.Context, node, _ string, body []byte) ([]byte, error) {
		if n[node] == nil {
			return nil, errors.New("the node is down")
		}
		return n[node].HandleQuery(ctx, "", body)
	}
	ids := []string{"n1", "n2", "n3"}
	for _, id := range ids {
		n[id] = New(Config{Node: id, Nodes: func() []string { return ids }, Leader: func() string { return "n1" }, Now: time.Now, Ask: ask})
	}
	return n
}

// send returns the first answer to a request, or its turn. The request may take half a minute.
func send(t *testing.T, at *Memory, stamp, secret, request string) (string, *Turn) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	first, turn, err := at.Begin(ctx, stamp, secret, []byte(stamp+request))
	assert.NoError(t, err)
	return string(first), turn
}

func TestOnlyTheSameRequestOfTheSameSenderIsARepeat(t *testing.T) {
	n := newNodes()
	stamp := n["n2"].NewStamp()
	_, turn := send(t, n["n3"], stamp, "cookie", "password")
	turn.End([]byte("the session"))

	for _, id := range slices.Sorted(maps.Keys(n)) {
		first, _ := send(t, n[id], stamp, "cookie", "password")
		assert.Equal(t, "the session", first, id)
	}
	others := [][3]string{{stamp, "another", "password"}, {stamp, "cookie", "another"}, {n["n2"].NewStamp(), "cookie", "password"}}
	for _, other := range others {
		_, turn := send(t, n["n1"], other[0], other[1], other[2])
		assert.NotNil(t, turn, other)
	}
	assert.NotContains(t, string(n["n2"].held.order.Front().Value.(*entry).answer), "the session")
}

func TestARepeatWaitsForTheFirstRequest(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(*Turn)
		want string // "": the repeat gets the turn
	}{
		"it answers":    {func(turn *Turn) { turn.End([]byte("done")) }, "done"},
		"it fails":      {func(turn *Turn) { turn.End(nil) }, ""},
		"its node dies": {func(*Turn) {}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.RunInProcess(t, func(t *testing.T) {
				n := newNodes()
				stamp := n["n2"].NewStamp()
				_, turn := send(t, n["n1"], stamp, "cookie", "form")
				time.Sleep(5 * time.Second)
				got := make(chan string, 1)
				go func() {
					first, _ := send(t, n["n3"], stamp, "cookie", "form")
					got <- first
				}()

				time.Sleep(10 * time.Second)
				require.Empty(t, got)
				tt.end(turn)
				assert.Equal(t, tt.want, <-got)
			})
		})
	}
}

func TestTheLeaderStandsInForAHolderThatIsDown(t *testing.T) {
	n := newNodes()
	stamp := n["n2"].NewStamp()
	delete(n, "n2")
	_, turn := send(t, n["n3"], stamp, "cookie", "form")
	turn.End([]byte("done"))
	first, _ := send(t, n["n1"], stamp, "cookie", "form")
	assert.Equal(t, "done", first)

	delete(n, "n1")
	_, turn = send(t, n["n3"], stamp, "cookie", "form")
	require.NotNil(t, turn, "without any holder, a request goes on")
	turn.End([]byte("again"))
}

func TestAnAnswerLastsFiveMinutes(t *testing.T) {
	faketime.RunInProcess(t, func(t *testing.T) {
		m := newNodes()["n1"]
		stamp := m.NewStamp()
		_, turn := send(t, m, stamp, "cookie", "form")
		turn.End([]byte("done"))

		time.Sleep(5*time.Minute - time.Second)
		first, _ := send(t, m, stamp, "cookie", "form")
		assert.Equal(t, "done", first)
		time.Sleep(time.Second)
		_, turn = send(t, m, stamp, "cookie", "form")
		assert.NotNil(t, turn)
	})
}

func TestAFullShelfKeepsTheNewestAnswers(t *testing.T) {
	s := newShelf(time.Now, 3*(entrySize+100))
	for i := range 10 {
		s.put(fmt.Sprint(i), make([]byte, 100))
	}
	assert.Equal(t, []string{"7", "8", "9"}, slices.Sorted(maps.Keys(s.entries)))
}

func FuzzAnyStampGetsATurn(f *testing.F) {
	for _, seed := range []string{"", "0", newNodes()["n2"].NewStamp(), "00000000AAAAAAAAAAAAAAAA", "\xff\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, stamp string) {
		_, turn := send(t, newNodes()["n3"], stamp, "cookie", "form")
		assert.NotNil(t, turn)
	})
}
