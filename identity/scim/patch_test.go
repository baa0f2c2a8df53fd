package scim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const deactivation = `{"op":"replace","path":"active","value":false}`

func decode(t *testing.T, text string) Object {
	t.Helper()
	doc, err := Decode([]byte(text))
	require.NoError(t, err, text)
	return doc
}

func patchOf(t *testing.T, operations ...string) Object {
	t.Helper()
	return decode(t, `{"Operations":[`+strings.Join(operations, ",")+`]}`)
}

var badOperations = []struct {
	name, operation string
	want            error
}{
	{"the op is unknown", `{"op":"move","path":"title","value":"x"}`, invalidSyntax},
	{"a removal has no path", `{"op":"remove"}`, noTarget},
	{"an addition has no value", `{"op":"add","path":"title"}`, invalidValue},
	{"a replacement has no value", `{"op":"replace","path":"title"}`, invalidValue},
	{"a value without a path is no object", `{"op":"replace","value":"inactive"}`, invalidValue},
	{"the attribute is unknown", `{"op":"add","path":"shoe","value":"x"}`, invalidPath},
	{"a member of the value is unknown", `{"op":"replace","value":{"shoe":"x"}}`, invalidPath},
	{"the filter is cut off", `{"op":"add","path":"emails[type eq","value":"x"}`, invalidPath},
	{"the filter's value lacks its quotes", `{"op":"add","path":"emails[type eq work].value","value":"x"}`, invalidPath},
	{"a single value has a filter", `{"op":"add","path":"title[type eq \"x\"]","value":"x"}`, invalidPath},
	{"the filter names no attribute", `{"op":"replace","path":"emails[kind eq \"work\"].value","value":"a@b"}`, invalidFilter},
	{"the filter's value has the wrong type", `{"op":"replace","path":"emails[primary eq \"yes\"].value","value":"a@b"}`, invalidFilter},
	{"the filter finds nothing and describes no new value", `{"op":"replace","path":"ims[type pr].value","value":"a"}`, noTarget},
	{"nor does a filter for a part of a text", `{"op":"replace","path":"emails[value co \"nowhere\"].value","value":"a@b"}`, noTarget},
	{"nor does one with alternatives", `{"op":"replace","path":"ims[type eq \"a\" or type eq \"b\"].value","value":"a"}`, noTarget},
	{"a text is given as a boolean", `{"op":"replace","value":{"title":true}}`, invalidValue},
	{"two addresses are primary", `{"op":"add","value":{"emails":[{"value":"a","primary":true},{"value":"b","primary":true}]}}`, invalidValue},
	{"active is null", `{"op":"replace","path":"active","value":null}`, invalidValue},
	{"active is no boolean", `{"op":"replace","path":"active","value":"perhaps"}`, invalidValue},
	{"active stands in the extension", `{"op":"replace","path":"` + enterpriseURN + `:active","value":false}`, invalidPath},
	{"the password is null", `{"op":"replace","path":"password","value":null}`, mutability},
	{"the password is empty", `{"op":"replace","value":{"password":""}}`, mutability},
	{"the name is removed", `{"op":"remove","path":"userName"}`, mutability},
	{"the name is empty", `{"op":"replace","value":{"userName":""}}`, invalidValue},
	{"the name is too long", `{"op":"replace","value":{"userName":"` + strings.Repeat("x", maxName+1) + `"}}`, invalidValue},
	{"the name has two lines", `{"op":"replace","value":{"userName":"a\nb"}}`, invalidValue},
	{"her groups are read-only", `{"op":"remove","path":"groups"}`, mutability},
}

func TestBadOperationsAreRefused(t *testing.T) {
	t.Parallel()
	for _, tt := range badOperations {
		_, endAccess, err := Users.patch(t.Context(), "u1", ann(t), patchOf(t, tt.operation))
		assert.ErrorIs(t, err, tt.want, tt.name)
		assert.Nil(t, endAccess, tt.name)
	}
}

func TestADeactivationCountsBesideAnyBadOperation(t *testing.T) {
	t.Parallel()
	for _, tt := range badOperations {
		for _, body := range []Object{patchOf(t, tt.operation, deactivation), patchOf(t, deactivation, tt.operation)} {
			_, endAccess, _ := Users.patch(t.Context(), "u1", ann(t), body)
			require.NotNil(t, endAccess, tt.name)
			doc, err := endAccess(ann(t))
			require.NoError(t, err)
			assert.Equal(t, false, doc["active"], tt.name)
		}
	}
}

