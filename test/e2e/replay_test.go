package e2e

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// refreshFamily holds the tokens of a refresh family, newest last.
type refreshFamily struct {
	access string
	tokens []string
}

func (v *loginClient) newRefreshFamily(t *testing.T, rotations int) refreshFamily {
	t.Helper()
	a := v.redeem(t, v.nextNode(), v.signIn(t))
	l := refreshFamily{a.Access, []string{a.Refresh}}
	for range rotations {
		l.rotate(t, v)
	}
	return l
}

func (l *refreshFamily) newest() string { return l.tokens[len(l.tokens)-1] }

func (l *refreshFamily) rotate(t *testing.T, v *loginClient) {
	t.Helper()
	a := v.refresh(t, v.nextNode(), l.newest())
	require.Equal(t, http.StatusOK, a.status, "the newest token gives %+v", a)
	require.NotEmpty(t, a.Refresh)
	require.NotEqual(t, l.newest(), a.Refresh)
	l.tokens = append(l.tokens, a.Refresh)
}

// assertReuseRevokes checks that presenting a rotated token fails and revokes the whole family.
func (l *refreshFamily) assertReuseRevokes(t *testing.T, v *loginClient, old string) {
	t.Helper()
	for _, token := range []string{old, l.newest()} {
		a := v.refresh(t, v.nextNode(), token)
		assert.Equal(t, http.StatusBadRequest, a.status, "%+v", a)
		assert.Equal(t, "invalid_grant", a.Error)
	}
	assert.False(t, must(v.nextNode().IsActive(v.w.stepContext(), v.client, l.access))(t), "an access token of the family lives on")
}

// TestOldRefreshTokensStayOld checks that a rotated token is rejected and revokes its family. It tests
// this after a leader change, a crash of all nodes, and restoring a backup in which the token was current.
func TestOldRefreshTokensStayOld(t *testing.T) {
	t.Parallel()

	w, nodes := startCluster(t)
	v := newLoginClient(t, w, nodes)
	v.switchClient(t, "strict", 0)

	t.Run("after a change of leader", func(t *testing.T) {
		defer w.useSubtest(t)()
		oldest, before, goesOn := v.newRefreshFamily(t, 2), v.newRefreshFamily(t, 2), v.newRefreshFamily(t, 1)

		leader := w.awaitLeader(nodes...)
		leader.kill()
		rest := without(nodes, leader)
		v.nodes.Store(&rest)
		w.awaitLeader(rest...)

		oldest.assertReuseRevokes(t, v, oldest.tokens[0])
		before.assertReuseRevokes(t, v, before.tokens[1])
		goesOn.rotate(t, v)

		leader.run()
		v.nodes.Store(&nodes)
		w.awaitVoters(nodes[0], len(nodes))
	})

	t.Run("after a restart of all nodes", func(t *testing.T) {
		defer w.useSubtest(t)()
		oldest, before, goesOn := v.newRefreshFamily(t, 2), v.newRefreshFamily(t, 2), v.newRefreshFamily(t, 1)

		for _, n := range nodes {
			n.kill()
		}
		for _, n := range nodes {
			n.launch()
		}
		for _, n := range nodes {
			n.awaitReady()
		}
		w.awaitVoters(nodes[0], len(nodes))

		oldest.assertReuseRevokes(t, v, oldest.tokens[0])
		before.assertReuseRevokes(t, v, before.tokens[1])
		goesOn.rotate(t, v)
	})

	t.Run("after a restore", func(t *testing.T) {
		defer w.useSubtest(t)()
		replaced, kept := v.newRefreshFamily(t, 0), v.newRefreshFamily(t, 1)
		file := filepath.Join(w.dir, "tok26.snap")
		got := w.cli(nodes[1], "", "operator", "snapshot", "save", file)
		require.Zero(t, got.code, "save: %s", got.err)

		replaced.rotate(t, v)
		code := v.signIn(t)
		a := v.redeem(t, v.nextNode(), code)
		require.Equal(t, http.StatusOK, a.status, "%+v", a)

		got = w.cli(nodes[2], "", "operator", "snapshot", "restore", file, "--yes")
		require.Zero(t, got.code, "restore: %s", got.err)
		w.equalChecksums(nodes...)

		for what, token := range map[string]string{
			"replaced since": replaced.tokens[0], "made since": replaced.newest(), "of before": kept.newest(),
		} {
			for _, n := range nodes {
				assert.Equal(t, "invalid_grant", v.refresh(t, n, token).Error, "a token %s", what)
			}
		}
		assert.Equal(t, "invalid_grant", v.redeem(t, v.nextNode(), code).Error, "a code that was used after the backup")

		again := v.newRefreshFamily(t, 1) // logs in again, because the old session is gone too
		again.assertReuseRevokes(t, v, again.tokens[0])
	})
}
