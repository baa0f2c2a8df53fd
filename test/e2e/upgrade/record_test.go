package upgrade

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// The files of one recording in testdata, and the names in its archive.
const (
	manifestFile  = "manifest.json"
	archiveFile   = "data.zip"
	killedFolder  = "killed"
	stoppedFolder = "stopped"
	earlyFolder   = "early" // from format 3 on
	backupFile    = "backup.snap"
	shownFile     = "shown.json"
)

// absentNode is a stopped non-voter of each recorded cluster. It holds the cluster at the release's feature
// level, as the last node of a rolling upgrade does.
const absentNode = "absent"

// manifest describes a recording.
type manifest struct {
	secrets
	Commit     string    `json:"commit"` // whose program has made it
	RecordedAt time.Time `json:"recorded_at"`
	// Replayed holds the hashTables of the state that the release itself gets from each folder's log.
	Replayed map[string]map[string]string `json:"replayed"`
	Format   format                       `json:"format"`
}

// shown is what the recorded release has shown of its data, and what its sources have promised.
type shown struct {
	Contents []contents `json:"contents"`
	Lists    lists      `json:"lists"`
	// Authenticator is the TOTP secret of the user bob.
	Authenticator string `json:"authenticator"`
	// Federated is the refresh token of a user who has signed in at an OpenID provider.
	Federated string `json:"federated"`
	Frozen    frozen `json:"frozen"`
}

func readJSON[T any](t *testing.T, path string) (value T) {
	t.Helper()
	raw, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(raw, &value))
	return value
}

func writeJSON(t *testing.T, path string, value any) {
	t.Helper()
	text, err := json.MarshalIndent(value, "", " ")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, append(text, '\n'), 0o644))
}

// TestRecordFormat records the next format with the program of the commit in KEYRAFT_RECORD.
func TestRecordFormat(t *testing.T) {
	name := os.Getenv("KEYRAFT_RECORD")
	if name == "" {
		t.Skip("run make upgrade-data")
	}
	commit, err := findCommit(name)
	require.NoError(t, err)

	made := t.TempDir()
	record(t, build{name: commit, bin: buildCommit(t, commit)}, made)
	require.False(t, t.Failed())

	target := folderOfFormat(readJSON[manifest](t, filepath.Join(made, manifestFile)).Format.Level)
	require.NoDirExists(t, target, "a recording never changes")
	require.NoError(t, os.CopyFS(target, os.DirFS(made)))
}

// thisBuild is the name of the build that is being tested.
const thisBuild = "this build"

// build is the program of a commit, or of thisBuild.
type build struct{ name, bin string }

func (b build) readSource(file string) (string, error) {
	if b.name != thisBuild {
		return runGit("show", b.name+":"+file)
	}
	text, err := os.ReadFile(filepath.Join(repository, file))
	return string(text), err
}

// record writes test data of b to the folder target: a backup, the data folder of a killed node, and that folder after
// another start and an orderly stop. Both folders have a Raft snapshot, and log entries after it. That snapshot cuts the log, so a third
// folder is from before it.
func record(t *testing.T, b build, target string) {
	m := newMachine(t)
	n := m.bootstrap("n1", b.bin, "--raft-snapshot-log", "1MiB", "--outbound-allow", "127.0.0.1/32")
	// Tests of later builds call this node's address. No other test listens on this host.
	absent := n.invite(absentNode, "127.0.0.2", "nonvoter")
	absent.start(b.bin)
	absent.stop()

	s := n.site(t)
	out := manifest{secrets: m.secrets, Commit: b.name, Format: readFormat(t, b, s.readLevel()), Replayed: map[string]map[string]string{}}
	files := t.TempDir()
	seen := s.fillForRecording(n, b.bin, func() {
		n.stop()
		out.Replayed[earlyFolder] = n.copyFolder(b.bin, filepath.Join(files, earlyFolder))
		n.start(b.bin)
	})
	seen.Frozen = readFrozen(t, b)
	backup := s.takeBackup()
	checkEveryKindIsStored(t, backup)
	out.Format.checkNewFieldsAreStored(t, backup)
	require.NoError(t, os.WriteFile(filepath.Join(files, backupFile), backup, 0o600))
	writeJSON(t, filepath.Join(files, shownFile), seen)

	n.process.Kill()
	out.Replayed[killedFolder] = n.copyFolder(b.bin, filepath.Join(files, killedFolder))
	n.start(b.bin)
	n.stop()
	out.Replayed[stoppedFolder] = n.copyFolder(b.bin, filepath.Join(files, stoppedFolder))
	out.RecordedAt = time.Now().UTC()

	var archive bytes.Buffer
	w := zip.NewWriter(&archive)
	require.NoError(t, w.AddFS(os.DirFS(files)))
	require.NoError(t, w.Close())
	require.NoError(t, os.WriteFile(filepath.Join(target, archiveFile), archive.Bytes(), 0o644))
	writeJSON(t, filepath.Join(target, manifestFile), out)
}

