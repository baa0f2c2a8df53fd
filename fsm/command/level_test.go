package command

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
)

// releasedKinds lists the command kinds of each released feature level. Never change a list. Add the list of
// a level when you raise Level above it.
var releasedKinds = map[uint64][]Kind{
	1: {
		1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 30, 31, 32, 33, 34, 35, 36, 37, 38,
		40, 41, 42, 43, 44, 45, 46, 47, 50, 51, 52, 53, 54, 55, 56, 57, 58, 60, 61, 65, 66, 67, 68, 70, 71, 72, 73, 74,
		76, 77, 78, 79, 80, 81, 82, 83, 84, 85, 86, 90, 91, 92, 95, 100, 101, 102, 103, 110, 111, 112, 113,
	},
	2: {141, 142, 146, 147, 148, 149, 154, 155, 162, 163},
	3: {180, 181},
	4: {210},
}

// TestEveryKindHasItsLevel fails if a new command kind gets a level whose nodes do not know it.
func TestEveryKindHasItsLevel(t *testing.T) {
	t.Parallel()
	for level := uint64(1); level < Level; level++ {
		require.NotEmpty(t, releasedKinds[level], "list the kinds of level %d in releasedKinds, and the first kind of level %d in firstKinds", level, level+1)
		assert.Greater(t, firstKinds[level+1], firstKinds[level])
	}
	for k := range Kind(1 << 12) {
		want := uint64(Level)
		for level, kinds := range releasedKinds {
			if slices.Contains(kinds, k) {
				want = level
			}
		}
		if got := KindLevel(k); newPayload(k) != nil && got != want {
			t.Errorf("kind %d has level %d, want %d: give a new kind a number from %d", k, got, want, firstKinds[Level])
		}
	}
	got := LevelOf(&Audited{Of: uint32(KindResetClock)})
	assert.EqualValues(t, 2, got, "an audited command has level %d, not the level of its content", got)
}

// TestFieldsHaveALevel checks that a new field raises the level of its command, wherever the field is. The
// test declares the fields from number 6 on as new, so it must not run in parallel.
func TestFieldsHaveALevel(t *testing.T) {
	require.EqualValues(t, Level, FieldLevel(firstFields[Level]))
	require.Less(t, FieldLevel(firstFields[Level]-1), uint64(Level))
	require.Greater(t, firstFields[Level], firstFields[Level-1])
	defer func(first protoreflect.FieldNumber) { firstFields[Level] = first }(firstFields[Level])
	firstFields[Level] = 6
	tenant := &PutTenant{Tenant: &state.Tenant{Id: "acme", Settings: &state.TenantSettings{}}}
	audited, err := WithAudit("acme", []byte(`{"actor":"ops"}`), tenant)
	require.NoError(t, err)
	for name, c := range map[string]struct {
		Command
		want uint64
	}{
		"old fields":             {&PutTenant{Tenant: &state.Tenant{Id: "acme"}}, 1},
		"an empty new message":   {tenant, Level},
		"in an audited command":  {audited, Level},
		"old fields in a list":   {&Bootstrap{Keys: []*state.ClusterKey{{Name: "ca"}}}, 1},
		"in a list's later item": {&Bootstrap{Keys: []*state.ClusterKey{{Name: "ca"}, {CreatedAt: 1}}}, Level},
	} {
		assert.Equal(t, c.want, LevelOf(c.Command), name)
	}
}
