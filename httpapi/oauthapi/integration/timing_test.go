package integration

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/test/testutil/testnode"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestTimingRevealsNoClientOrSecret checks that rejections take equally long for an unknown client and for secrets
// that differ early or late. It needs several seconds on an idle machine, so it has a suite of its own.
// TestRefusalsCostTheSame in package clients always checks that the work is equal.
//
// The classes are sampled in random order, so drift affects all equally. They are compared by the probability
// that one's sample is slower than another's (Mann-Whitney), which is 0.5 for equal classes. The standard
// error is 0.004 with 10,000 samples each, and the limit is six standard errors. The fourth class repeats the
// third as a control.
func TestTimingRevealsNoClientOrSecret(t *testing.T) {
	testsuite.Join(t, "timing")
	const samples, limit = 10_000, 0.025
	n := serveRecordingRefusals(t)
	secret := n.createClient(t, orders)

	flip := func(at int) string {
		b := []byte(secret)
		b[at] = 'A' + (b[at]-'A'+1)%26
		return string(b)
	}
	last := len(secret) - 1
	classes := []struct {
		name, authorization string
		took                []time.Duration
	}{
		{name: "unknown client", authorization: basicAuth("ordert", secret)},
		{name: "wrong at the first byte", authorization: basicAuth("orders", flip(0))},
		{name: "wrong at the last byte", authorization: basicAuth("orders", flip(last))},
		{name: "wrong at the last byte, again", authorization: basicAuth("orders", flip(last))},
	}

	var order []int
	for i := range classes {
		order = append(order, slices.Repeat([]int{i}, samples+500)...)
	}
	rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })

	for k, i := range order {
		c := &classes[i]
		startTime := time.Now()
		got, err := testnode.Send(context.Background(), n.http, "POST", "http://sts.example"+oauthapi.TokenPath, tokenForm,
			"Content-Type", "application/x-www-form-urlencoded", "Authorization", c.authorization)
		took := time.Since(startTime)
		if err != nil || got.Status != 401 {
			t.Fatalf("%s: %d, %v", c.name, got.Status, err)
		}
		if k >= 2000 { // the first ones warm up
			c.took = append(c.took, took)
		}
	}

	for i := range classes {
		slices.Sort(classes[i].took)
		d := classes[i].took
		t.Logf("%-30s %d samples: median %v, 90%% below %v", classes[i].name, len(d), d[len(d)/2], d[len(d)*9/10])
	}

	for i := range classes {
		for j := range i {
			chance := probabilitySlower(classes[i].took, classes[j].took)
			t.Logf("%s is slower than %s with a chance of %.4f", classes[i].name, classes[j].name, chance)
			assert.InDelta(t, 0.5, chance, limit, "%s and %s can be told apart", classes[i].name, classes[j].name)
		}
	}
}

// serveRecordingRefusals starts a node that names, counts and logs each refusal before it answers, as a real one does.
func serveRecordingRefusals(t *testing.T) (n *node) {
	t.Helper()
	env := newTestEnv(t)
	log := refusals.NewLog(slog.New(slog.NewTextHandler(io.Discard, nil)))
	t.Cleanup(log.Flush)
	return serve(t, env, func(cfg *httpapi.Config) {
		cfg.NameClient = oauthapi.NewClientNamer(env.LocalView)
		cfg.Refused = func(record *refusals.Record, byOutsider bool) {
			n.svc.Traffic.AddRefusal(record, byOutsider)
			log.Add(record)
		}
	})
}

// probabilitySlower returns the probability that a sample of a exceeds a sample of b, counting ties as half.
// Both slices must be sorted.
func probabilitySlower(a, b []time.Duration) float64 {
	sum := 0.0
	for _, x := range a {
		below, _ := slices.BinarySearch(b, x)
		upTo, _ := slices.BinarySearchFunc(b, x, func(e, target time.Duration) int {
			if c := cmp.Compare(e, target); c != 0 {
				return c
			}
			return -1
		})
		sum += float64(below) + float64(upTo-below)/2
	}
	return sum / float64(len(a)) / float64(len(b))
}

func TestProbabilitySlowerComparesSamples(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		a, b []time.Duration
		want float64
	}{
		{[]time.Duration{1, 2}, []time.Duration{1, 2}, 0.5},
		{[]time.Duration{3, 4}, []time.Duration{1, 2}, 1},
		{[]time.Duration{1, 2}, []time.Duration{3, 4}, 0},
		{[]time.Duration{2, 2, 2}, []time.Duration{1, 2, 2, 3}, 0.5},
	} {
		assert.Equal(t, tt.want, probabilitySlower(tt.a, tt.b), "%v against %v", tt.a, tt.b)
	}
}
