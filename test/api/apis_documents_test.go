package api

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // the first only moves what pools hold
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// This test is not parallel, because it measures the heap.
func TestSlowReadersShareOneDocument(t *testing.T) {
	_, admin, alice := newCatalogueFixture(t)
	large := tasksDocument + "tags: [&a {name: a, description: " + strings.Repeat("words ", 1000) + "}" + strings.Repeat(", *a", 1000) + "]"
	admin.Expect(200, "POST", apiImports, object{"document": large})
	const path, readers = cataloguePath + "/tasks/document", 60
	size := len(alice.Expect(200, "GET", path, nil).Body)
	require.Greater(t, size, 6_000_000)

	before := liveHeap()
	var last *http.Response
	for range readers {
		host := strings.TrimPrefix(alice.BaseURL, "http://")
		conn, err := net.Dial("tcp", host)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\nAuthorization: %s\r\n\r\n", path, host, alice.Auth)
		require.NoError(t, err)
		last, err = http.ReadResponse(bufio.NewReader(conn), nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, last.StatusCode)
	}
	grown := liveHeap() - before
	t.Logf("%d readers hold %d KiB", readers, grown>>10)
	assert.Less(t, grown, int64(readers*size/10))

	read, err := io.Copy(io.Discard, last.Body)
	require.NoError(t, err)
	assert.EqualValues(t, size, read)
}

func TestADocumentLacksWhatGatewaysRefuse(t *testing.T) {
	t.Parallel()
	_, admin, alice := newCatalogueFixture(t)
	const path = cataloguePath + "/tasks/document"
	paths := alice.Expect(200, "GET", path, nil).JSON["paths"]
	assert.Contains(t, paths, "/{id}:cancel")
	assert.NotContains(t, paths, "/purge", "it is closed")

	admin.Expect(200, "PATCH", "/admin/v1/apis/tasks", object{"operations": []object{{"method": "POST", "path": "/purge"}}})
	paths = alice.Expect(200, "GET", path, nil).JSON["paths"]
	assert.Contains(t, paths, "/purge")
	assert.Len(t, paths, 1)
}

func TestADocumentNamesTheTokenEndpointOfItsKeyManager(t *testing.T) {
	t.Parallel()
	s, admin, alice := newCatalogueFixture(t)
	admin.Expect(200, "POST", apiImports, object{"name": "notes", "context": "/notes", "document": `
openapi: 3.0.3
info: {title: Notes, version: '1'}
paths: {/notes: {get: {}}}
components: {securitySchemes: {oauth: {type: oauth2, flows: {clientCredentials: {tokenUrl: 'https://other.example/token', scopes: {}}}}}}`})

	assert.Contains(t, alice.Expect(200, "GET", cataloguePath+"/notes/document", nil).Body, `"tokenUrl": "`+s.issuer+`/oauth2/token"`)
}

func TestStrangersReadOnlyWhatAnAdministratorHasMadePublic(t *testing.T) {
	t.Parallel()
	s, admin, _ := newCatalogueFixture(t)
	stranger, pat := admin.As(""), s.createAPIDeveloper("pat")
	const api, page = "/admin/v1/apis/tasks", cataloguePath + "/tasks"
	admin.Expect(200, "PATCH", api, object{"owner": "pat", "backend": "http://backend.internal"})
	admin.Expect(201, "POST", api+"/versions", object{"name": "secret-v2", "context": "/v2"})
	assert.Equal(t, "public_docs", pat.Expect(400, "PATCH", api, object{"public_docs": true}).Field("field"))
	pat.Expect(200, "PATCH", api, object{"public_docs": true, "partners": true})
	for _, path := range []string{cataloguePath, page, page + "/document"} {
		stranger.Expect(401, "GET", path, nil)
	}

	s.confirmAPIs("tasks")
	for _, path := range []string{cataloguePath, page, page + "/document"} {
		body := stranger.Expect(200, "GET", path, nil).Body
		assert.Contains(t, body, `"Tasks"`, path)
		assert.NotRegexp(t, "secret|backend.internal|resident|purge", body, path)
	}
	assert.Equal(t, stranger.Expect(404, "GET", cataloguePath+"/none", nil).Field("detail"),
		stranger.Expect(404, "GET", cataloguePath+"/secret-v2", nil).Field("detail"))
	stranger.Expect(404, "GET", cataloguePath+"/secret-v2/document", nil)
	stranger.Expect(401, "GET", "/devportal/v1/applications", nil)
	stranger.As("Bearer expired").Expect(401, "GET", page, nil)

	pat.Expect(200, "PATCH", api, object{"public_docs": false})
	stranger.Expect(401, "GET", page, nil) // hiding does not wait

	pat.Expect(200, "PATCH", api, object{"visibility": "subscribers"})
	pat.Expect(200, "GET", page+"/document", nil)
	s.createAPIDeveloper("sam").Expect(404, "GET", page, nil)
}

func TestTheCatalogueNamesTheVersionsThatItShows(t *testing.T) {
	t.Parallel()
	_, admin, alice := newCatalogueFixture(t)
	admin.Expect(201, "POST", "/admin/v1/apis/tasks/versions", object{"name": "hidden", "context": "/v2", "visibility": "subscribers"})
	admin.Expect(201, "POST", "/admin/v1/apis/hidden/versions", object{"name": "jobs", "context": "/v3", "version": "3", "visibility": "all"})
	admin.Expect(200, "PATCH", "/admin/v1/apis/tasks", object{"deprecated": true})

	want := []any{object{"name": "tasks", "version": "1", "deprecated": true}, object{"name": "jobs", "version": "3"}}
	for _, name := range []string{"tasks", "jobs"} {
		assert.Equal(t, want, alice.Expect(200, "GET", cataloguePath+"/"+name, nil).JSON["versions"], name)
	}
}

func TestATestTokenForOneAPIWorksAtNoOther(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	b.register("scopes", "mine", "theirs")
	for _, audience := range [][]string{{"https://shared.example"}, nil} {
		mine, theirs := fmt.Sprint("mine", len(audience)), fmt.Sprint("theirs", len(audience))
		b.create("apis", object{"name": mine, "subscription": "open", "audience": audience, "operations": []object{needs("GET", "/", "mine")}})
		b.create("apis", object{"name": theirs, "subscription": "open", "audience": audience})
		app := "/devportal/v1/applications/" + b.Expect(201, "POST", "/devportal/v1/applications", object{"name": mine}).Field("id")
		key := b.Expect(201, "POST", app+"/keys", object{
			"key_type": "PRODUCTION", "grant_types": []string{"client_credentials"}, "scopes": []string{"mine", "theirs"},
		})
		path := app + "/keys/" + key.Field("id") + "/token"

		got := b.Expect(200, "POST", path, object{"api": mine})
		assert.Equal(t, "mine", got.Field("scope"))
		request := core.Request{API: mine, Method: "GET", URL: "/", Token: got.Field("access_token")}
		b.awaitReason("", request)
		request.API = theirs
		b.awaitReason(core.WrongAudience, request)
		assert.Equal(t, "api", b.Expect(400, "POST", path, object{"api": "none"}).Field("field"))
	}
}
