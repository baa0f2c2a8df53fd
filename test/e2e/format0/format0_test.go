package format0

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/logstore"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/format0"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/server"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const restorePath = "/admin/v1/cluster/snapshot?foreign=true"

// recording is an unpacked copy of one build's data.
type recording struct {
	t   *testing.T
	dir string
	// now begins shortly after the recording, so that its counts and certificates never grow old.
	now func() time.Time
}

func unpack(t *testing.T, commit string) recording {
	t.Helper()
	archive, err := zip.OpenReader(filepath.Join("testdata", commit+".zip"))
	require.NoError(t, err)
	defer func() { _ = archive.Close() }()

	shift := time.Until(archive.File[0].Modified.Add(time.Minute))
	r := recording{t, t.TempDir(), func() time.Time { return time.Now().Add(shift) }}
	require.NoError(t, os.CopyFS(r.dir, archive))
	require.NoError(t, os.Chmod(r.path("seal.key"), 0o600))
	return r
}

func (r recording) path(name string) string { return filepath.Join(r.dir, name) }

func (r recording) read(name string) []byte {
	r.t.Helper()
	content, err := os.ReadFile(r.path(name))
	require.NoError(r.t, err)
	return content
}

func (r recording) flags() map[string]string {
	return map[string]string{
		"issuer": "https://id.example", "seal-key-file": r.path("seal.key"), "node-id": "n1", "bootstrap": "true",
		"api-addr": "127.0.0.1:0", "cluster-addr": "127.0.0.1:0", "gossip-addr": "127.0.0.1:0",
	}
}

// start runs a node of this build in a recorded folder, or in an empty one if that is "".
func (r recording) start(folder string) *apitest.Node {
	r.t.Helper()
	flags := r.flags()
	if folder != "" {
		flags["data-dir"] = r.path(folder)
	}
	return apitest.StartWith(r.t, flags, func(cfg *server.Config) { cfg.Now = r.now })
}

// describeFolder returns a line for everything in dir, with the time of its last change and a hash of its bytes.
func describeFolder(t *testing.T, dir string) string {
	t.Helper()
	var lines strings.Builder
	require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		var content []byte
		if !info.IsDir() {
			content, err = os.ReadFile(path)
		}
		fmt.Fprintf(&lines, "%s %v %v %x\n", path, info.Mode(), info.ModTime(), sha256.Sum256(content))
		return err
	}))
	return lines.String()
}

// requireRefused gives a folder to everything that opens one.
func (r recording) requireRefused(folder string, cause error) {
	t, dir := r.t, r.path(folder)
	before := describeFolder(t, dir)

	flags := r.flags()
	flags["data-dir"] = dir
	cfg, err := server.LoadConfig(flags)
	require.NoError(t, err)
	_, errStart := server.New(t.Context(), cfg)
	_, errRepair := cluster.RepairFolder(dir)
	_, errRescue := cluster.RescueData(dir, io.Discard, cluster.RescueOptions{Scratch: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})

	for _, err := range []error{errStart, errRepair, errRescue} {
		require.ErrorIs(t, err, cause)
		assert.NotContains(t, err.Error(), "damage")
	}
	assert.Equal(t, before, describeFolder(t, dir))
}

func TestAnEarlierFolderIsRefusedUntouched(t *testing.T) {
	t.Parallel()
	for name, cause := range map[string]error{
		"67243c64/full-stopped":  format0.ErrFormat0,
		"67243c64/full-killed":   format0.ErrFormat0,
		"631b82bb/full-stopped":  command.ErrUnreleased,
		"631b82bb/full-killed":   format0.ErrFormat0, // its log alone does not tell, and the restore refuses its backup
		"631b82bb/plain-stopped": command.ErrUnreleased,
		"ed6553b1/full-stopped":  command.ErrUnreleased,
		"ed6553b1/full-killed":   command.ErrUnreleased,
		"ed6553b1/plain-stopped": command.ErrUnreleased,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			commit, folder, _ := strings.Cut(name, "/")
			unpack(t, commit).requireRefused(folder, cause)
		})
	}
}

func TestAFolderWithFormat0OnlyInItsSnapshotIsRefused(t *testing.T) {
	t.Parallel()
	r := unpack(t, "67243c64")
	require.NoError(t, os.MkdirAll(r.path("plain-killed/snapshots/2-200-1"), 0o700))
	require.NoError(t, os.WriteFile(r.path("plain-killed/snapshots/2-200-1/state.bin"), r.read("full.snap"), 0o600))

	r.requireRefused("plain-killed", format0.ErrFormat0)
}

func TestANodeInstallsNoSnapshotOfFormat0(t *testing.T) {
	t.Parallel()
	machine, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { t.Error(err) }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { assert.NoError(t, machine.Close()) }()

	require.ErrorIs(t, machine.Restore(bytes.NewReader(unpack(t, "67243c64").read("full.snap"))), format0.ErrFormat0)
	assert.Zero(t, machine.View().Index())
}

