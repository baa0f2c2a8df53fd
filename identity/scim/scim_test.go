package scim

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/oauth"
)

func ann(t testing.TB) Object {
	t.Helper()
	doc, err := Decode([]byte(`{"userName":"CORP\\Änn","externalId":"X1","active":true,"title":"a].b pr",
		"name":{"givenName":"Ann","familyName":"Lee"},"` + enterpriseURN + `":{"department":"Sales"},
		"emails":[{"type":"work","value":"a@work","primary":true},{"type":"home","value":"a@home"}]}`))
	require.NoError(t, err)
	return new(Request).addMeta(Users, doc, "u1", 1e12, 1e12, 1)
}

var filters = map[string]bool{
	`USERNAME EQ "corp\\\u00e4nn"`:                true,
	`externalId eq "x1"`:                          false,
	`emails.value eq "A@home"`:                    true,
	`emails co "@work"`:                           true,
	`emails[type eq "work"].value eq "a@work"`:    true,
	`emails[type eq "work"].value eq "a@home"`:    false,
	`emails[type eq 'home'].value eq 'a@home'`:    true,
	`title eq "it's 'b'"`:                         false,
	`title eq "a].b pr"`:                          true,
	`nickName pr or not (active eq true)`:         false,
	`nickName ne "x" and nickName eq null`:        true,
	`name pr or title pr and nickName pr`:         true,
	`meta.created gt "2001-09-09T03:00:00+02:00"`: true,
	enterpriseURN + `:department sw "sal"`:        true,
	corePrefix + `User:name.familyName ew "ee"`:   true,
	`schemas eq "` + enterpriseURN + `"`:          true,
}

func TestFiltersMatch(t *testing.T) {
	t.Parallel()
	for text, want := range filters {
		f, err := Users.parseFilter(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, f.matches(ann(t)), text)
	}
}

func TestBadFiltersAreRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		` `, `userName eq`, `shoe pr`, `password sw "a"`, `active gt true`, `name eq "x"`, `userName eq 1`, `title gt null`,
		`meta.created gt "x"`, `emails[shoe pr]`, `title[value pr]`, `(title pr`,
	} {
		_, err := Users.parseFilter(text)
		assert.ErrorIs(t, err, invalidFilter, text)
	}
}

var patches = []struct{ operation, attribute, want string }{
	{`{"op":"replace","path":"name","value":{"GIVENNAME":"Bo"}}`, "name", `{"givenName":"Bo","familyName":"Lee"}`},
	{`{"op":"replace","path":"title","value":null}`, "title", `null`},
	{`{"op":"remove","path":"` + enterpriseURN + `:department"}`, enterpriseURN, `null`},
	{`{"op":"remove","path":"emails[type eq \"work\"]"}`, "emails", `[{"type":"home","value":"a@home"}]`},
	{`{"op":"replace","path":"emails[type eq \"home\"].primary","value":true}`, "emails",
		`[{"type":"work","value":"a@work","primary":false},{"type":"home","value":"a@home","primary":true}]`},
	{`{"op":"add","path":"emails","value":[{"type":"home","value":"a@home"}]}`, "emails",
		`[{"type":"work","value":"a@work","primary":true},{"type":"home","value":"a@home"}]`},
	{`{"op":"add","path":"roles[primary eq \"True\"].value","value":"x"}`, "roles", `[{"primary":true,"value":"x"}]`},

	// Forms against the RFC that have only one reading.
	{`{"op":"Replace","path":"phoneNumbers[type eq \"work\"].value","value":"1"}`, "phoneNumbers", `[{"type":"work","value":"1"}]`},
	{`{"op":"replace","value":{"addresses[type eq \"work\"].postalCode":10115}}`, "addresses", `[{"type":"work","postalCode":"10115"}]`},
	{`{"op":"replace","path":"ims[type eq 'xmpp']","value":[{"value":"a"}]}`, "ims", `[{"type":"xmpp","value":"a"}]`},
	{`{"op":"replace","path":"ims[type eq \"xmpp\"].value","value":null}`, "ims", `null`},
	{`{"op":"remove","path":"emails[type eq \"a\" or type eq \"b\" or type eq \"work\"]"}`, "emails", `[{"type":"home","value":"a@home"}]`},
	{`{"op":"Replace","path":"active","value":[{"$ref":null,"value":"False"}]}`, "active", `false`},
	{`{"op":"replace","path":"active","value":{"active":false}}`, "active", `false`},
	{`{"OP":"replace","Path":"/active","Value":0}`, "active", `false`},
	{`{"op":"replace","path":"` + corePrefix + `User","value":{"active":false}}`, "active", `false`},
	{`{"op":"replace","value":{"` + corePrefix + `User":{"active":false}}}`, "active", `false`},
	{`{"op":"replace","path":"id","value":"u1"}`, "active", `true`},
	{`{"op":"replace","path":"title","Value":null}`, "title", `null`},
	{`{"op":"remove","value":{"emails":["a@work"]}}`, "emails", `[{"type":"home","value":"a@home"}]`},
	{`{"op":"add","path":"roles","value":["a","b"]}`, "roles", `[{"value":"a"},{"value":"b"}]`},
	{`{"op":"replace","path":"name","value":{"nick":"x"}}`, "name", `{"givenName":"Ann","familyName":"Lee"}`},
	{`{"op":"add","path":"` + enterpriseURN + `.department","value":"D"}`, enterpriseURN, `{"department":"D"}`},
	{`{"op":"add","path":"` + enterpriseURN + `:location","value":"x"}`, enterpriseURN, `{"department":"Sales"}`},
	{`{"op":"add","path":"urn:corp:shoes:size","value":"x"}`, enterpriseURN, `{"department":"Sales"}`},
	{`{"op":"add","path":"` + enterpriseURN + `:manager.displayName","value":"x"}`, enterpriseURN, `{"department":"Sales"}`},
	{`{"op":"add","path":"manager","value":"m"},{"op":"remove","path":"manager[value eq \"m\"]"}`, enterpriseURN, `{"department":"Sales"}`},
	{`{"op":"add","path":"manager","value":"m"},{"op":"remove","path":"` + enterpriseURN + `:manager[value eq \"n\"]"}`, enterpriseURN,
		`{"department":"Sales","manager":{"value":"m"}}`},
}

func patchAnn(t *testing.T, operation string) (Object, error) {
	t.Helper()
	body, err := Decode([]byte(`{"schemas":["` + messagePrefix + `PatchOp"],"Operations":[` + operation + `]}`))
	if err != nil {
		return nil, err
	}
	doc, _, err := Users.patch(t.Context(), "u1", ann(t), body)
	return doc, err
}

func TestPatchChangesOnlyItsTarget(t *testing.T) {
	t.Parallel()
	for _, c := range patches {
		doc, err := patchAnn(t, c.operation)
		require.NoError(t, err, c.operation)
		got, err := json.Marshal(doc[c.attribute])
		require.NoError(t, err)
		assert.JSONEq(t, c.want, string(got), c.operation)
	}
}

func FuzzFilter(f *testing.F) {
	for text := range filters {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := Users.parseFilter(text); err == nil {
			c.matches(ann(t))
		} else {
			assert.ErrorIs(t, err, invalidFilter)
		}
	})
}

func FuzzPatch(f *testing.F) {
	for _, c := range patches {
		f.Add(c.operation)
	}
	f.Fuzz(func(t *testing.T, operation string) {
		if doc, err := patchAnn(t, operation); err == nil {
			assert.NotEmpty(t, doc["userName"])
		} else {
			assert.ErrorAs(t, err, new(*oauth.Error))
		}
	})
}
