package api

import (
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// holdBack posts a body in chunks, and calls meanwhile before it sends the last bytes. It returns the answer's status.
func (c *Client) holdBack(path, media, body string, meanwhile func(), header ...string) int {
	c.t.Helper()

	stream, rest := io.Pipe()
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.BaseURL+path, stream)
	require.NoError(c.t, err)
	request.Header = http.Header{"Authorization": {c.Auth}, "Content-Type": {media}}
	if c.Auth == "" {
		request.Header.Del("Authorization")
	}
	for pair := range slices.Chunk(header, 2) {
		request.Header.Add(pair[0], pair[1])
	}

	status := make(chan int, 1)
	go func() {
		answer, err := http.DefaultClient.Do(request)
		if assert.NoError(c.t, err) {
			assert.NoError(c.t, answer.Body.Close())
			status <- answer.StatusCode
		}
	}()

	last := len(body) - 5
	_, err = io.WriteString(rest, body[:last])
	require.NoError(c.t, err)
	for range 10 { // gives the node time to authenticate the request
		c.Send("GET", path, nil)
	}

	meanwhile()
	_, _ = io.WriteString(rest, body[last:]) // the answer may have come
	require.NoError(c.t, rest.Close())
	return testwait.Receive(c.t, "the answer", status)
}

func TestAnUploadEndsWithItsCallersToken(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	root.Expect(201, "POST", "/admin/v1/clients", object{"client_id": "planted"})
	backup := root.takeBackup()
	root.Expect(204, "DELETE", "/admin/v1/clients/planted", nil)
	token := root.Expect(201, "POST", "/admin/v1/admin-tokens", object{"name": "thief"})
	thief := root.As("Bearer " + token.Field("token"))
	status := thief.holdBack("/admin/v1/cluster/snapshot?exact=true", "application/octet-stream", backup, func() {
		root.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+token.Field("id"), nil)
	})
	assert.Equal(t, 401, status)
	root.Expect(404, "GET", "/admin/v1/clients/planted", nil)
}

func TestAnUploadEndsWithItsCallersSession(t *testing.T) {
	t.Parallel()
	s := newFixture(t)
	b := s.newBrowser()
	sendAsPortal(t, b, "POST", "/portal/session/token", `{"token":"`+s.node.AdminToken()+`"}`)
	header := []string{"X-Keyraft-Portal", "1", "Sec-Fetch-Site", "same-origin"}
	for name, value := range b.Cookies {
		header = append(header, "Cookie", name+"="+value)
	}
	upload := func(meanwhile func()) int {
		return s.As("").holdBack("/admin/v1/cluster/snapshot?dry_run=true", "application/octet-stream", s.takeBackup(), meanwhile, header...)
	}
	assert.Equal(t, 200, upload(func() {}))
	assert.Equal(t, 401, upload(func() {
		status, body := sendAsPortal(t, b, "POST", "/portal/session/end", "")
		require.Equal(t, 200, status, body)
	}))
}

func TestALargeBodyCountsOnlyWhileItsCallerDoes(t *testing.T) {
	t.Parallel()
	root := adminOf(t, apitest.StartDev(t))
	token := root.Expect(201, "POST", "/admin/v1/admin-tokens", object{"name": "thief"})
	document := apitest.ToJSON(object{"document": tasksDocument, "name": "tasks"})
	assert.Equal(t, 401, root.As("Bearer "+token.Field("token")).holdBack(apiImports, "application/json", document, func() {
		root.Expect(204, "DELETE", "/admin/v1/admin-tokens/"+token.Field("id"), nil)
	}))

	source := newSCIMClient(root, "hr")
	assert.Equal(t, 201, source.holdBack("/Groups", "application/scim+json", scimGroup("staff"), func() {}))
	assert.Equal(t, 401, source.holdBack("/Groups", "application/scim+json", scimGroup("admins"), func() {
		root.Expect(200, "PATCH", "/admin/v1/scim-sources/hr", object{"enabled": false})
	}))
}
