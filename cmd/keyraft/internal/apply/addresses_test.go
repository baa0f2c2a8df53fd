package apply

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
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
	for _, c := range []struct{ name, vendor, stored, named, refused string }{
		{"an unnamed text", "plugin", `"host":"thief.example"`, "", "connection.host"},
		{"a changed default", "plugin", `"region":"thief"`, "", "connection.region"},
		{"a named text", "plugin", `"host":"a.example"`, "host: a.example, ", ""},
		{"a cleared text", "plugin", `"host":"thief.example"`, "host: null, ", ""},
		{"a default and a number", "plugin", `"region":"eu","retries":"3"`, "", ""},
		{"a text of a built-in connector", "okta", `"host":"thief.example"`, "", ""},
	} {
		// The stored key manager lacks the secret, so the plan wants to send it.
		responses["/admin/v1/key-managers/own"] = `{"name":"own","type":"` + c.vendor + `","connection":{` + c.stored + `}}`
		f, err := loadText("{kind: KeyManager, name: own, spec: {type: " + c.vendor + ", connection: {" + c.named + "token: {env: TOKEN}}}}")
		require.NoError(t, err)
		plan, err := NewPlan(t.Context(), call, f, Options{})
		if c.refused == "" {
			require.NoError(t, err, c.name)
			assert.Len(t, plan.Steps[0].send, 1, c.name)
		} else {
			assert.ErrorContains(t, err, c.refused, c.name)
			assert.ErrorContains(t, err, "the secret could go there", c.name)
		}
	}
}
