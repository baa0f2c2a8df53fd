package verifiers

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// TestReceiverOfTheWebhookGuide runs the guide's program with Python's standardwebhooks, through a rotation and a crash of the node.
func TestReceiverOfTheWebhookGuide(t *testing.T) {
	testsuite.Join(t, "verifiers")
	python := filepath.Join(testsuite.InstallOnce(t, `python3 -m venv . && bin/pip install --no-compile standardwebhooks==1.4.2`), "bin/python")
	guide, err := os.ReadFile("../../../docs/operate/webhooks.md")
	require.NoError(t, err)
	program := regexp.MustCompile("(?s)```python\n(.*?)```").FindSubmatch(guide)[1]
	dir := t.TempDir()
	var api proc.API
	start := func() *proc.Process {
		p, err := proc.Start(proc.Spec{
			Bin: testsuite.Keyraft(t), Log: filepath.Join(dir, "log"),
			Args: []string{"server", "--dev", "--data-dir", filepath.Join(dir, "data"), "--api-addr", "127.0.0.1:0"},
		})
		require.NoError(t, err)
		t.Cleanup(p.Kill)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		ready, err := p.AwaitReady(ctx)
		require.NoError(t, err, p.LogTail(20))
		api = proc.API{Base: ready.URL, Token: ready.AdminToken, HTTP: proc.NewHTTP()}
		return p
	}
	post := func(path string, body object) (answer object) {
		require.NoError(t, api.Write(t.Context(), "POST", "/admin/v1/"+path, body, &answer))
		return answer
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := strconv.Itoa(free.Addr().(*net.TCPAddr).Port)
	node := start()
	hook := post("webhooks", object{"name": "crm", "url": "http://127.0.0.1:" + port, "events": []string{"*.create", "!webhook.*"}})

	output, err := os.Create(filepath.Join(dir, "output"))
	require.NoError(t, err)
	defer func() { _ = output.Close() }()
	receiver := exec.CommandContext(t.Context(), python, "-c", string(program))
	receiver.Env = append(os.Environ(), "PORT="+port, "WEBHOOK_SECRET="+hook["secret"].(string))
	receiver.Stdout = output
	require.NoError(t, free.Close())
	require.NoError(t, receiver.Start())
	t.Cleanup(func() { _ = receiver.Wait() }) // the context has killed it
	await := func(last string) (text string) {
		testwait.Until(t, last, func() bool {
			written, _ := os.ReadFile(output.Name())
			text = string(written)
			return strings.HasSuffix(text, last+" None\n")
		})
		return text
	}

	post("roles", object{"name": "clerk", "description": "<Büro> & more"})
	await("role.create")
	post("webhooks/crm/secret", object{})
	post("groups", object{"name": "staff"})
	node.Kill()
	start()
	post("scopes", object{"name": "invoices"})
	assert.Equal(t, "role.create None\ngroup.create None\nscope.create None\n", await("scope.create"))

	assert.Equal(t, true, post("webhooks/crm/test", object{})["delivered"])
	post("webhooks/crm/secret", object{"keep": 0})
	assert.Contains(t, post("webhooks/crm/test", object{})["error"], "401")
}
