package api

import (
	"bufio"
	"context"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestAuditFeedCommandOutlivesAnAddressAndResumes(t *testing.T) {
	t.Parallel()
	node := apitest.StartDev(t)
	admin := adminOf(t, node)
	admin.Await(201, "POST", "/admin/v1/tenants", `{"id":"acme"}`)
	admin.Await(200, "GET", "/admin/v1/cluster/audit/feed", nil)
	target, err := url.Parse(node.URL)
	require.NoError(t, err)
	mortal := httptest.NewServer(httputil.NewSingleHostReverseProxy(target))
	defer mortal.Close()

	args := []string{
		"audit", "feed", "--all-tenants", "--kind", "role", "--addr", mortal.URL + "," + node.URL,
		"--token", node.AdminToken(), "--position-file", filepath.Join(t.TempDir(), "position"),
	}
	program := testsuite.Keyraft(t)
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Patience)
	defer cancel()
	follower := exec.CommandContext(ctx, program, append(args, "--follow")...)
	out, err := follower.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, follower.Start())
	lines := bufio.NewScanner(out)
	for i, prefix := range []string{"", "/t/acme", ""} {
		admin.Await(201, "POST", prefix+"/admin/v1/roles", fmt.Sprintf(`{"name":"r%d"}`, i))
		require.True(t, lines.Scan())
		assert.Contains(t, lines.Text(), fmt.Sprintf(`"target":"r%d"`, i))
		mortal.Config.Close()
	}
	require.NoError(t, follower.Process.Signal(os.Interrupt))
	require.NoError(t, follower.Wait())

	admin.Await(201, "POST", "/admin/v1/roles", `{"name":"later"}`)
	resumed := admin.expectCLI(0, args...)
	assert.Contains(t, resumed, `"target":"later"`)
	assert.Equal(t, 1, strings.Count(resumed, "\n"))
	assert.Contains(t, admin.runCLI("audit", "feed", "--follow", "--after", "1-0123456789abcdef0123").err, "position_unknown")
}
