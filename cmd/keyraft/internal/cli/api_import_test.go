package cli

import (
	"io"
	"path/filepath"
	"strings"
	"sync"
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

// lateAnswer is a user who answers a question only after a colleague has acted.
type lateAnswer struct {
	io.Reader
	colleague func()
}

func (a lateAnswer) Read(p []byte) (int, error) {
	a.colleague()
	return a.Reader.Read(p)
}

func TestAYesCountsOnlyForTheImportThatWasShown(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).inTenant(t, "shop")
	file := filepath.Join(t.TempDir(), "orders.yaml")
	writeTestFile(t, file, "{openapi: 3.1.0, info: {title: Orders, version: 1}, paths: {/a: {get: {}}, /b: {get: {}}}}")
	e.run(0, "api", "import", file)
	e.run(0, "api", "update", "orders", "--closed", "GET /a", "--operation", "GET /b=")

	closeBoth := sync.OnceFunc(func() { e.run(0, "api", "update", "orders", "--closed", "GET /a", "--closed", "GET /b") })
	var out syncBuffer
	code := run(t.Context(), []string{"api", "import", file, "--overwrite"}, console{
		In: lateAnswer{strings.NewReader("y\n"), closeBoth}, Out: &out, Err: &out, Interactive: true,
		Env: func(name string) (string, bool) { value, ok := e.env[name]; return value, ok },
	}, deps{})

	assert.Equal(t, 1, code)
	assert.Contains(t, out.String(), "has changed since the preview")
	assert.Equal(t, 2, strings.Count(e.Expect(200, "GET", "apis/orders", nil).Body, `"closed":true`))
}
