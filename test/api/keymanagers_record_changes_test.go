package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestANewRecordGetsNoRevocationsOfAnother(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"jwts_without_iss": true})
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "1001"})
	other := testpeer.NewIssuer(t, "other", "none")
	f.create("key-managers", other.KeyManager(object{"kind": "reference", "value": "other_"}))
	f.awaitReason("", core.Request{Token: other.Token("k1", nil)})

	for _, iat := range []any{time.Now().Unix() - 60, nil} {
		claims := object{"sub": "1001", "iat": iat}
		f.expect(core.Revoked, f.jwt(claims), "the revoked user")
		f.expect("", other.Token("k1", claims), "a user of her name at another server")
	}
}

func TestRevocationsAndBlocksHoldWhenARecordGetsAnotherIssuer(t *testing.T) {
	t.Parallel()
	const moved = "https://moved.example"
	f := newForeignFixture(t, nil)
	f.createOpenAPI(object{"name": "open", "subscription": "open", "audience": []string{"urn:open"}})
	f.create("subscriptions", object{"api": "open", "key_manager": "world", "client_id": "shop", "state": "blocked"})
	ann, bob := f.jwt(object{"iss": moved, "sub": "ann"}), f.jwt(object{"iss": moved, "sub": "bob"})
	revokeAndWait(&f.Client, object{"key_manager": "world", "subject": "ann"})
	f.patch("key-managers/world", 200, `{"issuer":"`+moved+`","connection":{"client_secret":"s3cret"}}`)

	f.expect(core.Revoked, ann, "the revoked user")
	f.expect("", bob, "another user")
	call := func(client string) core.Reason {
		return f.reason(core.Request{API: "open", Token: f.jwt(object{"iss": moved, "azp": client, "aud": "urn:open"})})
	}
	assert.NotEmpty(t, call("shop"))
	assert.Empty(t, call("till"))
}

func TestChangingAClaimThatNamesClientOrUserRefusesEarlierTokens(t *testing.T) {
	t.Parallel()
	for change, want := range map[string]core.Reason{
		`{"client_claims":["cid","azp"]}`: core.Revoked, `{"subject_claim":"employee"}`: core.Revoked,
		`{"subject_claim":"sub","scope_claims":["scp"],"max_token_lifetime":7200,"description":"x"}`: "",
	} {
		f := newForeignFixture(t, object{"global": true})
		f.addTenant("acme")
		earlier := f.jwt(object{"azp": "shop", "cid": "shop"})
		f.expectIn("acme", "", earlier, "before")
		f.patch("key-managers/world", 200, change)
		for _, tenant := range []string{"default", "acme"} {
			f.expectIn(tenant, want, earlier, change)
			f.expectIn(tenant, "", f.jwt(object{"cid": "shop", "azp": "shop", "iat": time.Now().Unix() + 30}), "a later token")
		}
	}
}

// The claims are those that league/oauth2-server writes for Laravel Passport, read from its source.
func TestOneKeyManagerTakesTheJWTsWithoutIss(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"client_claims": []string{"aud", "azp"}})
	passport := func(subject string) string {
		return f.jwt(object{"iss": nil, "azp": nil, "client_id": nil, "aud": "shop", "sub": subject, "scopes": []string{"read"}})
	}
	user, other := passport("1"), passport("2")
	f.expect(core.UnknownIssuer, user, "before")
	f.patch("key-managers/world", 200, `{"jwts_without_iss":true,"issuer":null,"connection":{"client_secret":"s3cret"}}`)
	f.expect("", user, "a user's token")
	f.expect(core.UnknownIssuer, f.jwt(object{"iss": "https://stranger.example"}), "an unknown issuer")
	revokeAndWait(&f.Client, object{"key_manager": "world", "token": user})
	f.expect(core.Revoked, user, "after its revocation")
	f.expect("", other, "another token")

	second := testpeer.NewIssuer(t, "other", "none").KeyManager(object{"kind": "reference", "value": "other_"})
	second["jwts_without_iss"] = true
	assert.Contains(t, f.Expect(409, "POST", "/admin/v1/key-managers", second).Body, "the key manager world takes those JWTs")
}

