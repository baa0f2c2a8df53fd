package federation

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/internal/oauth"
)

const wiki, shop = "https://wiki.example", "https://shop.example"

// application returns one with the setting name_format, whose metadata lists the other formats.
func application(entity, setting string, listed ...string) *samlApplication {
	return &samlApplication{&state.ServiceProvider{EntityId: entity, NameFormat: setting}, &saml.Role{NameFormats: listed}}
}

func alice(isVerified bool) *state.User {
	return &state.User{Id: "u1", Username: "alice", Email: "alice@example.com", EmailVerified: isVerified}
}

func TestWhichNameIDAnApplicationGets(t *testing.T) {
	t.Parallel()
	const refused = "refused"

	for _, tt := range []struct {
		name        string
		application *samlApplication
		asked, want string
	}{
		{"the default is persistent", application(wiki, ""), "", saml.NamePersistent},
		{"unspecified leaves the choice to us", application(wiki, ""), saml.NameUnspecified, saml.NamePersistent},
		{"so does its common misspelling", application(wiki, ""), nameUnspecified2, saml.NamePersistent},
		{"a request may ask for the address", application(wiki, ""), saml.NameEmail, saml.NameEmail},
		{"the metadata may ask for the address", application(wiki, "", saml.NameEmail), "", saml.NameEmail},
		{"persistent wins in the metadata", application(wiki, "", saml.NameEmail, saml.NamePersistent), "", saml.NamePersistent},
		{"the request wins over the metadata", application(wiki, "", saml.NameEmail), saml.NamePersistent, saml.NamePersistent},
		{"the setting wins over the metadata", application(wiki, saml.NameUnspecified, saml.NameEmail), "", saml.NameUnspecified},
		{"a transient name is always allowed", application(wiki, saml.NamePersistent), saml.NameTransient, saml.NameTransient},
		{"no address replaces a configured opaque name", application(wiki, saml.NamePersistent), saml.NameEmail, refused},
		{"no address replaces a configured user name", application(wiki, saml.NameUnspecified), saml.NameEmail, refused},
		{"an unknown format is refused", application(wiki, ""), "urn:oasis:names:tc:SAML:2.0:nameid-format:kerberos", refused},
	} {
		got := refused
		if format, isOffered := requestedNameFormat(tt.application, &saml.Request{NameFormat: tt.asked}); isOffered {
			name, err := nameFor(tt.application, format, &state.Session{Id: "s1"}, alice(true))
			require.NoError(t, err, tt.name)
			got = name.Format
		}
		assert.Equal(t, tt.want, got, tt.name)
	}
}

func TestNoApplicationGetsTheNameIDOfAnother(t *testing.T) {
	t.Parallel()
	for qualifier, want := range map[string]bool{wiki: true, shop: false} {
		_, isOffered := requestedNameFormat(application(wiki, ""), &saml.Request{NameQualifier: qualifier})
		assert.Equal(t, want, isOffered, qualifier)
	}
}

func TestAnUnverifiedAddressIsNoNameID(t *testing.T) {
	t.Parallel()
	_, err := nameFor(application(wiki, saml.NameEmail), "", &state.Session{}, alice(false))
	assert.ErrorIs(t, err, oauth.AccessDenied)
	name, err := nameFor(application(wiki, "", saml.NameEmail, saml.NameTransient), "", &state.Session{}, alice(false))
	require.NoError(t, err)
	assert.Equal(t, saml.NameTransient, name.Format, "the metadata's next format")
}

func nameAt(t *testing.T, entity, format, session string) string {
	t.Helper()
	name, err := nameFor(application(entity, ""), format, &state.Session{Id: session}, alice(true))
	require.NoError(t, err)
	return name.Value
}

func TestOpaqueNameIDsCannotBeCorrelated(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, format, entity, session string
		isSame                        bool
	}{
		{"a persistent name outlasts the session", saml.NamePersistent, wiki, "s2", true},
		{"a persistent name differs between applications", saml.NamePersistent, shop, "s1", false},
		{"a transient name lasts for the session", saml.NameTransient, wiki, "s1", true},
		{"a transient name differs between sessions", saml.NameTransient, wiki, "s2", false},
		{"a transient name differs between applications", saml.NameTransient, shop, "s1", false},
	} {
		assert.Equal(t, tt.isSame, nameAt(t, wiki, tt.format, "s1") == nameAt(t, tt.entity, tt.format, tt.session), tt.name)
	}
}

func TestWhoIsTheSubjectOfARequest(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, subject string
		user          *state.User
		want          bool
	}{
		{"anybody fits a request without a subject", "", alice(false), true},
		{"her name counts in any case", "Alice", alice(false), true},
		{"another name does not", "bob", alice(true), false},
		{"her verified address counts", "alice@example.com", alice(true), true},
		{"an unverified address does not", "alice@example.com", alice(false), false},
		{"her persistent name counts", nameAt(t, wiki, saml.NamePersistent, "s1"), alice(true), true},
		{"her name at another application does not", nameAt(t, shop, saml.NamePersistent, "s1"), alice(true), false},
		{"her transient name counts", nameAt(t, wiki, saml.NameTransient, "s1"), alice(true), true},
		{"that of another session does not", nameAt(t, wiki, saml.NameTransient, "s2"), alice(true), false},
	} {
		request := SSORequest{Provider: wiki, Subject: tt.subject}
		assert.Equal(t, tt.want, request.MatchesUser(&state.Session{Id: "s1"}, tt.user), tt.name)
	}
}
