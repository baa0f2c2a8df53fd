package fsm

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// modelToken is the model's record of an issued JWT.
type modelToken struct {
	head    uint64
	iat     int64
	expires int64
	targets map[string]string // kind to target
}

// modelRevocation is a revocation that was acknowledged.
type modelRevocation struct {
	seq          uint64
	kind, target string
	before       int64
}

func (r *modelRevocation) matches(m *modelToken) bool { return m.targets[r.kind] == r.target }

// covers reimplements the revocation rule of docs/guides/apis/gateway.md. A key revocation covers every head.
func covers(kind string, seq, head uint64, before, iat int64) bool {
	coversTime := before == 0 || iat <= before
	return (head < seq || kind == "key") && coversTime
}

// modelGateway holds the events that a gateway has received and its position in the log.
type modelGateway struct {
	since  uint64
	events []*state.Event
}

func (g *modelGateway) poll(rt *rapid.T, v *state.View) {
	if g.since < v.Counters().Floor { // load the snapshot on top of the existing events
		g.since = 0
	}
	_, head, err := v.EachChange(g.since, func(e *state.Event) bool { g.events = append(g.events, e); return true })
	require.NoError(rt, err)
	require.Equal(rt, v.Head(), head)
	g.since = head
}

func (g *modelGateway) isRevoked(m *modelToken) bool {
	return slices.ContainsFunc(g.events, func(e *state.Event) bool {
		return m.targets[e.GetKind()] == e.GetTarget() && covers(e.GetKind(), e.GetSeq(), m.head, e.GetIssuedBefore(), m.iat)
	})
}

// revocationModel is a node with a record of all its issued tokens and revocations.
type revocationModel struct {
	*rapid.T
	n           *testNode
	views       []*state.View // recent views, on which lagging nodes still issue tokens
	tokens      []*modelToken
	revocations []modelRevocation
	gateways    []*modelGateway
	made        int
	last        uint64 // seq
}

// TestNoRevocationIsForgottenWhileATokenLives compares the FSM with a simple model. The random histories
// include clients, lifetimes, keys, tokens from lagging nodes, revocations, expiry and snapshot restores.
// After each step, the state and all gateways must reject every revoked, unexpired token (I2). They must
// accept tokens that were never revoked, and sequence numbers must only increase (I5).
func TestNoRevocationIsForgottenWhileATokenLives(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		w := &revocationModel{T: rt, n: newMemoryNode(rt, t), gateways: []*modelGateway{{}, {}, {}}}
		w.n.applyRaw(bootstrapEntry(t))
		for _, id := range []string{"a", "b"} {
			w.n.must(&command.PutClient{Client: client(id)})
		}
		w.n.must(&command.PutSigningKey{Key: signingKey("k0", "ES256")})
		for range rapid.IntRange(1, 40).Draw(rt, "steps") {
			w.step()
			w.views = append(w.views, w.n.View())
			w.views = w.views[max(0, len(w.views)-3):]
			w.check()
		}
	})
}

func (w *revocationModel) pick(label string, from ...string) string {
	return rapid.SampledFrom(from).Draw(w.T, label)
}

func (w *revocationModel) step() {
	n, id := w.n, w.pick("client", "a", "b")
	c := n.View().Client("default", id)
	switch p := rapid.IntRange(0, 19).Draw(w.T, "step"); {
	case p < 5:
		w.mint(id)
	case p < 9:
		w.revoke()
	case p < 11:
		next := client(id)
		next.AccessTokenLifetime = rapid.SampledFrom([]int64{0, 60, 4000, 20_000}).Draw(w.T, "life")
		next.Disabled = rapid.IntRange(0, 3).Draw(w.T, "disable") == 0
		if r := n.must(&command.PutClient{Client: next, Expect: c.GetGeneration()}); r.Seq != 0 {
			w.recordRevocation(r.Seq, "client", id, 0)
		}
	case p == 11 && c != nil:
		w.recordRevocation(n.must(&command.DeleteClient{Tenant: "default", Id: id}).Seq, "client", id, 0)
	case p == 12:
		tenant := n.View().Tenant("default")
		n.must(&command.PutTenant{
			Expect: tenant.GetGeneration(), Tenant: &state.Tenant{
				Id: "default", Settings: &state.TenantSettings{AccessTokenLifetime: rapid.Int64Range(0, 9000).Draw(w.T, "tenant life")},
			},
		})
	case p == 13:
		w.rotate()
	case p < 16:
		passed := rapid.SampledFrom([]int64{500, 61_000, 4_000_000, 21_000_000}).Draw(w.T, "time passes")
		if n.now += passed; passed > 5000 {
			w.views = nil // no node mints on a view that old
		}
		n.must(&command.Expire{UpTo: math.MaxInt64, Limit: rapid.Uint32Range(1, 6).Draw(w.T, "rows")})
	case p == 16:
		n.must(&command.Expire{UpTo: math.MaxInt64, Limit: 1000})
	case p == 17:
		n.mustRestore(bytes.NewReader(n.snapshot()))
		w.views = nil // of the store that was closed
	default:
		rapid.SampledFrom(w.gateways).Draw(w.T, "follower").poll(w.T, n.View())
	}
}