func TestANodeAppliesNoAPIOfFormat0(t *testing.T) {
	t.Parallel()
	var halt error
	machine, err := fsm.Open(fsm.Config{Dir: t.TempDir(), Halt: func(err error) { halt = err }, Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer func() { assert.NoError(t, machine.Close()) }()

	require.NoError(t, logstore.EachCommand(unpack(t, "67243c64").path("full-killed/raft.db"), func(entry []byte) error {
		machine.Apply(machine.View().Index()+1, 1, entry)
		return nil
	}))

	require.ErrorIs(t, halt, format0.ErrFormat0)
	apis, err := machine.View().ListAPIs("default", "", 1)
	require.NoError(t, err)
	assert.Empty(t, apis)
}

func TestAFolderWithoutChangedRowsOpens(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"67243c64/plain-stopped", "67243c64/plain-killed", "631b82bb/plain-killed"} {
		// One after the other, because two copies of a node both ask for its former port.
		t.Run(name, func(t *testing.T) {
			commit, folder, _ := strings.Cut(name, "/")
			r := unpack(t, commit)
			svc := apitest.NewClient(t, r.start(folder).URL, apitest.BasicAuth("svc", strings.TrimSpace(string(r.read("plain.secret")))))

			assert.Equal(t, "read", svc.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("scope"))
		})
	}
}

func TestAnOlderBackupIsRefusedWithTheTrueCause(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{"631b82bb", "ed6553b1"} {
		r := unpack(t, commit)
		admin := r.start("").Admin(t)
		for _, file := range []string{"full.snap", "plain.snap"} {
			_, _, err := fsm.InspectSealed(bytes.NewReader(r.read(file)), func([]byte) {})
			require.ErrorIs(t, err, command.ErrUnreleased, "%s %s", commit, file)

			refusal := admin.Await(422, "POST", restorePath, r.read(file)).Body
			assert.Contains(t, refusal, "older than format 0")
			assert.NotContains(t, refusal, "damage")
		}
	}
}

func latestView(t *testing.T, n *apitest.Node) *state.View {
	t.Helper()
	v, err := n.View(t.Context(), state.Linearizable)
	require.NoError(t, err)
	return v
}

func TestABackupWithoutAPIsGetsItsLookups(t *testing.T) {
	t.Parallel()
	r := unpack(t, "67243c64")
	n := r.start("")
	n.Admin(t).Await(200, "POST", restorePath, r.read("plain.snap"))

	isTaken, err := latestView(t, n).IsAddressInUse("default", "alice@example.com")
	require.NoError(t, err)
	assert.True(t, isTaken)
}

func TestABackupOfFormat0IsConverted(t *testing.T) {
	t.Parallel()
	r := unpack(t, "67243c64")
	n := r.start("")
	admin := n.Admin(t)

	rehearsal := admin.Await(200, "POST", restorePath+"&dry_run=true", r.read("full.snap"))
	admin.Expect(404, "GET", "/admin/v1/apis/orders", nil)
	restored := admin.Await(200, "POST", restorePath, r.read("full.snap"))
	require.Equal(t, rehearsal.JSON["warnings"], restored.JSON["warnings"])

	checkListed(t, restored)
	checkRecords(t, latestView(t, n))
	r.checkUsage(admin) // before the calls add to it
	r.checkCalls(n, admin)
	checkBin(t, n, admin)
}

func checkListed(t *testing.T, restored apitest.Response) {
	t.Helper()
	var listed []string
	for _, warning := range restored.JSON["warnings"].([]any) {
		if text, ok := strings.CutPrefix(warning.(string), `format 0, tenant "default": `); ok {
			listed = append(listed, strings.Split(text, " is ")[0])
		}
	}
	assert.ElementsMatch(t, []string{
		`the API "shop-open"`, `the API "pay"`, `the API "blog"`, `the subscription of the client "bare" to the API "orders"`, `the user "paul"`,
	}, listed)
}

func checkRecords(t *testing.T, v *state.View) {
	t.Helper()
	api := func(name string) *state.API {
		found, err := v.API("default", name)
		require.NoError(t, err)
		return found
	}
	assert.Equal(t, "All orders", api("orders").GetDescription())
	assert.Equal(t, "help@example.com", api("orders").GetContactEmail())
	assert.Equal(t, []string{"team"}, api("orders").GetClaimHeaders())
	assert.True(t, api("keys-only").GetTokensOff())
	assert.True(t, api("pay").GetDisabledByAdmin())
	assert.Equal(t, "https://pay.internal", api("pay").GetBackend())
	assert.Equal(t, "/moved", api("drafted").AsWritten().GetContext())
	assert.Equal(t, api("drafted").GetOwner(), api("drafted").AsWritten().GetOwner())

	deleted, err := v.Deletion("default", state.RefAPI, "purged")
	require.NoError(t, err)
	assert.Len(t, deleted.GetApi().GetNormalAudience(), 1)
	assert.Empty(t, deleted.GetApi().GetOwner())

	assert.Equal(t, map[string]string{
		"Full": "active: [orders:read orders:write], asks []", "Narrow": "active: [orders:read], asks []",
		"Sandbox": "active: [orders:read orders:write], asks [] and waits", "More": "active: [orders:read], asks [orders:write] and waits",
		"Asks": "requested: [], asks [orders:read orders:write] and waits", "Declined": "declined: [], asks []",
		"Blocked": "blocked: [orders:read orders:write], asks []",
	}, describeSubscriptions(t, v, "orders"))
	assert.NoError(t, v.CheckLookups())
}

// describeSubscriptions sums up those of applications, by their names.
func describeSubscriptions(t *testing.T, v *state.View, name string) map[string]string {
	t.Helper()
	api, err := v.API("default", name)
	require.NoError(t, err)
	all, err := v.SubscriptionsTo("default", name)
	require.NoError(t, err)

	texts := map[string]string{}
	for _, s := range all {
		app, err := v.Application("default", strings.TrimPrefix(s.GetHolder(), "app/"))
		require.NoError(t, err)
		if app == nil {
			continue
		}
		texts[app.GetName()] = fmt.Sprintf("%s: %v, asks %v", s.State(), s.GetGranted().ScopesAt(api), s.GetAsked().ScopesAt(api))
		if s.IsWaiting() {
			texts[app.GetName()] += " and waits"
		}
	}
	return texts
}

// usage holds the figures that format 0 had.
type usage struct {
	Total, Others figures
	Subscribers   []struct {
		Application string
		figures
	}
}

type figures struct{ Accepted, Refused, Throttled int }

func (r recording) checkUsage(admin *apitest.Client) {
	for _, api := range []string{"orders", "notes", "metered"} {
		for _, by := range []string{"hour", "day", "month"} {
			var want, got usage
			require.NoError(r.t, json.Unmarshal(r.read("usage-"+api+"-"+by+".json"), &want))
			require.NoError(r.t, json.Unmarshal([]byte(admin.Await(200, "GET", "/admin/v1/apis/"+api+"/usage?by="+by, nil).Body), &got))

			require.NotZero(r.t, want.Total.Accepted)
			assert.Equal(r.t, want.Total, got.Total, "%s by %s", api, by)
			assert.Equal(r.t, want.Others, got.Others, "%s by %s", api, by)
			assert.ElementsMatch(r.t, want.Subscribers, got.Subscribers, "%s by %s", api, by)
		}
	}
}

// call is a request with the answer of the recorded build. It has an API key as its secret, or else a client's and her form for a token.
type call struct {
	Caller, Secret, Form, API, Method, Path string
	Status                                  int
}

func (r recording) checkCalls(n *apitest.Node, admin *apitest.Client) {
	t := r.t
	g := r.startGateway(n, admin)
	tokens := map[string]string{}

	for lines := json.NewDecoder(bytes.NewReader(r.read("calls.json"))); lines.More(); {
		var c call
		require.NoError(t, lines.Decode(&c))
		request := core.Request{API: c.API, Method: c.Method, URL: c.Path, APIKey: c.Secret}
		if c.Form != "" {
			if _, isKnown := tokens[c.Caller+c.Form]; !isKnown {
				answer := admin.AsClient(c.Caller, c.Secret).Send("POST", "/oauth2/token", "grant_type=client_credentials&"+c.Form)
				require.Contains(t, []int{200, 400}, answer.Status, answer.Body)
				tokens[c.Caller+c.Form] = answer.Field("access_token")
			}
			request.APIKey = ""
			request.Token = tokens[c.Caller+c.Form]
		}

		_, err := g.Validate(t.Context(), request)
		passed := c.Status < 300
		if !passed || c.API == "shop-open" { // which the restore has listed
			assert.Error(t, err, "%+v", c)
			continue
		}
		assert.NoError(t, err, "%+v", c)
	}
}

func (r recording) startGateway(n *apitest.Node, admin *apitest.Client) *core.Gateway {
	t := r.t
	credential := admin.Await(201, "POST", "/admin/v1/gateways", `{"name":"new"}`).Field("credential")
	g, err := core.New(core.Config{
		Nodes: []string{n.URL}, Credential: func(context.Context) (string, error) { return credential, nil }, MaxStaleness: time.Hour,
		Clock: core.Clock{Now: r.now},
	})
	require.NoError(t, err)

	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(t.Context()) }) // it ends with the test
	t.Cleanup(running.Wait)
	head := latestView(t, n).Head()
	testwait.Until(t, "the gateway to catch up", func() bool { return g.IsFresh() && g.Status().Head >= head })
	return g
}

func checkBin(t *testing.T, n *apitest.Node, admin *apitest.Client) {
	t.Helper()
	admin.Await(200, "POST", "/admin/v1/apis/gone/undelete", nil)
	assert.Equal(t, map[string]string{"Narrow": "active: [orders:read], asks []", "Blocked": "blocked: [orders:read orders:write], asks []"},
		describeSubscriptions(t, latestView(t, n), "gone"))

	binned, _, err := latestView(t, n).FindInBin("default", state.BinApplication, state.Query{Limit: 10})
	require.NoError(t, err)
	require.Len(t, binned, 1)
	admin.Await(200, "POST", "/devportal/v1/applications/"+binned[0].GetId()+"/undelete", nil)
	assert.Equal(t, "active: [orders:read orders:write], asks []", describeSubscriptions(t, latestView(t, n), "orders")["Binned"])
}
