package cluster

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestWatermarks checks the levels with the default settings, on large and small file systems.
func TestWatermarks(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	defaults := Reserve{Ballast: 256 * mib, Low: 512 * mib, Full: 128 * mib}
	for _, test := range []struct {
		name         string
		size, free   uint64 // before the ballast exists
		before, want spaceLevel
	}{
		{"a laptop that is 99.9 % full", 1000 * gib, gib, spaceEnough, spaceEnough},
		{"a CI machine that is 95 % full", 20 * gib, gib, spaceEnough, spaceEnough},
		{"a small volume that is 70 % full", 100 * mib, 30 * mib, spaceEnough, spaceEnough},
		{"a small volume that is 80 % full", 100 * mib, 20 * mib, spaceEnough, spaceLow},
		{"at the first watermark", 20 * gib, 768 * mib, spaceEnough, spaceEnough},
		{"below the first watermark", 20 * gib, 767 * mib, spaceEnough, spaceLow},
		{"just above it again", 20 * gib, 800 * mib, spaceLow, spaceLow},
		{"well above it again", 20 * gib, 832 * mib, spaceLow, spaceEnough},
		{"below the second watermark", 20 * gib, 383 * mib, spaceLow, spaceFull},
		{"just above that again", 20 * gib, 390 * mib, spaceFull, spaceFull},
		{"well above that again", 20 * gib, 400 * mib, spaceFull, spaceLow},
		{"nothing is free", 20 * gib, 0, spaceEnough, spaceFull},
	} {
		r := defaults.fitTo(test.size)
		assert.Equal(t, test.want, r.levelFor(int64(test.free)-int64(r.Ballast), test.before), test.name)
	}
}

// TestEssentialCommands checks which commands pass the first watermark. Every deletion must pass.
func TestEssentialCommands(t *testing.T) {
	deletions := 0
	for kind := range command.Kind(1000) {
		c, err := command.New(kind, command.Version)
		if err == nil && strings.HasPrefix(reflect.TypeOf(c).Elem().Name(), "Delete") {
			deletions++
			assert.Equal(t, spaceLow, worstLevelFor(c), "add %T to isEssential", c)
		}
	}
	assert.GreaterOrEqual(t, deletions, 15)
	for c, want := range map[command.Command]spaceLevel{
		&command.IssueOpaque{}:      spaceEnough,
		&command.PutSession{}:       spaceEnough,
		&command.RotateRefresh{}:    spaceEnough,
		&command.PutClient{}:        spaceEnough,
		&command.PutUser{}:          spaceEnough,
		&command.Consume{}:          spaceEnough,
		&command.UseClient{}:        spaceLow,
		&command.Expire{}:           spaceLow,
		&command.Revoke{}:           spaceLow,
		&command.RemoveNode{}:       spaceLow,
		&command.RotateSigningKey{}: spaceLow,
		&command.ReplaceKeys{}:      spaceLow,
		&command.RecordAttempt{}:    spaceFull,

		&command.AppendAudit{}:                                    spaceFull,
		&command.PutUser{EndLogins: true}:                         spaceLow,
		&command.Consume{ValueKind: "assertion"}:                  spaceLow,
		&command.PutClient{Client: &state.Client{Disabled: true}}: spaceLow,
		&command.PutUser{User: &state.User{Disabled: true}}:       spaceLow,
	} {
		audited, err := command.WithAudit("default", nil, c)
		require.NoError(t, err)
		assert.Equal(t, want, worstLevelFor(c), "%T %v", c, c)
		assert.Equal(t, want, worstLevelFor(audited), "%T %v", c, c)
	}
}
