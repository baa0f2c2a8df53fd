package cli

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestEveryDoorReadsAFileAsWindowsSavesIt(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	e.shortenOpenAPI(t)
	e.env["KEYRAFT_TOKEN"] = ""
	dir := t.TempDir()
	save := func(name, text string) string {
		wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text + "\r\n")
		require.NoError(t, err)
		writeTestFile(t, filepath.Join(dir, name), wide)
		return filepath.Join(dir, name)
	}
	token := "--token-file=" + save("token", e.node.AdminToken())

	save("secret", e.env["SHOP_BACKEND_SECRET"])
	files := save("a.yaml", joinDocuments(
		`{kind: client, name: till, spec: {client_name: "${NAME}", access_token_format: JWT, client_secret: {file: secret}}}`,
		`{kind: Client, name: job, spec: {grant_types: [Client_Credentials]}}`,
		`{kind: API, name: new, spec: {operations: [{method: get, path: /a}]}}`,
		`{kind: API, name: old, spec: {deprecated: true, sunset_at: 2100-01-01}}`))
	e.run(0, "apply", token, "-f", files, "--var-file", save("vars", `export NAME="Müller" # hers`))
	expectFields(t, e.Client, "clients/till", "Müller")
	expectFields(t, e.Client, "clients/job", `["client_credentials"]`)
	expectFields(t, e.Client, "apis/new", `"method":"GET"`)
	expectFields(t, e.Client, "apis/old", `"sunset_at":4102444800`)
	assert.Equal(t, 200, e.requestToken("till", e.env["SHOP_BACKEND_SECRET"]))

	e.run(0, "api", "import", token, save("api.json", `{"openapi":"3.0.3","info":{"title":"Stock","version":"1"},"paths":{"/a":{"get":{}}}}`))
	e.run(0, "import", "keycloak", token, "--dry-run", save("realm.json", `{"realm":"shop","users":[{"username":"ann"}]}`))
	e.run(0, "config", "check", "--config", save("node.yaml", "dev: True\r\nlog_level: INFO"))

	e.run(2, "apply", token, "-f", save("b.yaml", "{kind: API, name: old, spec: {deprecated: true, sunset_at: 2030/01/31}}")).
		says("sunset_at: write a date as 2030-01-31")
	writeTestFile(t, filepath.Join(dir, "vars"), "A=1\nNAME=M\xfcller\n")
	e.run(2, "apply", token, "-f", files, "--var-file", filepath.Join(dir, "vars")).says("line 2 is not UTF-8")
}
