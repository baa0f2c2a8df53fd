package identity_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/validation"
)

// Hashes of "wso2carbon" (see package seal).
const (
	oldDigest = "$sha256$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk"
	oldSlow   = "$pbkdf2-sha256$i=10000$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$whbJcHkQvyzOFsVuVIcpZWJ+u1xg+xw0TM56oakA8Pw"
)

func (w *testEnv) mustCreateWithHash(name, hash string) *state.User {
	w.t.Helper()
	u, err := w.users.Create(context.Background(), tenant, &identity.Profile{Username: name, PasswordHash: hash})
	require.NoError(w.t, err)
	return u
}

func (w *testEnv) mustGetUser(id string) *state.User {
	w.t.Helper()
	u, err := w.view().User(tenant, id)
	require.NoError(w.t, err)
	require.NotNil(w.t, u)
	return u
}

// TestOldHashIsRenewed checks that the first successful login replaces an imported hash and changes nothing
// else.
func TestOldHashIsRenewed(t *testing.T) {
	t.Parallel()
	for _, hash := range []string{oldDigest, oldSlow} {
		w := newTestEnv(t)
		made := w.mustCreateWithHash("bob", hash)
		w.assertLoginFails("bob", "wso2carbom", "")
		if now := w.mustGetUser(made.GetId()); now.GetPassword() != hash {
			t.Errorf("a wrong password has changed the hash to %q", now.GetPassword())
		}
		a, err := w.view().FailedAttempts(tenant, made.GetId(), "")
		require.NoError(t, err, "a wrong password against an old hash is not counted")
		require.NotNil(t, a)
		assert.EqualValues(t, 1, a.GetFailed(), "a wrong password against an old hash is not counted")
		got, err := w.check("bob", "wso2carbon", "")
		require.NoError(t, err)
		now := w.mustGetUser(made.GetId())
		assert.Regexp(t, `^\$argon2id\$`, now.GetPassword())
		assert.Equal(t, now.GetGeneration(), got.GetGeneration())
		assert.Equal(t, made.GetPasswordChangedAt(), now.GetPasswordChangedAt(), "it counts as a new password")
		assert.Equal(t, made.GetSessionsAfter(), now.GetSessionsAfter(), "it counts as a new password")
		w.assertLoginSucceeds("bob", "wso2carbon", "")
		w.assertLoginFails("bob", "wso2carbom", "")
		assert.Equal(t, now.GetPassword(), w.mustGetUser(made.GetId()).GetPassword(), "a second login has changed the hash again")
	}
}

// TestOldHashOfTwoLogins checks that a login still succeeds after a concurrent rehash, but not after a
// concurrent password change.
func TestOldHashOfTwoLogins(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.mustCreateWithHash("bob", oldDigest).GetId()
	w.during = func() { w.assertLoginSucceeds("bob", "wso2carbon", "") }
	w.assertLoginSucceeds("bob", "wso2carbon", "")

	const otherHash = "$pbkdf2-sha256$i=10000$cTh2SjBzVHpLcDJnTjV5WHcxYUJjQT09$AAAAcHkQvyzOFsVuVIcpZWJ+u1xg+xw0TM56oakA8Pw"
	for name, p := range map[string]identity.Profile{"a password": {Password: testPassword}, "a hash": {PasswordHash: otherHash}} {
		_, err := w.users.Update(t.Context(), w.view(), tenant, id, &identity.Profile{Username: "bob", PasswordHash: oldDigest}, 0)
		require.NoError(t, err)
		w.AdvanceClock(time.Second)
		w.during = func() {
			p.Username = "bob"
			_, err := w.users.Update(context.Background(), w.view(), tenant, id, &p, 0)
			assert.NoError(t, err)
		}
		t.Log(name)
		w.assertLoginFails("bob", "wso2carbon", "")
	}
}

func TestPasswordHashRules(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	for name, p := range map[string]identity.Profile{
		"MD5":                    {PasswordHash: "$md5$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"},
		"no PHC string":          {PasswordHash: "lhZ/pupNZrvEHtPGEBXpEhA3zyVGGJczqhQAnS9Lmpk="},
		"with a password":        {PasswordHash: oldDigest, Password: testPassword},
		"too costly an argon2id": {PasswordHash: "$argon2id$v=19$m=4194304,t=1,p=1$MDEyMzQ1Njc4OWFiY2RlZg$MDEyMzQ1Njc4OWFiY2RlZg"},
	} {
		p.Username = "eve"
		_, err := w.users.Create(t.Context(), tenant, &p)
		var field *validation.FieldError
		require.ErrorAs(t, err, &field, name)
		assert.Equal(t, "password_hash", field.Field, name)
	}
	// An imported argon2id hash is treated like a native one.
	u := w.mustCreateWithHash("ann", w.mustGetUser(w.mustCreateUser("bob").GetId()).GetPassword())
	w.assertLoginSucceeds("ann", testPassword, "")
	assert.Equal(t, u.GetGeneration(), w.mustGetUser(u.GetId()).GetGeneration(), "an argon2id hash was renewed")
}

// TestInvalidPasswordNeverMatchesImportedHash checks that an invalid password never matches an imported hash, even the hash of a very
// short password.
func TestInvalidPasswordNeverMatchesImportedHash(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustCreateWithHash("bob", "$sha256$MDEyMzQ1Njc4OWFiY2RlZg$3mqiANXQ0ZUuqs+B2GI4gCvIuBjhBJSfgxXhOK6gK6o")
	w.assertLoginSucceeds("bob", "-", "")
	w.assertLoginFails("bob", "\x07", "")
}

// TestWSO2NameAffixesAreStripped checks that WSO2's username prefixes and suffixes are stripped unless they are part of the
// name.
func TestWSO2NameAffixesAreStripped(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	w.mustCreateUser("ann")
	w.mustCreateUser("bob@carbon.super")
	for name, want := range map[string]string{
		"ann": "ann", "ann@carbon.super": "ann", "PRIMARY/ann@carbon.super": "ann", "ann@example.com": "ann@example.com", "": "",
		"bob@carbon.super": "bob@carbon.super", "Bob@carbon.super": "Bob@carbon.super", "bob@carbon.super@carbon.super": "bob@carbon.super",
		"PRIMARY/bob@carbon.super": "bob@carbon.super", "PRIMARY/bob@carbon.super@carbon.super": "bob@carbon.super",
	} {
		got, err := identity.TrimWSO2Name(w.view(), tenant, name)
		require.NoError(t, err, "%q", name)
		assert.Equal(t, want, got, "%q", name)
	}
}
