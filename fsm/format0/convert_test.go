package format0

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/storage"
)

// test/e2e/format0 has data that the old programs have recorded. These are the cases that a short recording cannot hold.

const now = 1_700_000_000 // seconds

// encode builds a message from pairs of a field number and a number, a text or a message.
func encode(pairs ...any) (raw []byte) {
	for i := 0; i < len(pairs); i += 2 {
		number := protowire.Number(pairs[i].(int))
		switch value := pairs[i+1].(type) {
		case int:
			raw = protowire.AppendVarint(protowire.AppendTag(raw, number, protowire.VarintType), uint64(value))
		case string:
			raw = protowire.AppendString(protowire.AppendTag(raw, number, protowire.BytesType), value)
		case []byte:
			raw = protowire.AppendBytes(protowire.AppendTag(raw, number, protowire.BytesType), value)
		}
	}
	return raw
}

func oldAPI(name string, more ...any) row {
	fields := append([]any{1, "t", 2, name, 9, 1, apiCreatedAt, 5}, more...)
	return row{storage.Key(tableAPIs, "t", name), encode(fields...)}
}

// newStore returns a store with a tenant, with what fill writes, and with these rows.
func newStore(t *testing.T, fill func(*state.Batch), rows ...row) *storage.DB {
	t.Helper()
	db, err := storage.Open("db", storage.Options{FS: vfs.NewMem()})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, db.Close()) })

	b := state.NewBatch(must(state.Load(db)))
	defer b.Close()
	b.SetClock(now * 1000)
	b.PutTenant(&state.Tenant{Id: "t"})
	b.PutClient(&state.Client{Tenant: "t", Id: "c", Scopes: []string{"secret"}})
	fill(b)
	must(b.Commit(1, 1))

	w := db.NewBatch()
	defer w.Close()
	for _, r := range rows {
		w.Set(r.key, r.value)
	}
	require.NoError(t, w.Commit())
	return db
}

func convert(t *testing.T, fill func(*state.Batch), rows ...row) (*state.View, []string) {
	t.Helper()
	db := newStore(t, fill, rows...)
	notes, err := Convert(db)
	require.NoError(t, err)
	require.NoError(t, CheckStore(db))
	return must(state.Load(db)), notes
}

func nothing(*state.Batch) {}

func TestEarlierUsageKeepsItsHoursDaysAndMonths(t *testing.T) {
	hour, day, month := int(plans.Hour.Start(now)), int(plans.Day.Start(now)), int(plans.Month.Start(now))
	lastMonth := int(plans.Month.Shift(now, -1))
	key := []string{"t", "a", "app/1", "PRODUCTION"}
	v, _ := convert(t, nothing, oldAPI("a"),
		row{storage.Key(tableCounts, key...), encode(countHour, encode(1, hour, 2, 1, 3, 2, 4, 3, 5, 4, 6, 1), countExpiresAt, now+99)},
		row{storage.Key(tableUsage, key...), encode(
			1, encode(1, hour-3600, 2, 10), 2, encode(1, day-86400, 2, 100), 2, encode(1, day, 2, 10),
			3, encode(1, lastMonth, 2, 1000), 3, encode(1, month, 2, 110), usageExpiresAt, now+99)})

	reader := must(v.OpenUsage())
	defer reader.Close()
	for by, want := range map[plans.Period][]int64{plans.Hour: {10, 1}, plans.Day: {100, 11}, plans.Month: {1000, 111}} {
		var accepted []int64
		require.NoError(t, reader.EachFinished("t", "a", "", by, func(_ plans.Key, all []state.Interval) {
			for _, in := range all {
				accepted = append(accepted, in.Figures.Accepted)
			}
		}))
		require.NoError(t, reader.EachRunning("t", "a", "", func(_ plans.Key, u *state.RunningUsage) {
			accepted = append(accepted, u.By(by).GetAccepted())
		}))
		assert.Equal(t, want, accepted, by)
	}

	recent := plans.Figures{Accepted: 11, Refused: 2, Throttled: 3, ModelTokens: 4, EstimatedTokens: 1}
	assert.Equal(t, recent, must(v.RecentUsage(&state.API{Tenant: "t", Name: "a"}, now)))
}

func TestApplicationsOfOneOwnerKeepWhatTheyHaveUsed(t *testing.T) {
	count := func(app string) row {
		fields := encode(1, 5, 2, "gold", 3, int(plans.Day.Start(now)), 6, 7, countExpiresAt, now+99)
		return row{storage.Key(tableCounts, "t", "a", "app/"+app, "PRODUCTION"), fields}
	}
	v, notes := convert(t, func(b *state.Batch) {
		b.PutApplication(nil, &state.Application{Tenant: "t", Id: "1", Name: "One", Owner: "u"})
		b.PutApplication(nil, &state.Application{Tenant: "t", Id: "2", Name: "Two", Owner: "u"})
	}, oldAPI("a", apiSubscription, "open"), count("1"), count("2"))

	assert.EqualValues(t, 14, must(v.CountOf(plans.Key{Tenant: "t", API: "a", Caller: "owner/u"})).GetMonthCalls())
	require.Len(t, notes, 1)
	assert.Contains(t, notes[0], "One (1), Two (2)")
}

