package fsm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

func TestRestoreAccountsForEveryExternalClient(t *testing.T) {
	t.Parallel()
	const failed, remains, differs, returns = "", `"new" at the key manager "okta" remains`, "keeps its present settings", "gets a key back"
	for name, c := range map[string]struct {
		older, warning                 string // older is the key's client in the backup; afterwards it is "new"
		isDeleted, isRevoked, isQueued bool
	}{
		"created":              {older: failed, warning: remains, isRevoked: true},
		"replaced":             {older: "lost", warning: remains, isRevoked: true},
		"updated":              {older: "new", warning: differs},
		"created and deleted":  {older: failed, isDeleted: true, isRevoked: true, isQueued: true},
		"replaced and deleted": {older: "lost", isDeleted: true, isRevoked: true, isQueued: true},
		"updated and deleted":  {older: "new", isDeleted: true, isRevoked: true, isQueued: true},
		"deleted there":        {older: "new", warning: returns, isDeleted: true, isRevoked: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newFilledNode(t)
			m := n.View().KeyManager("default", "okta")
			older := applicationKey("k3", "okta", m.GetId())
			older.KeyType, older.ConsumerKey = "SANDBOX", c.older
			newer := cloneOf(older)
			newer.ConsumerKey = "new"
			newer.Sealed = "renewed"
			newer.Scopes = []string{"write"}
			if c.older == failed {
				older.State = state.KeyFailed
				older.Step = state.KeyStepRegister
			}
			generation := n.must(&command.PutApplicationKey{Key: older}).Generation
			backup := n.snapshot()
			n.must(&command.PutApplicationKey{Key: newer, Expect: generation})
			if c.isDeleted {
				n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k3"})
			}
			if c.isDeleted && !c.isQueued {
				n.must(&command.DeletePendingChange{Tenant: "default", Application: "a1", KeyId: "k3"})
			}

			report := n.restoreWith(t, backup, func(p *RestorePlan) { p.Clock = n.now })
			for _, warning := range []string{remains, differs, returns} {
				assert.Equal(t, warning == c.warning, strings.Contains(strings.Join(report, "\n"), warning), report)
			}
			isRevoked := n.View().Revocation("default", outside.InTenant("default", m.GetId()).Issuer, "client", "new", 0).Seq != 0
			assert.Equal(t, c.isRevoked, isRevoked, "revoked")
			assert.Equal(t, c.isQueued, n.View().PendingChange("default", "a1", "k3") != nil, "queued")
			k, err := teststate.Required(n.View().ApplicationKey("default", "a1", "k3"))
			if c.older == failed || c.isQueued {
				require.ErrorIs(t, err, storage.ErrNotFound)
				assertListed(t, report, "key of application k3 "+map[bool]string{false: "removed", true: "deleted"}[c.isDeleted])
				return
			}
			require.NoError(t, err)
			assert.Empty(t, k.GetScopes())
			assert.Equal(t, c.warning == differs, k.GetSealed() == "renewed")
		})
	}
}

func TestRestoreNamesTheClientThatItCanNoLongerDelete(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	backup := n.snapshot()
	n.must(&command.PutKeyManager{KeyManager: keyManager("newer")})
	m := n.View().KeyManager("default", "newer")
	n.must(&command.PutApplicationKey{Key: applicationKey("k3", "newer", m.GetId())})
	n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k3"})

	assert.Contains(t, strings.Join(n.restoreWith(t, backup, nil), "\n"), `"k3" at the key manager "newer" remains`)
}

func TestRestoreDoesNotRepeatADroppedChange(t *testing.T) {
	t.Parallel()
	for _, isDropped := range []bool{false, true} {
		n := newFilledNode(t)
		n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k2"})
		backup := n.snapshot()
		if isDropped {
			n.must(&command.DeletePendingChange{Tenant: "default", Application: "a1", KeyId: "k2"})
		}

		n.restoreWith(t, backup, nil)
		assert.Equal(t, !isDropped, n.View().PendingChange("default", "a1", "k2") != nil)
	}
}

func TestRestoreKeepsTheNewerLinkThatStopsAnExternalClient(t *testing.T) {
	t.Parallel()
	for isDisabled, outcomes := range map[bool][2]string{true: {"kept", "kept"}, false: {"removed", "removed!"}} {
		n := newFilledNode(t)
		backup := n.snapshot()
		app := &state.Application{Tenant: "default", Id: "newer", Name: "newer", Owner: "u1"}
		n.must(&command.PutApplication{Application: app})
		k := applicationKey("k3", "okta", n.View().KeyManager("default", "okta").GetId())
		k.Application = "newer"
		k.KeyType = "SANDBOX"
		k.Mapped = true
		n.must(&command.PutApplicationKey{Key: k})
		app.Disabled = isDisabled
		n.must(&command.PutApplication{Application: app, Expect: recordOnly(n.View().Application("default", "newer")).GetGeneration()})

		assertListed(t, n.restoreWith(t, backup, nil), "application newer "+outcomes[0], "key of application k3 "+outcomes[1])
	}
}
