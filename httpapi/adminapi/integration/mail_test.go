package integration

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMailOffNamesItsCause(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	id := w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"alice","email":"alice@example.com"}`)["id"].(string)
	got := w.expectProblem(409, "mail_off", "", "POST", "/admin/v1/users/"+id+"/mail", `{"kind":"invitation"}`)
	assert.Contains(t, string(got.body), "smtp.addr")
	assert.Equal(t, false, w.expectJSON(200, "GET", "/admin/v1/mail", "")["enabled"])
	w.mailServer = "127.0.0.1:1"
	w.serve()
	assert.Equal(t, true, w.expectJSON(200, "GET", "/admin/v1/mail", "")["enabled"])
}

func TestUserWithUnverifiedAddressHasAWarning(t *testing.T) {
	t.Parallel()
	w := newTestEnv(t)
	path := "/admin/v1/users/" + w.expectJSON(201, "POST", "/admin/v1/users", `{"username":"alice","email":"alice@example.com"}`)["id"].(string)
	assert.Contains(t, string(w.call("GET", path, "").body), "is not verified")
}