func TestLiftingAConvertedBlockGivesNoMoreThanThereWas(t *testing.T) {
	for name, test := range map[string]struct {
		fields []any
		want   *state.Subscription
	}{
		"of a stranger": {nil, &state.Subscription{}},
		"of a request":  {[]any{18, "u"}, &state.Subscription{Requester: "u", Asked: &state.Terms{}}},
		"of a narrowed one": {
			[]any{subscriptionNarrowed, 1, subscriptionLimited, 1, subscriptionScopes, "read"},
			&state.Subscription{ByApprover: true, Granted: &state.Terms{Limited: true, Scopes: []string{"read"}}},
		},
		"of an application": {[]any{12, "app/1"}, &state.Subscription{PassedFrom: "app/1"}},
		"of an application, over the client's own": {
			[]any{12, "app/1", subscriptionOwnState, "active", subscriptionSandboxOnly, 1},
			&state.Subscription{PassedFrom: "app/1", ByApprover: true, Granted: &state.Terms{SandboxOnly: true}},
		},
	} {
		test.want.Blocked = true
		got := decodeSubscription(encode(append(test.fields, subscriptionState, "blocked")...), nil)
		assert.Empty(t, cmp.Diff(test.want, got, protocmp.Transform()), name)
	}
}

func TestAClientKeepsTheAssignedScopeThatItWasRegisteredFor(t *testing.T) {
	v, notes := convert(t, nothing, oldAPI("a", apiScopes, "read", apiScopes, "secret", 34, "secret"), row{
		storage.Key(tableSubscriptions, "t", "a", "0/c"), encode(1, "t", 2, "a", 3, "0/c", subscriptionState, "active", subscriptionCreatedAt, 5),
	})

	assert.Equal(t, []string{"secret"}, v.SubscriptionRule("t", "a", "0/c").ScopesAt(must(v.API("t", "a"))))
	assert.Len(t, notes, 1)
}

func TestOnlyAnAPIThatWouldOpenIsClosed(t *testing.T) {
	audience := []any{11, "x", apiNormalAudience, "x"}
	for name, test := range map[string]struct {
		a, b     []any
		isClosed bool
	}{
		"nothing in common":                  {[]any{5, "/a"}, []any{5, "/b"}, false},
		"the context of a retired API":       {[]any{5, "/a"}, []any{5, "/a", 8, 1}, false},
		"the same, at a proxy":               {[]any{5, "/a", 42, "http://a"}, []any{5, "/a", 8, 1, 42, "http://b"}, true},
		"beside another backend":             {[]any{5, "/a", 42, "http://s"}, []any{5, "/b", 42, "http://s/b"}, false},
		"within another backend":             {[]any{5, "/a", 42, "http://s"}, []any{5, "/b", 42, "http://s/"}, true},
		"an audience with the same callers":  {audience, audience, false},
		"an audience of another owner":       {append([]any{apiOwner, "u"}, audience...), audience, true},
		"not confirmed for a key manager":    {append([]any{apiChosenByDeveloper, 1}, audience...), nil, true},
		"confirmed for the only key manager": {append([]any{apiChosenByDeveloper, 1, 41, []byte{7}}, audience...), nil, false},
	} {
		addManager := func(b *state.Batch) { b.PutKeyManager(nil, &state.KeyManager{Tenant: "t", Name: "okta", Id: 7}) }
		v, notes := convert(t, addManager, oldAPI("a", test.a...), oldAPI("b", test.b...))

		assert.Equal(t, test.isClosed, must(v.API("t", "a")).GetDisabledByAdmin(), name)
		assert.Equal(t, test.isClosed, len(notes) == 1, "%s: %v", name, notes)
	}
}

func TestWhoHasSignedUpStillFindsTheAPIs(t *testing.T) {
	v, _ := convert(t, nothing, oldAPI("a"))
	assert.False(t, must(v.API("t", "a")).GetPartners())

	v, _ = convert(t, func(b *state.Batch) { b.PutUser(nil, &state.User{Tenant: "t", Id: "u", SignedUp: true}) }, oldAPI("a"))
	assert.True(t, must(v.API("t", "a")).GetPartners())
}

func TestAFieldThatFormat0LacksRefusesTheBackup(t *testing.T) {
	_, err := Convert(newStore(t, nothing, oldAPI("a", 19, 1)))
	assert.ErrorIs(t, err, command.ErrUnreleased)
}

func TestLookupsTellWhoseDeletionItIs(t *testing.T) {
	deletion := row{storage.Key(tableDeletions, "t", "api", "a"), encode(deletionAPI, encode(2, "a", apiNormalAudience, "x"))}
	lookup := row{key: storage.Key(tableLookups, "t", "gone api audience", "x", "a")}

	assert.NoError(t, CheckStore(newStore(t, nothing, deletion)), "x is its owner")
	assert.ErrorIs(t, CheckStore(newStore(t, nothing, deletion, lookup)), ErrFormat0)
}

func TestALongerRevocationTellsAnOlderBuild(t *testing.T) {
	for size, want := range map[int]error{24: nil, olderRevocationSize: command.ErrUnreleased} {
		var s Survey
		s.Add(storage.Key(tableRevocations, "t"), make([]byte, size))
		assert.ErrorIs(t, s.Err(), want, "%d bytes", size)
	}
}

func FuzzSurvey(f *testing.F) {
	f.Add(oldAPI("a").key, oldAPI("a").value)
	f.Add(storage.Key(tableDeletions, "t"), encode(deletionAPI, encode(apiNormalAudience, "x")))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		var s Survey
		s.Add(append(key, 0), value)
		if len(value) == 0 {
			assert.NotErrorIs(t, s.Err(), ErrFormat0)
		}
		_ = CheckEntry(value) // it must not panic
	})
}
