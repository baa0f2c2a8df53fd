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