// mint issues a token on a possibly stale view, with an independent clock.
func (w *revocationModel) mint(id string) {
	v := w.n.View()
	if len(w.views) > 0 {
		v = rapid.SampledFrom(w.views).Draw(w.T, "view")
	}

	c := v.Client("default", id)
	if c == nil || c.GetDisabled() {
		return
	}

	tenant := v.Tenant("default")
	life := c.GetAccessTokenLifetime()
	if life == 0 {
		life = tenant.GetSettings().GetAccessTokenLifetime()
	}
	if life == 0 {
		life = state.DefaultLifetime
	}

	m := &modelToken{head: v.Head(), iat: w.n.now/1000 + rapid.Int64Range(-2, 2).Draw(w.T, "clock"), targets: map[string]string{
		"token": fmt.Sprint("j", len(w.tokens)), "client": id, "subject": w.pick("subject", "u", "v"),
	}}
	for _, k := range v.SigningKeys("default") {
		if k.GetStatus() == statusActive {
			m.targets["key"] = k.GetId()
		}
	}
	m.expires = m.iat + life
	w.tokens = append(w.tokens, m)
}

// revoke revokes an existing target for the duration that package tokens would use.
func (w *revocationModel) revoke() {
	kind := w.pick("kind", "token", "client", "subject")
	var target string
	var lasts int64
	switch kind {
	case "token":
		if len(w.tokens) == 0 {
			return
		}
		m := rapid.SampledFrom(w.tokens).Draw(w.T, "token")
		target, lasts = m.targets["token"], m.expires-w.n.now/1000
	case "client":
		target = w.pick("client to revoke", "a", "b")
		lasts = w.n.View().LongestTenantLifetime("default")
		if c := w.n.View().Client("default", target); c != nil {
			tenant := w.n.View().Tenant("default")
			lasts = state.LongestLifetime(tenant, c)
		}
	default:
		target, lasts = w.pick("subject to revoke", "u", "v"), w.n.View().LongestTenantLifetime("default")
	}

	c := revocation(kind, target, 0, w.n.now/1000+lasts+state.RevocationGrace)
	if rapid.Bool().Draw(w.T, "with a moment") {
		c.IssuedBefore = w.n.now/1000 + rapid.Int64Range(-100, 10).Draw(w.T, "moment")
	}

	if r := w.n.applyOne(c); r.Reject == command.Accepted {
		w.recordRevocation(r.Seq, kind, target, min(c.IssuedBefore, w.n.View().Clock()/1000))
	} else if r.Reject != command.AlreadyExpired {
		w.Fatalf("revoke: %v", r.Reject)
	}
}

// rotate adds and activates a signing key, sometimes as an emergency rotation.
func (w *revocationModel) rotate() {
	w.made++
	id, leaked := fmt.Sprint("k", w.made), rapid.Bool().Draw(w.T, "emergency")
	w.n.must(&command.PutSigningKey{Key: signingKey(id, "ES256")})
	var old string
	for _, k := range w.n.View().SigningKeys("default") {
		if k.GetStatus() == statusActive {
			old = k.GetId()
		}
	}
	r := w.n.must(&command.RotateSigningKey{
		Tenant: "default", Alg: "ES256", To: id, RevokeOld: leaked, LongestLifetime: w.n.View().LongestTenantLifetime("default"),
	})
	if leaked {
		w.recordRevocation(r.Seq-1, "key", old, 0)
	}
	w.last = max(w.last, r.Seq)
}

// recordRevocation adds a revocation to the model. Revoking the same token again keeps its sequence number.
func (w *revocationModel) recordRevocation(seq uint64, kind, target string, before int64) {
	known := slices.ContainsFunc(w.revocations, func(r modelRevocation) bool {
		return r.seq == seq && r.kind == "token" && r.target == target
	})
	if seq <= w.last && !known {
		w.Fatalf("seq %d after %d", seq, w.last)
	}
	w.last = max(w.last, seq)
	w.revocations = append(w.revocations, modelRevocation{seq, kind, target, before})
}

