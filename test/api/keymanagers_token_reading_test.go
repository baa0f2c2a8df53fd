package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

func TestAnUnreadableAnswerIsARefusalWithItsReason(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	for name, tt := range map[string]struct {
		answer object
		want   core.Reason
	}{
		"usual":     {object{"client_id": "shop", "scope": "read"}, ""},
		"endless":   {object{"client_id": "shop", "scope": "read", "exp": 9223372036854775}, core.LifetimeExceeded},
		"date":      {object{"client_id": "shop", "scope": "read", "exp": "soon"}, core.Malformed},
		"no-client": {object{"client_id": nil, "sub": "erin", "scope": "read"}, core.Malformed},
		"refresh":   {object{"client_id": "shop", "scope": "read", "token_use": "refresh_token"}, core.WrongType},
	} {
		f.expect(tt.want, f.opaque(name, tt.answer), name)
	}
	for _, token := range []string{"world_no-client", f.jwt(object{"azp": nil, "aud": "shop"})} {
		_, err := f.g.Validate(t.Context(), core.Request{Token: token})
		assert.ErrorContains(t, err, "client_claims")
	}
}

func TestATokensAgeFollowsFromItsExpiry(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, object{"fixed_token_lifetime": "1h"})
	tokens := func(name string, left int64) []string {
		exp := time.Now().Unix() + left
		return []string{f.jwt(object{"iat": nil, "exp": exp}), f.opaque(name, object{"client_id": "shop", "scope": "read", "exp": exp})}
	}
	old := tokens("old", 3500)
	revokeAndWait(&f.Client, object{"key_manager": "world", "client_id": "shop"})
	for i := range old {
		f.expect(core.Revoked, old[i], "a token from before the revocation")
		f.expect("", tokens("new", 3630)[i], "a later one")
		f.expect(core.LifetimeExceeded, tokens("long", 7200)[i], "one with more time left than the record allows")
	}
	f.expect(core.LifetimeExceeded, f.opaque("endless", object{"client_id": "shop", "scope": "read"}), "one without exp")
}

func TestTheRecordSuppliesTheAudienceAndTellsUsersApart(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	f.createOpenAPI(object{
		"name": "me", "subscription": "open", "audience": []string{"https://me.example"}, "key_managers": []string{"world"},
		"operations": []any{object{"path": "/*", "users_only": true}},
	})
	expect := func(want core.Reason, subject string) {
		t.Helper()
		for _, token := range []string{f.jwt(object{"sub": subject}), f.opaque(subject, object{"client_id": "shop", "sub": subject})} {
			f.awaitReason(want, core.Request{API: "me", Method: "GET", URL: "/", Token: token})
		}
	}
	expect(core.WrongAudience, "erin")
	f.patch("key-managers/world", 200, `{"default_audience":["https://me.example"]}`)
	expect(core.UsersOnly, "erin")
	f.patch("key-managers/world", 200, `{"user_marks":["sub"]}`)
	expect("", "erin")
	expect(core.UsersOnly, "shop")
}

func TestARecordShowsHowItsTokensAreRead(t *testing.T) {
	t.Parallel()
	f := newForeignFixture(t, nil)
	const path = "/admin/v1/key-managers/world"
	assert.Equal(t, []any{"client_id", "azp"}, f.expectJSON(200, "GET", path, nil)["client_claims"])
	assert.Equal(t, []any{"sub"}, f.expectJSON(200, "PATCH", path, `{"user_marks":["sub"]}`)["user_marks"])
	assert.Equal(t, []any{"auth_time", "amr", "sid"}, f.expectJSON(200, "PATCH", path, `{"user_marks":[]}`)["user_marks"])
	assert.Equal(t, "user_marks", f.Expect(400, "PATCH", path, `{"user_marks":["aut="]}`).Field("field"))
}
