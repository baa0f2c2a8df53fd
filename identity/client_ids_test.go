package identity_test

import (
	"errors"
	"testing"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// TestNobodyGetsTheIDOfAClient checks that the first login of a directory user whose ID matches a client's
// fails with a helpful error. No user may lose a username as a result.
func TestNobodyGetsTheIDOfAClient(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	p := &identity.ExternalUser{Tenant: tenant, Store: "corp-1", ID: "guid-7", Username: "CORP/ann"}
	put := func(c command.Command) {
		t.Helper()
		if r, err := w.Propose(t.Context(), c); err != nil || r.Err() != nil {
			t.Fatal(err, r.Err())
		}
	}
	put(&command.PutClient{Client: &state.Client{Tenant: tenant, Id: identity.PersonID(p)}})
	_, err := w.users.ProvisionUser(t.Context(), w.view(), p)
	if refusal := new(oauth.Error); !errors.As(err, &refusal) || refusal.Status() != 409 {
		t.Fatalf("the first login: %v", err)
	}
	put(&command.DeleteClient{Tenant: tenant, Id: identity.PersonID(p)})
	if u, err := w.users.ProvisionUser(t.Context(), w.view(), p); err != nil || u.GetId() != identity.PersonID(p) {
		t.Errorf("once the client is gone: %v, %v", u, err)
	}
}