func TestWhenAPatchDeactivates(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, operations string
		want             bool
		refusal          error
	}{
		{"the value is JSON in a text", `{"op":"replace","value":"{\"active\":false}"}`, true, nil},
		{"it repeats her ID", deactivation + `,{"op":"replace","value":{"id":"u1"}}`, true, nil},
		{"it has an empty ID", deactivation + `,{"op":"add","value":{"id":""}}`, true, nil},
		{"another ID may mean somebody else", deactivation + `,{"op":"replace","value":{"id":"other"}}`, false, mutability},
		{"the ID cannot be replaced", `{"op":"replace","path":"id","value":"x"}`, false, mutability},
		{"a later activation takes it back", deactivation + `,{"op":"add","value":{"shoe":"x","active":true}}`, false, invalidPath},
	} {
		_, endAccess, err := Users.patch(t.Context(), "u1", ann(t), patchOf(t, tt.operations))
		assert.ErrorIs(t, err, tt.refusal, tt.name)
		assert.Equal(t, tt.want, endAccess != nil, tt.name)
	}
}

func TestWhenAPutDeactivates(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, members string
		want          bool
		refusal       error
	}{
		{"active is false", `"active":false`, true, nil},
		{"it is a text, as Entra writes it", `"active":"False"`, true, nil},
		{"its name has the URN of the schema", `"` + corePrefix + `User:active":false`, true, nil},
		{"it stands below that URN", `"` + corePrefix + `User":{"active":false}`, true, nil},
		{"an unknown attribute is ignored", `"active":false,"shoe":"x"`, true, nil},
		{"it counts beside a value of the wrong type", `"active":false,"title":true`, true, invalidValue},
		{"it counts beside two primary addresses", `"active":false,"emails":[{"value":"a","primary":true},{"value":"b","primary":true}]`,
			true, invalidValue},
		{"it counts beside an attribute that is given twice", `"active":false,"title":"a","Title":"b"`, true, invalidSyntax},
		{"leaving it out deactivates nobody", `"title":"x"`, false, nil},
		{"an empty text is refused", `"active":""`, false, invalidValue},
		{"it is refused in the extension", `"` + enterpriseURN + `":{"active":false}`, false, invalidPath},
		{"the body of a PATCH is refused", `"schemas":["` + messagePrefix + `PatchOp"],"Operations":[` + deactivation + `]`, false, invalidSyntax},
	} {
		body := decode(t, `{"userName":"ann",`+tt.members+`}`)
		doc, err := Users.parseResource(body)
		assert.ErrorIs(t, err, tt.refusal, tt.name)
		assert.Equal(t, tt.want, Users.findLossOfAccess(body, doc) != nil, tt.name)
	}
}

// TestARefusedPatchStillRemovesMembers starts with a group of ann and bob.
func TestARefusedPatchStillRemovesMembers(t *testing.T) {
	t.Parallel()
	members := func(op, list string) string { return `{"op":"` + op + `","path":"members","value":[` + list + `]}` }
	group := func() Object { return decode(t, `{"displayName":"Sales","members":[{"value":"ann"},{"value":"bob"}]}`) }
	const annAndNobody = `{"value":"ann"},{"value":""}`

	for _, tt := range []struct {
		name, operations string
		refusal          error
		remaining        string
	}{
		{"adding a member without a value removes nobody", members("add", `{"id":"ann"}`), invalidValue, "ann bob"},
		{"removing one removes nobody", members("remove", `{"id":"ann"}`), invalidValue, "ann bob"},
		{"replacing all with one removes nobody", members("replace", `{"id":"ann"}`), invalidValue, "ann bob"},
		{"a valid member beside it is removed", members("remove", annAndNobody), invalidValue, "bob"},
		{"a valid member beside it replaces the others", members("replace", annAndNobody), invalidValue, "ann"},
		{"a group that is emptied and refilled keeps the valid one", `{"op":"remove","path":"members"},` + members("add", annAndNobody),
			invalidValue, "ann"},
		{"a removal counts beside a bad operation, but no addition",
			members("add", `{"id":"x"}`) + `,{"op":"remove","path":"members[value eq \"ann\"]"},` + members("add", `"eve"`), invalidValue, "bob"},
		{"a member cannot be found by her name", `{"op":"remove","path":"members[display eq \"ann\"]"}`, invalidFilter, "ann bob"},
		{"the removal of SCIM 1.1 is refused", members("add", `{"value":"ann","operation":"delete"}`), invalidValue, "ann bob"},
		{"a missing member cannot be replaced", `{"op":"replace","path":"members[value eq \"x\"]","value":{"value":"ann"}}`, noTarget, "ann bob"},
	} {
		_, endAccess, err := Groups.patch(t.Context(), "g1", group(), patchOf(t, tt.operations))
		assert.ErrorIs(t, err, tt.refusal, tt.name)

		doc, err := endAccess(group())
		require.NoError(t, err)
		var remaining []string
		for _, member := range listOf(doc["members"]) {
			remaining = append(remaining, textOf(objectOf(member)["value"]))
		}
		assert.Equal(t, tt.remaining, strings.Join(remaining, " "), tt.name)
	}
}
