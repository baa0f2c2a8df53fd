package space

import (
	"io"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// TestLevelFollowsTheWatermarks checks the levels with the default settings, on large and small file systems.
func TestLevelFollowsTheWatermarks(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	defaults := Reserve{Ballast: 256 * mib, Low: 512 * mib, Full: 128 * mib}
	for _, test := range []struct {
		name         string
		size, free   uint64 // before the ballast exists
		before, want Level
	}{
		{"a laptop that is 99.9 % full", 1000 * gib, gib, Enough, Enough},
		{"a CI machine that is 95 % full", 20 * gib, gib, Enough, Enough},
		{"a small volume that is 70 % full", 100 * mib, 30 * mib, Enough, Enough},
		{"a small volume that is 80 % full", 100 * mib, 20 * mib, Enough, Low},
		{"at the first watermark", 20 * gib, 768 * mib, Enough, Enough},
		{"below the first watermark", 20 * gib, 767 * mib, Enough, Low},
		{"just above it again", 20 * gib, 800 * mib, Low, Low},
		{"well above it again", 20 * gib, 832 * mib, Low, Enough},
		{"below the second watermark", 20 * gib, 383 * mib, Low, Full},
		{"just above that again", 20 * gib, 390 * mib, Full, Full},
		{"well above that again", 20 * gib, 400 * mib, Full, Low},
		{"nothing is free", 20 * gib, 0, Enough, Full},
	} {
		r := defaults.fitTo(test.size)
		assert.Equal(t, test.want, r.levelFor(int64(test.free)-int64(r.Ballast), test.before), test.name)
	}
}

// TestEssentialCommandsPassTheFirstWatermark checks which commands pass the first watermark. Every deletion must pass.
func TestEssentialCommandsPassTheFirstWatermark(t *testing.T) {
	deletions := 0
	for kind := range command.Kind(1000) {
		c, err := command.New(kind, command.Version)
		if err == nil && strings.HasPrefix(reflect.TypeOf(c).Elem().Name(), "Delete") {
			deletions++
			assert.Equal(t, Low, worstLevelFor(c), "%T needs the option (urgency) = ESSENTIAL", c)
		}
	}
	assert.GreaterOrEqual(t, deletions, 15)
	for c, want := range map[command.Command]Level{
		&command.IssueOpaque{}:      Enough,
		&command.PutSession{}:       Enough,
		&command.RotateRefresh{}:    Enough,
		&command.PutClient{}:        Enough,
		&command.PutUser{}:          Enough,
		&command.Consume{}:          Enough,
		&command.UseClient{}:        Low,
		&command.Expire{}:           Low,
		&command.Revoke{}:           Low,
		&command.RemoveNode{}:       Low,
		&command.RotateSigningKey{}: Low,
		&command.ReplaceKeys{}:      Low,
		&command.RecordAttempt{}:    Full,

		&command.AppendAudit{}:                                    Full,
		&command.PutUser{EndLogins: true}:                         Low,
		&command.Consume{ValueKind: "assertion"}:                  Low,
		&command.PutClient{Client: &state.Client{Disabled: true}}: Low,
		&command.PutUser{User: &state.User{Disabled: true}}:       Low,
	} {
		audited, err := command.WithAudit("default", nil, c)
		require.NoError(t, err)
		assert.Equal(t, want, worstLevelFor(c), "%T %v", c, c)
		assert.Equal(t, want, worstLevelFor(audited), "%T %v", c, c)
	}
}

func TestAFillingDiskAdmitsFewerWrites(t *testing.T) {
	free := uint64(500)
	g := &Guard{
		Dir: t.TempDir(), Reserve: Reserve{Low: 1000, Full: 100}, Logger: slog.New(slog.DiscardHandler),
		Disk: func(string) (uint64, uint64, error) { return 1 << 30, free, nil },
	}
	g.UpdateOwnLevel(false)
	assert.ErrorIs(t, g.AdmitWrite(nil, &command.IssueOpaque{}), ErrNoSpace)
	assert.NoError(t, g.AdmitWrite(nil, &command.Revoke{}))

	free = 50 // the next large write notices this by itself
	_, err := g.Writer(io.Discard).Write(make([]byte, 40))
	assert.ErrorIs(t, err, ErrNoRoom)
	assert.ErrorIs(t, g.AdmitWrite(nil, &command.Revoke{}), ErrNoSpace)
}

func TestOneFullVoterCountsOnlyWhileAnotherIsDown(t *testing.T) {
	var g Guard
	voters := []string{"n1", "n2", "n3"}
	g.NoteVoter("n2", Full)
	g.NoteVoter("n3", Enough)
	g.updateQuorumLevel("n1", voters)
	assert.Equal(t, Enough, g.QuorumLevel())

	g.ForgetVoter("n3")
	g.updateQuorumLevel("n1", voters)
	assert.Equal(t, Full, g.QuorumLevel())
}
