package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

const trainsDocument = `openapi: 3.0.3
info: {title: Trains, version: "1.0", description: "Costs ${PRICE}"}
servers: [{url: "https://api.example/trains"}]
x-wso2-production-endpoints: {urls: ["https://backend.internal"]}
security: [{key: []}]
components:
  securitySchemes:
    key: {type: http, scheme: basic}
paths:
  /trips/{id}:
    get:
      summary: Find a trip
      parameters: [{name: id, in: path, required: true, schema: {type: integer, example: 007}}]
      responses: {200: {description: The trip}}
`

// runAt runs a command at a node, expects its exit code, and returns all its output.
func runAt(t *testing.T, node *apitest.Node, code int, args ...string) string {
	t.Helper()
	result := cliCall{args: args, env: node.Admin(t).Env(), deps: defaultDeps(nil, nil)}.run(t)
	assert.Equal(t, code, result.code, result.out+result.err)
	return result.out + result.err
}

func TestAnExportBringsTheOpenAPIDocumentAlong(t *testing.T) {
	t.Parallel()
	staging, dir := apitest.StartDev(t), t.TempDir()
	document := filepath.Join(dir, "openapi.yaml")
	writeTestFile(t, document, trainsDocument)
	runAt(t, staging, 0, "api", "import", document, "--scheme", "key=trips:read", "--yes")

	folder, stream := filepath.Join(dir, "config"), filepath.Join(dir, "all.yaml")
	runAt(t, staging, 0, "export", "--dir", folder)
	assert.FileExists(t, filepath.Join(folder, "default", "openapi", "trains.json"))
	exported := cliCall{args: []string{"export"}, env: staging.Admin(t).Env()}.run(t).out
	assert.NotContains(t, exported, "backend.internal")
	writeTestFile(t, stream, exported)

	for _, files := range []string{folder, stream} {
		assert.Contains(t, runAt(t, staging, 0, "apply", "-f", files), "No changes")

		production := apitest.StartDev(t)
		assert.Contains(t, runAt(t, production, 0, "apply", "-f", files, "--yes"), "add the OpenAPI document")
		assert.Contains(t, runAt(t, production, 0, "apply", "-f", files), "No changes")
		for _, path := range []string{"/devportal/v1/apis/trains", "/devportal/v1/apis/trains/document"} {
			want, got := staging.Admin(t).Expect(200, "GET", path, nil), production.Admin(t).Expect(200, "GET", path, nil)
			assert.Equal(t, strings.ReplaceAll(want.Body, staging.URL, production.URL), got.Body)
		}

		next := filepath.Join(dir, "next.yaml")
		writeTestFile(t, next, strings.Replace(trainsDocument, "/trips/", "/journeys/", 1))
		report := runAt(t, production, 0, "api", "import", next, "--name", "trains", "--yes")
		assert.Contains(t, report, "+ operation GET /journeys/{id}: trips:read")
		assert.NotContains(t, report, "by hand")
	}
}

func TestAFileNamesItsOpenAPIDocument(t *testing.T) {
	t.Parallel()
	node, dir := apitest.StartDev(t), t.TempDir()
	document := filepath.Join(dir, "openapi.yaml")
	writeTestFile(t, document, trainsDocument)
	assert.Contains(t, runAt(t, node, 2, "apply", "-f", document), "keyraft api import")
	describe := func(spec string) {
		writeTestFile(t, filepath.Join(dir, "api.yaml"), "kind: API\nname: trains\nspec: "+spec)
	}
	describe("{openapi: missing.yaml}")
	assert.Contains(t, runAt(t, node, 2, "apply", "-f", dir), "api.yaml:3: openapi: ")

	describe("{openapi: {file: openapi.yaml, schemes: {key: ''}}}")
	runAt(t, node, 0, "apply", "-f", dir, "--yes")
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", dir), "No changes")
	api := node.Admin(t).Expect(200, "GET", "/admin/v1/apis/trains", nil)
	assert.Equal(t, "/trains", api.Field("context"))
	assert.Contains(t, api.Body, `"operations":[{"method":"GET","path":"/trips/{id}","scopes":[]}]`)

	writeTestFile(t, document, strings.Replace(trainsDocument, "Find a trip", "Look a trip up", 1))
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", dir, "--yes"), "change the OpenAPI document")
	runAt(t, node, 0, "api", "update", "trains", "--description", "Another")
	assert.Contains(t, node.Admin(t).Expect(200, "GET", "/admin/v1/apis/trains/document", nil).Body, "Look a trip up")

	describe("{context: /trains}")
	assert.Contains(t, runAt(t, node, 0, "apply", "-f", filepath.Join(dir, "api.yaml"), "--yes"), "remove the OpenAPI document")
	node.Admin(t).Expect(404, "GET", "/devportal/v1/apis/trains/document", nil)
}