func TestAGlobalKeyManagerStaysGlobalAndKeepsItsName(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	assert.Contains(t, f.Expect(400, "PATCH", "/admin/v1/key-managers/world", `{"global":false}`).Body, "fixed at creation")
	acme := f.addTenant("acme")
	own := testpeer.NewIssuer(t, "world", "none").KeyManager(object{"kind": "reference", "value": "own_"})
	assert.Contains(t, acme.Expect(409, "POST", "/admin/v1/key-managers", own).Body, "the global key manager world has this name")

	own["name"] = "own"
	acme.Expect(201, "POST", "/admin/v1/key-managers", own)
	later := testpeer.NewIssuer(t, "own", "none").KeyManager(object{"kind": "reference", "value": "later_"})
	later["global"] = true
	assert.Contains(t, f.Expect(409, "POST", "/admin/v1/key-managers", later).Body, "a key manager of the tenant acme has this name")
}

func TestOwnersRevocationOfACreatedClientReachesAllTenants(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"global": true})
	owner := f.addTenant("own")
	f.addTenant("acme")
	f.addKey(owner, "own", "shop", false)
	token := f.jwt(object{"azp": "shop"})
	f.expectIn("acme", "", token, "before")
	got := revokeAndWait(owner, object{"key_manager": "world", "client_id": "shop"})
	assert.Contains(t, got["ended"], map[string]any{"key_manager": "world", "kind": "client", "target": "shop", "all_tenants": true})
	f.expectIn("acme", core.Revoked, token, "in another tenant")
}

func TestAKeyThatGetsAnotherClientEndsTheFirst(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	application, token := f.addKey(&f.Client, "default", "shop", false), f.jwt(object{"azp": "shop"})
	f.expect("", token, "before")
	key, err := f.node.LocalView().ApplicationKey("default", application, "k")
	require.NoError(t, err)
	require.NotNil(t, key)
	key.ConsumerKey = "next"
	f.commit(&command.PutApplicationKey{Key: key, Expect: key.GetGeneration()})
	f.expect(core.Revoked, token, "the first client")
	f.expect(core.Revoked, f.jwt(object{"azp": "shop", "iat": time.Now().Unix() + 30}), "if it still exists")
	f.expect("", f.jwt(object{"azp": "next"}), "the new one")
}

func TestADeletionWaitsForTheClientThatReplacesALostOne(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	application := f.addKey(&f.Client, "default", "shop", false)
	key, err := f.node.LocalView().ApplicationKey("default", application, "k")
	require.NoError(t, err)
	require.NotNil(t, key)
	key.State = state.KeyPending
	key.Step = "register"
	key.Until = time.Now().Add(time.Hour).UnixMilli()
	f.commit(&command.PutApplicationKey{Key: key, Expect: key.GetGeneration()})
	f.commit(&command.DeleteApplication{Tenant: "default", Id: application})
	deletion := f.node.LocalView().PendingChange("default", application, "k")
	assert.Equal(t, key.GetUntil(), deletion.GetNextAt())
}

func TestTokenFromDuringASuspensionStaysRefused(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	path := apps + "/" + f.addKey(&f.Client, "default", "shop", false)
	f.Expect(200, "PATCH", path, `{"enabled":false}`)
	suspendedAt := time.Now().Unix()
	testwait.Until(t, "the next second", func() bool { return time.Now().Unix() > suspendedAt })
	f.Expect(200, "PATCH", path, `{"enabled":true}`)
	f.expect("", f.jwt(object{"azp": "shop", "iat": time.Now().Unix() + 5}), "a later token")
	f.expect(core.Revoked, f.jwt(object{"azp": "shop", "iat": suspendedAt + 1}), "a token from the suspension")
}
