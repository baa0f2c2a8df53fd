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
}

func patchAnn(t *testing.T, operation string) (Object, error) {
	t.Helper()
	body, err := Decode([]byte(`{"schemas":["` + messagePrefix + `PatchOp"],"Operations":[` + operation + `]}`))
	if err != nil {
		return nil, err
	}
	return Users.patch(t.Context(), "u1", ann(t), body)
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
