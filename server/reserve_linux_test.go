package server_test

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// mountSmallDisk mounts a file system of 48 MiB. It skips the test if this user may not mount.
func mountSmallDisk(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=48m"); err != nil {
		testsuite.Missing(t, "this test must mount a tmpfs, which needs root: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// fillDisk grows a file in dir until the file system has only the given number of bytes free.
func fillDisk(t *testing.T, dir string, leave int64) {
	t.Helper()
	file, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	defer file.Close()
	var fs unix.Statfs_t
	require.NoError(t, unix.Statfs(dir, &fs))
	if _, err := file.Write(make([]byte, int64(fs.Bavail)*fs.Frsize-leave)); !errors.Is(err, unix.ENOSPC) {
		require.NoError(t, err)
	}
}

// awaitDiskLine waits until /readyz?verbose says ready, and its line about the disk contains text.
func awaitDiskLine(t *testing.T, c *apitest.Client, text string) {
	t.Helper()
	testwait.Until(t, "the line about the disk to say "+text, func() bool {
		var report struct {
			Checks []struct {
				Name, Reason string
				OK           bool
			}
		}
		r := c.Send("GET", "/readyz?verbose", nil)
		require.NoError(t, json.Unmarshal([]byte(r.Body), &report))
		for _, check := range report.Checks {
			if check.Name == "disk_space" {
				return r.Status == 200 && check.OK == (text == "") && strings.Contains(check.Reason, text)
			}
		}
		return false
	})
}

// TestARealDiskFills lets another program fill a real file system, and empty it again. The reserve shrinks
// to 4 MiB of ballast and to watermarks at 8 and 2 MiB.
func TestARealDiskFills(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	disk := mountSmallDisk(t)
	ballast := filepath.Join(disk, "data", "ballast")
	hasBallast := func() bool {
		var stat unix.Stat_t
		return unix.Stat(ballast, &stat) == nil && stat.Blocks*512 == 4<<20
	}
	admin := apitest.Start(t, map[string]string{"dev": "true", "data-dir": filepath.Dir(ballast), "storage-ballast": "256MiB"}).Admin(t)
	newClient := func(id, format string) *apitest.Client {
		made := admin.Await(201, "POST", "/admin/v1/clients", `{"client_id":"`+id+`","access_token_format":"`+format+`"}`)
		return admin.As(apitest.BasicAuth(id, made.Field("client_secret")))
	}
	const grant = "grant_type=client_credentials"
	jwt, opaque := newClient("jwt", "jwt"), newClient("opaque", "opaque")
	first := opaque.Await(200, "POST", "/oauth2/token", grant).Field("access_token")
	second := opaque.Await(200, "POST", "/oauth2/token", grant).Field("access_token")
	user := admin.Await(201, "POST", "/admin/v1/users", `{"username":"ada","password":"a long enough phrase 42"}`).Field("id")
	admin.Await(200, "PATCH", "/admin/v1/tenants/default", `{"grant_types":["client_credentials","password","refresh_token"]}`)
	made := admin.Await(201, "POST", "/admin/v1/clients", `{"client_id":"app","grant_types":["password","refresh_token"],"refresh_grace":0}`)
	app := admin.As(apitest.BasicAuth("app", made.Field("client_secret")))
	const login = "grant_type=password&username=ada&password=a+long+enough+phrase+42"
	refresh := func(token string) string { return "grant_type=refresh_token&refresh_token=" + token }
	stolen := app.Await(200, "POST", "/oauth2/token", login).Field("refresh_token")
	thief := app.Await(200, "POST", "/oauth2/token", refresh(stolen)).Field("refresh_token")
	thief = app.Await(200, "POST", "/oauth2/token", refresh(thief)).Field("refresh_token")
	assertRefused := func(c *apitest.Client, path, body string) {
		t.Helper()
		r := c.Await(503, "POST", path, body)
		assert.Contains(t, r.Body, "nearly full", path)
		assert.NotEmpty(t, r.Header.Get("Retry-After"), path)
	}
	assertActive := func(token string, want bool) {
		t.Helper()
		assert.Equal(t, want, opaque.Await(200, "POST", "/oauth2/introspect", "token="+token).JSON["active"])
	}
	awaitDiskLine(t, admin, "")
	testwait.Until(t, "the ballast", hasBallast)
	require.NoError(t, os.Remove(ballast)) // "to save space"
	testwait.Until(t, "a new ballast", hasBallast)

	fillDisk(t, disk, 6<<20)
	awaitDiskLine(t, admin, "storage.low_space")
	assertRefused(opaque, "/oauth2/token", grant)
	assertRefused(admin, "/admin/v1/clients", `{"client_id":"late"}`)
	jwt.Await(200, "POST", "/oauth2/token", grant)
	opaque.Await(200, "POST", "/oauth2/revoke", "token="+first)
	assertActive(first, false)
	assertRefused(app, "/oauth2/token", refresh(thief))
	app.Await(400, "POST", "/oauth2/token", refresh(stolen)) // a replay still revokes
	app.Await(400, "POST", "/oauth2/token", refresh(thief))
	admin.Await(204, "DELETE", "/admin/v1/users/"+user+"/logins", nil)
	admin.Await(201, "POST", "/admin/v1/cluster/join-tokens", `{}`)

	fillDisk(t, disk, 1<<20)
	awaitDiskLine(t, admin, "storage.full_space")
	testwait.Until(t, "the ballast to be given back", func() bool { return !hasBallast() })
	assertRefused(opaque, "/oauth2/revoke", "token="+second)
	jwt.Await(200, "POST", "/oauth2/token", grant)
	assertActive(second, true)
	assertRefused(app, "/oauth2/token", "grant_type=password&username=ada&password=wrong")
	r := admin.Send("GET", "/admin/v1/cluster/snapshot", nil)
	assert.Equal(t, 200, r.Status, "the backup: %s", r.Body)

	require.NoError(t, os.Remove(filepath.Join(disk, "filler")))
	awaitDiskLine(t, admin, "")
	opaque.Await(200, "POST", "/oauth2/token", grant)
	admin.Await(201, "POST", "/admin/v1/clients", `{"client_id":"late"}`)
	assertActive(first, false)
	testwait.Until(t, "the ballast to return", hasBallast)
}
