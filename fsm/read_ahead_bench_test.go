package fsm

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/storage"
)

var benchUsers = flag.Int("users", 200_000, "the users in BenchmarkFollower")

// BenchmarkFollower applies the entries of random users' refreshes and logins, and then of a sweep, as a node that has not served them.
// serial-ns is the time in Apply, which bounds a cluster's writes. all-ns adds the wait for reading ahead. Both are per request or row.
func BenchmarkFollower(b *testing.B) {
	const perEntry = 16
	c := fillPopulation(b, b.TempDir())
	random := rand.New(rand.NewPCG(1, 2))
	order, next := random.Perm(len(c.users)), 0

	requests := func(steps ...func(user int) command.Command) func(*testing.B) {
		return func(b *testing.B) {
			var times applyTimes
			for b.Loop() {
				c.now += 2
				for _, step := range steps {
					cmds := make([]command.Command, perEntry)
					for i := range cmds {
						cmds[i] = step(order[(next+i)%len(order)])
					}
					times.apply(b, c.testNode, cmds...)
				}
				next += perEntry
			}
			times.report(b, b.N*perEntry)
		}
	}
	c.now += 1_000_000 // so that a refresh counts as a use of its session
	b.Run("refresh", requests(c.rotate, c.confirm))
	b.Run("login", requests(c.startSession, c.redeemCode))

	b.Run("sweep", func(b *testing.B) {
		var times applyTimes
		c.now += 120_000
		for c.must(&command.Expire{UpTo: t0 + 120_000, Limit: expireLimit}).Generation > 0 { // the codes
		}
		c.now += 86_400_000
		rows := 0
		for b.Loop() {
			rows += int(times.apply(b, c.testNode, &command.Expire{UpTo: c.now, Limit: 64})[0].Generation)
		}
		times.report(b, rows)
	})
}

type applyTimes struct{ serial, all time.Duration }

func (a *applyTimes) apply(b *testing.B, n *testNode, cmds ...command.Command) []command.Result {
	data := n.entryFor(cmds...)
	stored := time.Now()
	n.readAheadAndWait(n.index+1, data)
	committed := time.Now()
	results := n.applyRaw(data)
	a.serial += time.Since(committed)
	a.all += time.Since(stored)

	for _, r := range results {
		require.Equal(b, command.Accepted, r.Reject)
	}
	return results
}

func (a *applyTimes) report(b *testing.B, count int) {
	b.ReportMetric(float64(a.serial.Nanoseconds())/float64(count), "serial-ns")
	b.ReportMetric(float64(a.all.Nanoseconds())/float64(count), "all-ns")
}

func fillPopulation(b *testing.B, dir string) *population {
	n := openNodeIn(b, dir, storage.Options{})
	n.must(bootstrap())
	n.must(&command.PutClient{Client: client("app")})
	c := newPopulation(n, *benchUsers)
	require.NoError(b, n.Flush())
	return c
}
