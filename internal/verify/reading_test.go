package verify_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/verify"
)

// TestUnverifiedAddressesGetNoOtherName checks that a key manager's unverified email is not mapped to
// another claim, which would hide that it is unverified.
func TestUnverifiedAddressesGetNoOtherName(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		flag, local string
		want        bool
	}{
		{`,"email_verified":true`, "mail", true}, {`,"email_verified":"true"`, "mail", true}, {``, "mail", true},
		{`,"email_verified":false`, "mail", false}, {`,"email_verified":"false"`, "mail", false}, {`,"email_verified":false`, "email", true},
	} {
		c, err := verify.ParseClaims(`{"iss":"a","sub":"s","email":"ceo@acme.example"` + tt.flag + `}`)
		require.NoError(t, err)
		rules := verify.ClaimMapping{Renamed: []verify.Rename{{Remote: "email", Local: tt.local}}}
		_, err = rules.Apply(c)
		assert.NoError(t, err)
		assert.Equal(t, tt.want, strings.Contains(c.Raw, "ceo@"), "email%s as %s: %s", tt.flag, tt.local, c.Raw)
	}
}

func TestAnUnverifiedAddressIsNoSubjectByAnyPath(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"email", "/email", "user.email", "/user/email"} {
		c, err := verify.ParseClaims(`{"iss":"a","sub":"s","email":"a@x.example","email_verified":false,"user":{"email":"a@x.example"}}`)
		require.NoError(t, err)
		subject, err := (&verify.ClaimMapping{Reading: verify.Reading{SubjectClaim: name}}).Apply(c)
		assert.NoError(t, err)
		assert.Equal(t, "s", subject, name)
	}
}

func TestOneScopeNeverPassesForTwo(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"scope", "scp", "groups"} {
		c, err := verify.ParseClaims(`{"iss":"a","sub":"s","scope":"read a\u00a0b","scp":"read a\tb","groups":["read","a\u3000b"]}`)
		require.NoError(t, err)
		_, err = (&verify.ClaimMapping{Reading: verify.Reading{ScopeClaims: []string{name}}}).Apply(c)
		assert.NoError(t, err)
		assert.Equal(t, "read", c.Scope, name)
	}
}

func TestMarksCompareNamesAndValues(t *testing.T) {
	t.Parallel()
	const payload = `{"sub":"7","name":"service-a/b","tt":0,"amr":["pwd","otp"],"ext":{"kind":"user"},"empty":"","null":null,"no":[]}`
	for mark, want := range map[string]bool{
		"name": true, "name=service-*": true, "name=*/b": true, "name=*e-a*": true, "tt=0": true, "amr=otp": true, "ext.kind=user": true,
		"name=service": false, "name=*service": false, "tt=1": false, "amr=sms": false, "missing": false, "missing=*": false,
		"empty": false, "null": false, "null=*": false, "no": false,
	} {
		c, err := verify.ParseClaims(payload)
		require.NoError(t, err)
		_, err = (&verify.ClaimMapping{Reading: verify.Reading{UserMarks: []string{mark}}}).Apply(c)
		require.NoError(t, err)
		assert.Equal(t, want, c.ForUser, mark)
	}
}

func TestTheFirstClaimThatIsPresentNamesTheClient(t *testing.T) {
	t.Parallel()
	mapping := verify.ClaimMapping{Reading: verify.Reading{ClientClaims: []string{"app_id", "aud"}}}
	for payload, want := range map[string]string{
		`{"app_id":"shop","aud":"other"}`: "shop", `{"app_id":null,"aud":["shop"]}`: "shop", `{"aud":["a","b"]}`: "", `{"client_id":"shop"}`: "",
	} {
		c, err := verify.ParseClaims(payload)
		require.NoError(t, err)
		_, err = mapping.Apply(c)
		require.NoError(t, err)
		assert.Equal(t, want, c.ClientID, payload)
	}
}

func FuzzReadAccessToken(f *testing.F) {
	for _, token := range vendorTokens {
		f.Add(token.payload, "preferred_username=b*")
	}
	f.Fuzz(func(t *testing.T, payload, mark string) {
		c, err := verify.ParseClaims(payload)
		if err != nil {
			return
		}
		mapping := verify.ClaimMapping{Reading: verify.Reading{UserMarks: []string{mark}}}
		if _, err := mapping.ReadAccessToken(c); err == nil {
			assert.NotEmpty(t, c.ClientID)
			assert.False(t, c.ForUser && c.ForClient)
		}
	})
}

func TestDefaultAudienceGoesToTokensThatNameNoRecipient(t *testing.T) {
	t.Parallel()
	mapping := verify.ClaimMapping{Reading: verify.Reading{DefaultAudience: []string{"orders"}}}
	for audience, want := range map[string][]string{
		``: {"orders"}, `,"aud":"shop"`: {"shop", "orders"}, `,"aud":"account"`: {"account", "orders"},
		`,"aud":["shop","billing"]`: {"shop", "billing"},
	} {
		c, err := verify.ParseClaims(`{"client_id":"shop","scope":"read"` + audience + `}`)
		require.NoError(t, err)

		_, err = mapping.ReadAccessToken(c)

		require.NoError(t, err)
		assert.Equal(t, want, c.Audience, audience)
	}
}