// fillForRecording fills the cluster of n before and after a Raft snapshot, and sends calls through a gateway of the program bin.
func (s *site) fillForRecording(n *node, bin string, beforeSnapshot func()) (seen shown) {
	seen.Contents = append(seen.Contents, s.fill("early"))
	seen.Authenticator = s.enrollAuthenticator(seen.Contents[0])
	seen.Federated = s.signInAtOpenIDProvider(seen.Contents[0].Web)
	s.Await(200, "POST", "/admin/v1/keys/rotate", object{})
	beforeSnapshot()
	s.causeSnapshot(n.dir)
	seen.Contents = append(seen.Contents, s.fill("late"))

	edge, process := n.m.startGateway("gateway", bin, seen.Contents[0].Gateway, n)
	var statements []string
	for i := range seen.Contents {
		s.checkCalls(edge.Base, &seen.Contents[i])
		statements = append(statements, statementPath(seen.Contents[i], s.now()))
	}
	require.Zero(s.t, process.Terminate(patience), "the exit code of the gateway, which reports its last counts as it stops")

	// A node logs the counts that it holds when it stops.
	n.stop()
	n.start(bin)
	seen.Lists = s.readLists(statements...)
	return seen
}

// copyFolder copies the data folder of a node that does not run. It returns the hashTables of the state that the program
// bin gets from that folder.
func (n *node) copyFolder(bin, target string) map[string]string {
	t := n.m.t
	require.NoError(t, os.CopyFS(target, os.DirFS(n.dir)))

	rescued := filepath.Join(t.TempDir(), "rescued.snap")
	text, err := exec.Command(bin, "operator", "snapshot", "rescue", n.dir, rescued).CombinedOutput()
	require.NoError(t, err, "replay the log: %s", text)
	replayed, err := os.ReadFile(rescued)
	require.NoError(t, err)
	return hashTables(replayed)
}

// notFilled lists the tables of records that a recording leaves empty: work that is under way, and indexes that only a long
// history or a global key manager fills.
var notFilled = []string{"review of api keys", "change of api", "change of group", "pending change", "audit index", "reach"}

func checkEveryKindIsStored(t *testing.T, backup []byte) {
	t.Helper()
	counts := countRows(backup)
	for _, table := range state.Tables() {
		if table.Record != nil && !slices.Contains(notFilled, table.Name) {
			assert.Positive(t, counts[table.Name], "fill stores nothing in the table %q", table.Name)
		}
	}
}

// enrollAuthenticator creates the user bob with a second factor, and returns its secret.
func (s *site) enrollAuthenticator(c contents) string {
	s.t.Helper()
	s.create("/admin/v1/users", object{"username": "bob", "password": password})
	b := s.newBrowser()
	s.redeem(b, c.Web, s.signIn(b, c.Web, "bob"))
	p := b.Open(s.t, "/account/authenticator")
	secret := regexp.MustCompile(`\b[A-Z2-7]{32}\b`).FindString(p.Text)
	if secret == "" {
		s.t.Fatalf("the page shows no secret:\n%s", p.Text)
	}
	b.SubmitTo(s.t, p, "/account/authenticator", "code", testfactor.CodeAt(s.t, secret, s.now()))
	return secret
}

// causeSnapshot writes more than 1 MiB to the log, and waits for a Raft snapshot in the data folder dir. The
// entries compress well, so the test data stays small.
func (s *site) causeSnapshot(dir string) {
	s.t.Helper()
	var uris []string
	for i := range 20 {
		uris = append(uris, fmt.Sprintf("%s/%d/%s", callback, i, strings.Repeat("a", 900)))
	}
	s.create("/admin/v1/clients", object{"client_id": "large", "grant_types": []string{"authorization_code"}, "redirect_uris": uris})
	for i := range 60 {
		s.Await(200, "PATCH", "/admin/v1/clients/large", object{"client_name": fmt.Sprint("Large ", i)})
	}
	testwait.Until(s.t, "a Raft snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(dir, "snapshots", "*[0-9]")) // an unfinished one ends with .tmp
		return len(found) > 0
	})
}
