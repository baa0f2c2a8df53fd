package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// shell runs "keyraft operator" against a real node.
type shell struct {
	t                  *testing.T
	addr, token, stdin string
}

func newShell(t *testing.T, node *apitest.Node) shell {
	return shell{t: t, addr: node.URL, token: node.AdminToken()}
}

func (s shell) try(args string) cliResult {
	env := map[string]string{"KEYRAFT_ADDR": s.addr, "KEYRAFT_TOKEN": s.token}
	return cliCall{args: strings.Fields("operator " + args), env: env, stdin: s.stdin, deps: defaultDeps(nil, nil)}.run(s.t)
}

func (s shell) run(args string) string {
	s.t.Helper()
	got := s.try(args)
	require.Zero(s.t, got.code, got.err)
	return got.out
}

func (s shell) decode(args string, into any) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(s.run(args+" -o json")), into))
}

func (s shell) lastBackup() string {
	var status struct {
		Last admin.StoredBackup `json:"last_backup"`
	}
	s.decode("status", &status)
	return status.Last.Location
}

func (s shell) listBackups(folder string) (locations []string) {
	var list struct{ Items []admin.StoredBackup }
	s.decode("snapshot list "+folder, &list)
	for _, b := range list.Items {
		locations = append(locations, b.Location)
	}
	return locations
}

func TestOnlyAStoredSnapshotCountsAsABackup(t *testing.T) {
	t.Parallel()
	operator := newShell(t, apitest.StartDev(t))
	var created admin.TenantTokenMade
	operator.decode("admin-token create --backup-only", &created)
	job := operator
	job.token = created.Token

	whole := job.run("snapshot save -")
	assert.NoFileExists(t, "-")
	job.stdin = whole[:len(whole)-1]
	assert.Equal(t, 1, job.try("snapshot confirm -").code)
	assert.Empty(t, operator.lastBackup())
	job.stdin = whole
	job.run("snapshot confirm -")
	assert.Equal(t, "-", operator.lastBackup())
	assert.Contains(t, job.try("snapshot restore --yes -").err, "may only take backups")

	dir := t.TempDir()
	file := filepath.Join(dir, "a.snap")
	assert.Contains(t, job.run("snapshot save "+file), "needs the cluster's sealing key")
	assert.Equal(t, 2, job.try("snapshot save --keep 1 "+file).code)
	for range 3 {
		job.run("snapshot save --keep 2 " + dir)
	}
	assert.Len(t, job.listBackups(dir), 2)
	info, err := os.Stat(file)
	require.NoError(t, err)
	assert.Equal(t, os.FileMode(0o600), info.Mode().Perm())

	operator.stdin = whole
	operator.run("snapshot restore --yes -")
	assert.Equal(t, job.listBackups(dir)[0], operator.lastBackup(), "a restore keeps the record")
}

func TestBrokenSnapshotNeverReachesStandardOutput(t *testing.T) {
	t.Parallel()
	n := newFakeNode(t, map[string][]fakeResponse{"GET /admin/v1/cluster/snapshot": {{200, snapshotText, nil}}})
	got := n.runCLI(t, snapshotCall("save", "-"))
	assert.Equal(t, 1, got.code)
	assert.Empty(t, got.out)
}

func TestBackupsInS3RestoreANewCluster(t *testing.T) {
	testsuite.Join(t, "backups")
	endpoint := testpeer.StartS3(t)
	folder, named := "s3://backups/prod?endpoint="+endpoint, "s3://backups/prod/named.snap"
	t.Setenv("AWS_ENDPOINT_URL", endpoint)
	t.Setenv("AWS_ACCESS_KEY_ID", "writer")
	t.Setenv("AWS_SECRET_ACCESS_KEY", testpeer.S3Secret)
	t.Setenv("SEALING_KEY", strings.Repeat("0123456789abcdef", 4))
	flags := map[string]string{"dev": "true", "seal-key-env": "SEALING_KEY", "backup-to": folder, "backup-every": "744h", "backup-keep": "1"}
	first, second := apitest.Start(t, flags), apitest.Start(t, flags)
	old, fresh := newShell(t, first), newShell(t, second)
	testwait.Until(t, "both clusters have a scheduled backup", func() bool { return old.lastBackup() != "" && fresh.lastBackup() != "" })
	assert.ElementsMatch(t, []string{old.lastBackup(), fresh.lastBackup()}, old.listBackups(folder))
	old.run("snapshot restore --yes " + old.lastBackup())

	secret := first.Admin(t).Expect(201, "POST", "/admin/v1/clients", `{"client_id":"shop"}`).Field("client_secret")
	row := fmt.Appendf(nil, `{"actor":%q}`, bytes.Repeat([]byte("a"), 20_000))
	for range 100 { // enough for an upload in several parts
		rows := &command.AppendAudit{Tenant: "default", Rows: slices.Repeat([][]byte{row}, 5)}
		require.NoError(t, command.Propose(first.Propose).Commit(t.Context(), rows))
	}
	old.run("snapshot save " + named)
	assert.Contains(t, old.run("snapshot save --keep 1 "+folder), "old backups removed: 1")
	stored := []string{old.lastBackup(), fresh.lastBackup()}
	assert.Equal(t, stored, old.listBackups(folder))

	whole := old.run("snapshot save -")
	require.Greater(t, len(whole), 9<<20)
	dying := newFakeNode(t, map[string][]fakeResponse{"GET /admin/v1/cluster/snapshot": {{200, whole[:9<<20], nil}}})
	assert.Contains(t, dying.runCLI(t, snapshotCall("save", named)).err, "nothing was kept")
	old.run("snapshot inspect " + named)

	t.Setenv("AWS_ACCESS_KEY_ID", "reader")
	assert.Contains(t, old.try("snapshot save --keep 1 "+folder).err, "check the bucket's policy")
	assert.Equal(t, stored, old.listBackups(folder))
	assert.Equal(t, stored[0], old.lastBackup())

	fresh.run("snapshot restore --yes --foreign " + stored[0])
	second.Admin(t).AsClient("shop", secret).Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
}
