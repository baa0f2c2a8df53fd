package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/mod/module"
	"golang.org/x/mod/zip"
)

// repositoryFile is a file of the repository, in the form that package zip takes.
type repositoryFile string

func (f repositoryFile) Path() string                 { return string(f) }
func (f repositoryFile) Lstat() (fs.FileInfo, error)  { return os.Lstat(filepath.Join("..", string(f))) }
func (f repositoryFile) Open() (io.ReadCloser, error) { return os.Open(filepath.Join("..", string(f))) }

// newModuleProxy writes a module proxy that serves the tracked files as version m, and returns its folder.
func newModuleProxy(t *testing.T, m module.Version) string {
	t.Helper()
	var files []zip.File
	for _, name := range trackedFiles(t) {
		files = append(files, repositoryFile(name))
	}
	var archive bytes.Buffer
	check(t, zip.Create(&archive, m, files))
	proxy := t.TempDir()
	for name, text := range map[string]string{
		"list":              m.Version + "\n",
		m.Version + ".info": fmt.Sprintf(`{"Version":%q}`, m.Version),
		m.Version + ".mod":  readFile(t, "../go.mod"),
		m.Version + ".zip":  archive.String(),
	} {
		putFile(t, filepath.Join(proxy, m.Path, "@v", name), text)
	}
	return proxy
}

// TestGoInstall installs keyraft as a stranger does, without the Makefile. It checks the version, the portal and
// the metrics of the libraries, which depend on the versions in go.mod.
func TestGoInstall(t *testing.T) {
	m := module.Version{Path: "github.com/keyraft/keyraft", Version: "v0.1.0"}
	run(t, "go", "-C", "..", "list", "-deps", "./cmd/keyraft") // these two fill the module cache
	run(t, "go", "-C", "..", "mod", "graph")
	downloads := filepath.Join(strings.TrimSpace(run(t, "go", "env", "GOMODCACHE")), "cache", "download")
	bin := t.TempDir()
	// The invented version must stay out of the real module cache. With -trimpath, the build cache still serves
	// all dependencies. -gcflags only makes Keyraft's own packages compile faster.
	run(t, "env", "GOPROXY=file://"+newModuleProxy(t, m)+",file://"+downloads, "GOMODCACHE="+t.TempDir(), "GOBIN="+bin,
		"GOSUMDB=off", "GONOPROXY=none", "GOFLAGS=-trimpath -modcacherw",
		"go", "install", "-gcflags="+m.Path+"/...=-N -l -dwarf=false", "-ldflags=-w", m.Path+"/cmd/keyraft@latest")
	wantText(t, run(t, bin+"/keyraft", "version"), "keyraft "+m.Version+",")

	node := start(t, bin+"/keyraft", "server", "--dev", "--data-dir", t.TempDir(), "--api-addr", "127.0.0.1:0")
	node.awaitOutput(t, `"msg":"ready"`)
	var ready struct{ URL string }
	check(t, json.Unmarshal([]byte(regexp.MustCompile(`\{.*"msg":"ready".*\}`).FindString(readFile(t, node.log))), &ready))
	for path, patterns := range map[string][]string{
		"/metrics": {`(?m)^raft_apply `, `(?m)^raft_boltdb_\w+`, `(?m)^memberlist_\w+`, `keyraft_build_info\{.*"` + m.Version + `"`},
		"/portal":  {`<script`},
	} {
		eventually(t, func() error {
			answer, err := http.Get(ready.URL + path)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			body, err := io.ReadAll(answer.Body)
			for _, pattern := range patterns {
				if !regexp.MustCompile(pattern).Match(body) {
					return fmt.Errorf("%s has no %s", path, pattern)
				}
			}
			return err
		})
	}
}
