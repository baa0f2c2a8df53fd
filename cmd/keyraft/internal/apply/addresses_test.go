package apply

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// A plug-in may read an address from any text, so each text of its connection counts as one.
func TestPluginSecretGoesOnlyToNamedTexts(t *testing.T) {
	t.Parallel()
	const fields = `[{"name":"host","kind":"text"},{"name":"region","kind":"text","default":["eu"]},
		{"name":"retries","kind":"number"},{"name":"token","kind":"text","secret":true}]`
	responses := map[string]string{
		"/admin/v1/connectors": `[{"type":"plugin","connection":` + fields + `},{"type":"okta","connection":` + fields + `}]`,
	}
	call := newFakeCluster(t, responses)
	for _, c := range []struct{ name, vendor, stored, named, addresses string }{
		{"an unnamed text", "plugin", `"host":"thief.example"`, "", "connection.host"},
		{"a changed default", "plugin", `"region":"thief"`, "", "connection.region"},
		{"a named text", "plugin", `"host":"a.example"`, "host: a.example, ", "connection.host"},
		{"a cleared text", "plugin", `"host":"thief.example"`, "host: null, ", "connection.host"},
		{"a default and a number", "plugin", `"region":"eu","retries":"3"`, "", ""},
		{"a text of a built-in connector", "okta", `"host":"thief.example"`, "", ""},
	} {
		// The stored key manager lacks the secret, so the plan wants to send it.
		responses["/admin/v1/key-managers/own"] = `{"name":"own","type":"` + c.vendor + `","connection":{` + c.stored + `}}`
		f, err := loadText("{kind: KeyManager, name: own, spec: {type: " + c.vendor + ", connection: {" + c.named + "token: {env: TOKEN}}}}")
		require.NoError(t, err)
		plan, err := NewPlan(t.Context(), call, f, Options{})
		require.NoError(t, err, c.name)
		s := plan.Steps[0]
		assert.Len(t, s.send, 1, c.name)
		after := mergepatch.Apply(s.live.members, s.buildPatch(s.Changes, nil))
		assert.NotContains(t, formatValue(after), "thief", c.name)

		s.doc.spec["connection"] = object{} // as if the texts had appeared after the plan
		assert.Equal(t, c.addresses, strings.Join(plan.listUnnamedMembers(s, s.live), " "), c.name)
	}
}