func (w *revocationModel) check() {
	v := w.n.View()
	for i, m := range w.tokens {
		if m.expires+state.RevocationGrace/2 <= v.Clock()/1000 {
			continue // rejected everywhere as expired
		}

		revokedBy, mayBeRevoked := uint64(0), false
		for _, r := range w.revocations {
			if r.matches(m) && covers(r.kind, r.seq, m.head, 0, m.iat) {
				mayBeRevoked = true // a later revocation with an earlier cutoff may have widened it
				if covers(r.kind, r.seq, m.head, r.before, m.iat) {
					revokedBy = max(revokedBy, r.seq)
				}
			}
		}

		got := w.isRevoked(m)
		isMissed := revokedBy > 0 && !got
		if isMissed || got && !mayBeRevoked {
			w.Fatalf("token %d %+v: revoked by %d, may be %v, the state says %v\n%+v", i, m, revokedBy, mayBeRevoked, got, w.revocations)
		}

		for _, g := range w.gateways {
			got := g.isRevoked(m)
			isMissed := revokedBy > 0 && revokedBy <= g.since && !got
			if isMissed || got && !mayBeRevoked {
				w.Fatalf("token %d %+v: revoked by %d, may be %v, a gateway at %d says %v", i, m, revokedBy, mayBeRevoked, g.since, got)
			}
		}
	}

	if err := v.CheckMemory(); err != nil {
		w.Fatal(err)
	}
}

// isRevoked reports whether the state's revocation index covers m.
func (w *revocationModel) isRevoked(m *modelToken) bool {
	for kind, target := range m.targets {
		head := m.head
		if kind == "key" {
			head = 0
		}
		if _, ok := w.n.View().IsRevoked("default", "", kind, target, head, m.iat); ok {
			return true
		}
	}
	return false
}

var (
	generations = regexp.MustCompile(` ?(generation|\brun):\d+`)
	binPartKeys = regexp.MustCompile(`(?m)^(bin part .*) [0-9a-f]{32} =`)
)

// withoutIndexes returns the sorted rows of a dump without what depends on entry indexes. That includes the key of a part in the
// bin, which is a hash of the part with its generation.
func withoutIndexes(dump string) []string {
	rows := binPartKeys.ReplaceAllString(generations.ReplaceAllString(rowsOnly(dump), ""), "$1 =")
	return slices.Sorted(strings.Lines(rows))
}

// TestGroupingChangesNothing checks that commands give the same rows, sequence numbers and results in one
// entry as in many. Only generations and the runs of webhooks differ, because they are entry indexes.
func TestGroupingChangesNothing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		together, apart := newMemoryNode(rt, t), newMemoryNode(rt, t)
		together.applyRaw(bootstrapEntry(t))
		apart.applyRaw(bootstrapEntry(t))

		for e := range rapid.IntRange(1, 8).Draw(rt, "entries") {
			together.now += rapid.Int64Range(0, 90_000).Draw(rt, "time passes")
			var envelopes [][]byte
			for range rapid.IntRange(1, 8).Draw(rt, "commands") {
				c := commandGen{T: rt, anyGrouping: true}.command()
				if needsGeneration(c) {
					continue
				}
				envelopes = append(envelopes, mustEncode(t, c, key(fmt.Sprint(e, len(envelopes))), [8]byte{}, false))
			}
			if len(envelopes) == 0 {
				continue
			}

			var singleResults []command.Result
			for _, x := range envelopes {
				singleResults = append(singleResults, apart.applyRaw(entry(together.header(), x))...)
			}
			for i, r := range together.applyRaw(entry(together.header(), envelopes...)) {
				require.Equal(rt, singleResults[i].Reject, r.Reject, "command %d: %+v", i, r)
				require.Equal(rt, singleResults[i].Seq, r.Seq, "command %d: %+v", i, r)
				require.Equal(rt, singleResults[i].Head, r.Head, "command %d: %+v", i, r)
			}

			require.Equal(rt, withoutIndexes(apart.dump()), withoutIndexes(together.dump()), "together")
			require.Equal(rt, apart.View().Counters(), together.View().Counters())
		}
	})
}

// needsGeneration reports whether c cannot succeed without the index of an earlier entry.
func needsGeneration(c command.Command) bool {
	switch c.(type) {
	case *command.IssueOpaque, *command.Bootstrap, *command.Redeem, *command.RotateRefresh:
		return true
	}
	return false
}
