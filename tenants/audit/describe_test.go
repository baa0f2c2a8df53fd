package audit

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

// TestARowNamesWhomItIsSharedWith checks that an audit row names the tenants an application is shared with. A
// row holds only differences, so omitting the tenant would hide a move between tenants.
func TestARowNamesWhomItIsSharedWith(t *testing.T) {
	t.Parallel()
	sharedWith := func(tenant string) map[string]any {
		a := &state.Application{Tenant: "default", Shares: []*state.ApplicationShare{{Tenant: tenant, State: state.ShareOffered}}}
		return redactedFields(a.ProtoReflect())
	}
	want := map[string]any{"shares": []any{map[string]any{"tenant": "acme", "state": state.ShareOffered}}}
	acme := sharedWith("acme")
	assert.Equal(t, want, acme, "shared with acme")
	assert.NotEqual(t, sharedWith("beta"), acme, "shared with acme")
}

func TestARowHidesWhatTheSchemaCallsSecret(t *testing.T) {
	t.Parallel()
	endpoints := &state.KeyManagerEndpoints{DisplayToken: "https://idp.example/token"}
	assert.Equal(t, map[string]any{"display_token": "https://idp.example/token"}, redactedFields(endpoints.ProtoReflect()))

	client := &state.Client{SoftwareStatement: "a.b.c", RegistrationToken: []byte("hash")}
	want := map[string]any{"software_statement": fingerprint([]byte("a.b.c")), "registration_token": "set"}
	assert.Equal(t, want, redactedFields(client.ProtoReflect()))
}

// TestAProviderIsFoundByItsName sends an update as the admin API does: with a new ID, which the state machine ignores.
func TestAProviderIsFoundByItsName(t *testing.T) {
	t.Parallel()
	v := teststate.New(t, func(b *state.Batch) {
		b.PutIdentityProvider(&state.IdentityProvider{Tenant: "acme", Name: "corp", Id: "first", Scope: "openid"})
	})
	next := &state.IdentityProvider{Tenant: "acme", Name: "corp", Id: "second", Scope: "openid email"}

	assert.Equal(t, row{
		Tenant: "acme", Action: "update", Kind: "identity provider", Target: "corp",
		Before: map[string]any{"scope": "openid"}, After: map[string]any{"scope": "openid email"},
	}, describeCommand(v, &command.PutIdentityProvider{Provider: next}))
}

func TestARowNamesTheCredentialThatAUserDeletes(t *testing.T) {
	t.Parallel()
	v := teststate.New(t, func(b *state.Batch) {
		b.PutCredential(&state.Credential{Tenant: "acme", User: "u1", Id: "c1", Name: "phone"})
	})
	login := &command.Login{Tenant: "acme", User: "u1", Session: "s1"}

	got := describeCommand(v, &command.DeleteCredential{Tenant: "acme", User: "u1", Id: "c1", Login: login})
	assert.Equal(t, "c1", got.Target)
	assert.Equal(t, "phone", got.Before["name"])
}

func TestARowHasTheTitleOfItsTarget(t *testing.T) {
	t.Parallel()
	v := teststate.New(t, func(b *state.Batch) {
		b.PutAPI(nil, &state.API{Tenant: "acme", Name: "late", Title: "Late trains"})
	})

	for _, c := range []command.Command{
		&command.PutAPI{Api: &state.API{Tenant: "acme", Name: "other", Title: "Late trains"}},
		&command.DeleteAPI{Tenant: "acme", Name: "late"},
		&command.PutSubscription{Subscription: &state.Subscription{Tenant: "acme", Api: "late", Holder: "h"}},
		&command.DeleteSubscription{Tenant: "acme", Api: "late", Holder: "h"},
		&command.PutIdentityProvider{Provider: &state.IdentityProvider{Tenant: "acme", Name: "corp", DisplayName: "Late trains"}},
	} {
		assert.Equal(t, "Late trains", describeCommand(v, c).TargetName, "%T", c)
	}
}
