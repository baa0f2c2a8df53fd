package saml_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
)

// TestWrongRecipientTimeOrSubjectIsRefused tests correctly signed assertions with a wrong recipient, time or subject. Each is
// a modified valid assertion.
func TestWrongRecipientTimeOrSubjectIsRefused(t *testing.T) {
	t.Parallel()
	good := string(must(trustedSigner().SignAssertion(testGrant()))(t))
	good = strings.Replace(good, signaturePart.FindString(good), "", 1)
	const (
		began, ends = `NotBefore="2027-01-15T08:00:00Z"`, `NotOnOrAfter="2027-01-15T08:05:00Z"` // now, and five minutes on
		ours        = `<saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction>`
		said        = `<saml:SubjectConfirmationData ` + ends + ` Recipient="` + endpoint + `"></saml:SubjectConfirmationData>`
	)

	for _, row := range []struct{ name, from, to, says string }{
		{"as it is", "", "", ""},
		{"fractions of a second", ends, `NotOnOrAfter="2027-01-15T08:05:00.123Z"`, ""},
		{"no end anywhere", ends, "", "never expire"},
		{"an end before the beginning", began, `NotBefore="2027-01-15T08:06:00Z"`, "NotBefore"},
		{"an end of another zone", ends, `NotOnOrAfter="2027-01-15T08:05:00+02:00"`, "UTC"},
		{"an end without a zone", ends, `NotOnOrAfter="2027-01-15T08:05:00"`, "UTC"},
		{"the year 10000", ends, `NotOnOrAfter="10000-01-15T08:05:00Z"`, "UTC"},
		{"of before 1970", ends, `NotOnOrAfter="1927-01-15T08:05:00Z"`, "UTC"},
		{"a clock ten minutes ahead", began, `NotBefore="2027-01-15T08:10:00Z"`, "NotBefore"},
		{"its login has ended", `SessionIndex="s1"`, `SessionIndex="s1" SessionNotOnOrAfter="2027-01-15T07:00:00Z"`, "SessionNotOnOrAfter"},
		{"no audience", ours, "", "AudienceRestriction"},
		{"an empty restriction", ours, `<saml:AudienceRestriction></saml:AudienceRestriction>`, "audience"},
		{"ours in one restriction of two", ours, ours + strings.Replace(ours, "id.example", "other.example", 1), "other.example"},
		{"ours among others", ours, strings.Replace(ours, "<saml:Audience>", "<saml:Audience>https://other.example</saml:Audience><saml:Audience>", 1), ""},
		{"ours with a slash", ours, strings.Replace(ours, "id.example", "id.example/", 1), "audience"},
		{"no recipient", said, strings.Replace(said, ` Recipient="`+endpoint+`"`, "", 1), "Recipient"},
		{"a recipient in other letters", said, strings.Replace(said, "id.example", "ID.example", 1), "Recipient"},
		{"who holds a key", "cm:bearer", "cm:holder-of-key", "method bearer"},
		{"a sender who vouches", "cm:bearer", "cm:sender-vouches", "method bearer"},
		{"a condition that nobody knows", ours, ours + `<saml:Condition></saml:Condition>`, "unknown here"},
	} {
		xml := strings.ReplaceAll(good, row.from, row.to)
		if row.from == "" {
			xml = good
		} else if xml == good {
			t.Errorf("%s: nothing was changed in\n%s", row.name, good)
		}

		a, err := verifyMessage(must(trustedSigner().SignXML(xml))(t), expect())
		switch {
		case row.says == "" && (err != nil || a.Subject.Value != "alice"):
			t.Errorf("%s: %v", row.name, err)
		case row.says != "" && (err == nil || !strings.Contains(err.Error(), row.says)):
			t.Errorf("%s: %v, want %q", row.name, err, row.says)
		}
	}
}

// TestWeakKeysVerifyNothing checks that a registered certificate with a weak key verifies no signature.
func TestWeakKeysVerifyNothing(t *testing.T) {
	t.Parallel()
	key := must(rsa.GenerateKey(rand.Reader, 1024))(t)
	small := &saml.Signer{Key: key, Certificate: trustedSigner().Certificate}
	m := must(saml.Read(must(small.SignAssertion(testGrant()))(t), nil))(t)
	_, err := m.Open([]crypto.PublicKey{key.Public()})
	assert.Error(t, err, "a key of 1024 bits counts")
}

// TestOnlySignedLogoutContentIsTrusted checks that only the signed content of a logout response is trusted.
func TestOnlySignedLogoutContentIsTrusted(t *testing.T) {
	t.Parallel()
	keys := []crypto.PublicKey{trustedSigner().Key.Public()}
	read := func(s *saml.Signer, m *saml.LogoutResponse) (*saml.LogoutAnswer, error) {
		m.Issuer = idp
		m.Now = now
		m.InResponseTo = "_1"
		c, err := saml.ReadLogoutAnswer(must(s.Sign(m))(t))
		if err != nil {
			return nil, err
		}
		return c.Open(keys)
	}

	c, err := read(trustedSigner(), &saml.LogoutResponse{})
	require.NoError(t, err, "a good one")
	assert.True(t, c.Ended, "a good one")
	assert.Equal(t, idp, c.Issuer, "a good one")

	c, err = read(trustedSigner(), &saml.LogoutResponse{Partial: true})
	require.NoError(t, err, "not everybody there has heard of it")
	assert.False(t, c.Ended, "not everybody there has heard of it")

	_, err = read(attackerSigner(), &saml.LogoutResponse{})
	assert.Error(t, err, "another's signature counts")

	failed := strings.ReplaceAll(string(must(trustedSigner().Sign(&saml.LogoutResponse{Issuer: idp, Now: now}))(t)),
		"status:Success", "status:Responder")
	c, err = saml.ReadLogoutAnswer([]byte(failed))
	require.NoError(t, err, "one that says that it has failed")
	assert.False(t, c.Ended, "one that says that it has failed")

	_, err = saml.ReadLogoutAnswer(must(trustedSigner().SignResponse(testGrant(), nil))(t))
	assert.Error(t, err, "an answer to a login passes for one")
}
