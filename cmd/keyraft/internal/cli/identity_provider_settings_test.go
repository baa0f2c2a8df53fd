package cli

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestAProvidersClientSettingsPassThroughFlagsExportAndApply(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	run := func(args ...string) string {
		got := cliCall{args: args, env: o.Env()}.run(t)
		require.Zero(t, got.code, "%s %s", got.out, got.err)
		return got.out
	}
	der, err := x509.MarshalPKCS8PrivateKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	require.NoError(t, err)
	key := writeTempCSV(t, string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))

	file := filepath.Join(t.TempDir(), "corp.yaml")
	apply := func(more string) string {
		const document = `{kind: IdentityProvider, name: corp, spec: {issuer: "https://127.0.0.1:1", client_id: x, private_key: {file: %q}%s}}`
		require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, document, key, more), 0o600))
		return run("apply", "-f", file)
	}
	apply(", assertion_audience: token_endpoint")
	assert.Contains(t, apply(""), "No changes", "a file from before the setting existed")
	expectFields(t, o, "identity-providers/corp", `"assertion_audience":"token_endpoint"`)

	run(strings.Fields("identity-provider update corp --assertion-audience issuer --auth-method client_secret_post --local-logout")...)
	run(strings.Fields("identity-provider update corp --assertion-client phone --assertion-client web")...)
	expectFields(t, o, "identity-providers/corp", `"assertion_clients":["phone","web"]`)
	exported := run("export", "--kind", "IdentityProvider")
	assert.Contains(t, exported, "assertion_clients:")
	for _, member := range []string{"assertion_audience: issuer", "token_endpoint_auth_method: client_secret_post", "local_logout: true"} {
		assert.Contains(t, exported, member)
	}

	apply("")
	expectFields(t, o, "identity-providers/corp", `"assertion_audience":"issuer"`, "!local_logout", "!token_endpoint_auth_method")
	expectFields(t, o, "identity-providers/corp", "!assertion_clients")
}
