package cli

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestWebhookCommands(t *testing.T) {
	t.Parallel()
	e := startWatchedNode(t).newEnv(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	assert.Regexp(t, "^whsec_", e.object("webhook create crm --event role.* --enabled=false --url " + receiver.URL)["secret"])
	e.line(0, "webhook test crm").says("accepted the test event")
	e.line(0, "role create clerk")
	e.line(0, "webhook list").says("1 waiting")
	e.line(0, "webhook replay crm --since 1h").says("waiting")
	e.line(2, "webhook replay crm").says("either --since or --from-seq")
	e.line(2, "webhook replay crm --since yesterday").says("--since takes a time")

	assert.Regexp(t, "^whsec_", e.object("webhook rotate-secret crm --keep 1h")["secret"])
	own := filepath.Join(t.TempDir(), "secret")
	writeTestFile(t, own, "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\n")
	e.line(0, "webhook rotate-secret crm --keep 0 --secret-file "+own).says("replaced the secret")
	receiver.Close()
	e.line(1, "webhook test crm").says("connection refused")
}

func TestWebhookListSaysWhyAWebhookWasDisabled(t *testing.T) {
	t.Parallel()
	o := apitest.StartDev(t).Admin(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGone) }))
	defer receiver.Close()
	o.Expect(201, "POST", "/admin/v1/webhooks", `{"name":"crm","events":["role.*"],"url":"`+receiver.URL+`"}`)
	o.Expect(201, "POST", "/admin/v1/roles", `{"name":"clerk"}`)
	testwait.Until(t, "the failure is stored", func() bool {
		return strings.Contains(o.Send("GET", "/admin/v1/webhooks/crm", nil).Body, "last_error")
	})
	assert.Contains(t, cliCall{args: []string{"webhook", "list"}, env: o.Env()}.run(t).out, "answered 410")
}
