package model

import (
	"context"
	"flag"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/faketime"
)

// maxSteps ends a history, because each step tries all earlier credentials.
const maxSteps = 60

// TestEveryCompleteReceiptIsTrue is the search. RAPID_CHECKS sets the number of histories, and RAPID_SEED repeats them.
func TestEveryCompleteReceiptIsTrue(t *testing.T) {
	others := startPeers(t)
	faketime.Run(t, func(t *testing.T) {
		// The time for shrinking passes on the fake clock, where a long history takes a minute.
		for name, value := range map[string]string{"checks": "4", "steps": "600", "shrinktime": "4m", "nofailfile": "true"} {
			if os.Getenv("RAPID_"+strings.ToUpper(name)) == "" {
				require.NoError(t, flag.Set("rapid."+name, value))
			}
		}
		s := startStage(t, others)
		defer func() { t.Logf("%d histories, %d steps, %d tries of a credential", s.histories, s.steps, s.tries) }()
		rapid.Check(withoutDeadline{t}, s.search)
	})
}

// withoutDeadline keeps rapid from asking for the test's deadline, which a fake clock forbids.
type withoutDeadline struct{ *testing.T }

// stage is what all histories share: a node on a simulated network, and its clock. Each history has its own tenants.
type stage struct {
	t          *testing.T
	network    faketime.Network
	ahead      atomic.Int64 // the sum of the clock's jumps, in seconds
	peers      *peers
	operator   *apitest.Client
	operations map[string]operation

	histories, steps, tries, failures int
}

func startStage(t *testing.T, others *peers) *stage {
	s := &stage{t: t, peers: others, operations: readOperations(t)}
	flags := map[string]string{"dev": "true", "limits-developer-writes": "1000000"} // a long search is no ordinary developer
	node := apitest.StartWith(t, flags, func(c *server.Config) {
		c.GossipAddr = ""
		c.GatewayGossipAddr = ""
		c.OpsAddr = ""
		c.Now = s.clock
		c.Fetch = s.fetch
		c.Stderr = io.Discard // every jump of the clock is an error
		c.Hooks = server.Hooks{
			Listen: s.network.Listen, Probe: func(context.Context) { runtime.Gosched() },
			ConfigureNode: func(c *cluster.Config) {
				c.Listen = s.network.Listen
				c.Dial = s.network.Dial
				c.Disk = nil
				c.UnsafeNoSync = true
			},
		}
	})
	transport := &http.Transport{DialContext: s.dial, MaxIdleConnsPerHost: 8, DisableCompression: true}
	t.Cleanup(transport.CloseIdleConnections)
	s.operator = node.Admin(t).Via(&http.Client{Transport: transport})
	return s
}

func (s *stage) clock() time.Time {
	now := time.Now()
	return time.Unix(now.Unix()+s.ahead.Load(), int64(now.Nanosecond()))
}

func (s *stage) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	return s.network.Dial(ctx, addr)
}

// fetch downloads a key set for the node, which may be that of one of its own tenants.
func (s *stage) fetch(ctx context.Context, url string, _ int64) ([]byte, error) {
	if path, ok := strings.CutPrefix(url, s.operator.BaseURL); ok {
		got, err := s.operator.Do(s.operator.As("").NewRequest("GET", path, nil).WithContext(ctx))
		return []byte(got.Body), err
	}
	answer := httptest.NewRecorder()
	s.peers.Config.Handler.ServeHTTP(answer, httptest.NewRequest("GET", url, nil))
	return answer.Body.Bytes(), nil
}

// rolls draws the seed of all choices in one step, so that rapid can drop a step and leave the others as they are.
// It is made of bits, because rapid prefers small numbers.
var rolls = rapid.Custom(func(t *rapid.T) (seed uint64) {
	for range 24 {
		if seed *= 2; rapid.Bool().Draw(t, "bit") {
			seed++
		}
	}
	return seed
})

// search runs one history.
func (s *stage) search(t *rapid.T) {
	s.histories++
	w := newWorld(s, t)
	defer w.close()
	w.dice = rand.New(rand.NewPCG(rolls.Draw(t, "world"), 0))
	w.build()
	// Faults hide in the meeting of a few actions, so most histories keep to one topic.
	topics := [][]action{peopleActions(), applicationActions(), managerActions(), subscriptionActions()}
	topic := pick(w, append(topics, slices.Concat(topics...)))
	var deck []action
	for _, a := range slices.Concat(topic, topic, topic, topic, commonActions(), binActions(), scopeActions(), slices.Concat(topics...)) {
		deck = append(deck, slices.Repeat([]action{a}, a.weight)...)
	}
	t.Repeat(map[string]func(*rapid.T){"step": func(t *rapid.T) {
		w.dice = rand.New(rand.NewPCG(rolls.Draw(t, "step"), 0))
		for w.steps < maxSteps && !w.play(pick(w, deck)) {
			continue
		}
	}})
}

// An action is one thing that somebody does. It calls tell before it changes anything.
type action struct {
	weight int
	run    func(*world)
}

// nothingToPick is the panic of an action for which the world has no object.
type nothingToPick struct{}

func pick[T any](w *world, all []T) T {
	if len(all) == 0 {
		panic(nothingToPick{})
	}
	return all[w.dice.IntN(len(all))]
}

func oneOf[T any](w *world, all ...T) T { return pick(w, all) }

func (w *world) oneIn(n int) bool { return w.dice.IntN(n) == 0 }

// play runs an action and checks its outcome. It reports whether the action was possible.
func (w *world) play(a action) (played bool) {
	func() {
		defer func() {
			if r := recover(); r != nil && r != (nothingToPick{}) {
				panic(r)
			}
		}()
		w.in = oneOf(w, w.tenants[0], w.tenants[0], w.tenants[0], w.tenants[1])
		a.run(w)
		played = true
	}()
	if played {
		w.check()
	}
	return played
}
