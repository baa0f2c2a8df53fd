package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestADocumentInSeveralFilesIsImportedAndApplied(t *testing.T) {
	t.Parallel()
	node, dir := apitest.StartDev(t), t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "paths"), 0o700))
	for name, text := range map[string]string{
		"api.yaml": "kind: API\nname: applied\nspec: {openapi: openapi.yaml, context: /applied}",
		"openapi.yaml": "openapi: 3.0.3\ninfo: {title: Rows, version: '1'}\npaths: {/rows: {$ref: paths/rows.yaml}}\n" +
			"components: {securitySchemes: {basic: {type: http, scheme: basic}}}",
		"paths/rows.yaml": "get: {security: [], parameters: [$ref: '../common.yaml#/page'], x-codeSamples: [$ref: sample.yaml]}\n" +
			"put: {security: [basic: []]}\npost: {}",
		"paths/sample.yaml": "lang: Shell",
		"common.yaml":       "openapi: 3.0.3\npage: {name: page, in: query, description: Which page}",
	} {
		writeTestFile(t, filepath.Join(dir, name), text)
	}
	document := filepath.Join(dir, "openapi.yaml")

	assert.Contains(t, runAt(t, node, 0, "api", "import", document, "--yes"), "API rows created; operations: 3, closed: 1, public: 1\n")
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", dir, "--yes"), "add the OpenAPI document")
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", dir), "No changes")
	for _, name := range []string{"rows", "applied"} {
		assert.Contains(t, runAt(t, node, 0, "catalogue", "download", name), "Which page")
	}

	writeTestFile(t, filepath.Join(dir, "paths", "stray.yaml"), "lang: Shell")
	assert.Contains(t, runAt(t, node, 2, "apply", "-f", dir), "stray.yaml")

	require.NoError(t, os.Remove(filepath.Join(dir, "common.yaml")))
	assert.Contains(t, runAt(t, node, 2, "api", "import", document), `line 1, in paths/rows.yaml $ref: the file "common.yaml" cannot be read`)
}

func TestAnImportAdvisesEncodedSlashesUntilTheyAreSet(t *testing.T) {
	t.Parallel()
	node, dir := apitest.StartDev(t), t.TempDir()
	document := filepath.Join(dir, "openapi.yaml")
	writeTestFile(t, document, "openapi: 3.0.3\ninfo: {title: Tags}\npaths: {'/{name}': {get: {parameters: [{in: path, example: a/b}]}}}")

	assert.Contains(t, runAt(t, node, 0, "api", "import", document, "--yes"), "set encoded_slashes")
	runAt(t, node, 0, "api", "update", "tags", "--encoded-slashes", "--yes")
	assert.NotContains(t, runAt(t, node, 0, "api", "import", document, "--yes"), "set encoded_slashes")

	writeTestFile(t, filepath.Join(dir, "api.yaml"), "kind: API\nname: applied\nspec: {openapi: openapi.yaml, context: /applied}")
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", dir, "--yes"), "set encoded_slashes")
}
