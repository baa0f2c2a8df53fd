package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestASecondImportShowsTheDifference(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "shop")
	file := filepath.Join(t.TempDir(), "orders.yaml")
	const document = `swagger: '2.0'
info: {title: Orders, version: 1}
securityDefinitions: {o: {type: oauth2}, key: {type: apiKey}}
paths:
  /a: {get: {security: [o: [read]]}, put: {security: [key: []]}, post: {security: [o: [read]]}}
  /old: {get: {}}
`
	writeTestFile(t, file, document)
	e.run(0, "api", "import", file, "--dry-run").says("+ operation PUT /a: closed to all", "note: line 5, paths./a.put", "would be created")
	e.run(0, "api", "import", file, "--scheme", "key=write", "--context", "/shop").says("+ scope write\n", "orders created")
	e.run(0, "api", "import", file).says("orders unchanged")
	e.run(0, "api", "update", "orders", "--audience", "urn:orders", "--enabled=false", "--closed", "* /own",
		"--operation", "GET /a=read", "--operation", "PUT /a=write", "--operation", "POST /a=read + write", "--operation", "GET /old=")

	writeTestFile(t, file, strings.NewReplacer("/old", "/new", "read", "list").Replace(document))
	e.run(0, "api", "import", file).says("~ operation GET /a: read -> list", "- operation GET /old", "+ operation GET /new",
		"! operation POST /a: kept as set by hand (read + write); the document has: list", "orders updated")
	stored := e.Expect(200, "GET", "apis/orders", nil).Body
	for _, want := range []string{"urn:orders", `"enabled":false`, "/own", "/shop", `[["read","write"]]`} {
		assert.Contains(t, stored, want)
	}
}
