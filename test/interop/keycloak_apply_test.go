package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const keycloakFolder = `kind: Owner
name: platform
---
kind: KeyManager
name: keycloak
spec:
  issuer: ${ISSUER}
  connection: {client_id: keyraft, client_secret: {env: KEYCLOAK_SECRET}}
---
{kind: Plan, name: basic, spec: {rate: 10/s}}
---
{kind: Scope, name: "folder:read"}
---
kind: API
name: orders
spec: {plans: [basic], key_managers: [keycloak], operations: [{method: GET, path: "/*", scopes: ["folder:read"]}]}
---
{kind: Application, name: Shop}
---
{kind: Subscription, spec: {api: orders, application: Shop}}
`

func (r *keycloakRealm) testFolder(t *testing.T) {
	s, dir := newScenario(t), t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "all.yaml"), []byte(keycloakFolder), 0o600))
	run := func(script string) string {
		cmd := s.shell(script)
		cmd.Env = append(cmd.Env, "KEYCLOAK_SECRET="+r.secret.Reveal())
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}

	apply := "keyraft apply -f " + dir + " --var ISSUER=" + r.URL + realmPath
	run(apply)
	assert.Equal(t, "No changes: the cluster matches the files.\n", run(apply+" --dry-run --prune"))
	run(apply + " --update-secrets")
	run("keyraft application key create Shop --key-manager keycloak")

	exported := run("keyraft export --kind KeyManager 2>/dev/null") // without the notes
	assert.NotContains(t, exported, "/protocol/openid-connect")
	assert.Less(t, strings.Count(exported, "\n"), 30, exported)
}
