package main

import (
	"bytes"
	"debug/elf"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// The versions that the test releases. The older one is a release candidate, which must sort first in deb and rpm.
const (
	oldVersion = "0.1.0-rc.1"
	newVersion = "0.1.0"
	platform   = "linux_" + runtime.GOARCH
)

// dist is the folder of a finished release.
type dist struct{ dir, version string }

func (d dist) path(suffix string) string {
	return filepath.Join(d.dir, "keyraft_"+d.version+"_"+suffix)
}

// TestRelease runs "make release" for this machine's platform in a copy of the repository, and uses the results.
func TestRelease(t *testing.T) {
	need(t, runtime.GOOS == "linux", "Linux")
	needPrograms(t, "goreleaser", "helm", "syft", "cosign", "crane")
	t.Setenv("COSIGN_PASSWORD", "test")
	key := filepath.Join(t.TempDir(), "release")
	run(t, "cosign", "generate-key-pair", "--output-key-prefix", key)
	repo := copyRepository(t)
	release := func(repo, umask string) error {
		_, err := try("sh", "-c", `umask $0 && exec "$@"`, umask, "make", "-C", repo,
			"release", "PLATFORMS=linux/"+runtime.GOARCH, "RELEASE_KEY="+key+".key")
		return err
	}
	wantRefusal := func(text string) {
		t.Helper()
		if err := release(repo, "022"); err == nil || !strings.Contains(err.Error(), text) {
			t.Fatalf("want a refusal with %q, got: %v", text, err)
		}
	}
	wantRefusal("HEAD has no tag")
	run(t, "git", "-C", repo, "tag", "v"+oldVersion)
	putFile(t, repo+"/stray.txt", "")
	wantRefusal("stray.txt")
	check(t, os.Remove(repo+"/stray.txt"))
	if _, err := try("env", "PATH=/nowhere", repo+"/bin/release"); err != nil {
		wantText(t, err.Error(), "goreleaser is missing; run 'make release-tools'", "cosign is missing", "RELEASE_KEY is not set")
	} else {
		t.Error("a release without tools has succeeded")
	}

	check(t, release(repo, "022"))
	older := dist{filepath.Join(t.TempDir(), "dist"), oldVersion}
	check(t, os.Rename(repo+"/dist", older.dir))
	run(t, "git", "-C", repo, "tag", "v"+newVersion)
	check(t, release(repo, "022"))
	newer := dist{repo + "/dist", newVersion}

	parallel := func(name string, test func(t *testing.T)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
	parallel("deb", func(t *testing.T) { testDeb(t, older, newer) })
	parallel("pods", func(t *testing.T) { testPods(t, older, newer) })
	parallel("signature", func(t *testing.T) { testSignature(t, newer, key+".pub") })
	parallel("archive", func(t *testing.T) { testArchive(t, newer) })
	parallel("reproducible", func(t *testing.T) {
		clone := filepath.Join(t.TempDir(), "another-name")
		run(t, "sh", "-c", `umask 077 && git clone --quiet "$0" "$1"`, repo, clone)
		check(t, release(clone, "077"))
		if first, second := readFile(t, newer.dir+"/checksums.txt"), readFile(t, clone+"/dist/checksums.txt"); first != second {
			t.Errorf("another folder, time and umask give other files:\n%s\n%s", first, second)
		}
	})
}

// copyRepository commits the tracked files, as they are now, to a new repository. Tags there harm nobody.
func copyRepository(t *testing.T) string {
	t.Helper()
	repo := t.TempDir()
	for _, name := range trackedFiles(t) {
		putFile(t, filepath.Join(repo, name), readFile(t, filepath.Join("..", name)))
	}
	run(t, "sh", "-ec", `cd "$0"; git init --quiet; git add --force .
		git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit --quiet -m test`, repo)
	return repo
}

// testSignature runs the commands of docs/operate/packages.md, and checks that they notice a change.
func testSignature(t *testing.T, d dist, publicKey string) {
	verify := func(list string) error {
		_, err := try("cosign", "verify-blob", "--key", publicKey, "--bundle", d.dir+"/checksums.txt.sigstore.json",
			"--insecure-ignore-tlog", list)
		return err
	}
	check(t, verify(d.dir+"/checksums.txt"))
	forged := filepath.Join(t.TempDir(), "checksums.txt")
	putFile(t, forged, readFile(t, d.dir+"/checksums.txt")+"0  another-file\n")
	if verify(forged) == nil {
		t.Error("the signature fits a changed list")
	}
	checked := run(t, "sh", "-c", `cd "$0" && sha256sum --check checksums.txt`, d.dir)
	wantText(t, checked, ".tar.gz: OK", ".deb: OK", ".rpm: OK", "oci.tar: OK", ".spdx.json: OK", "keyraft-"+d.version+".tgz: OK")
	if readFile(t, d.dir+"/cosign.pub") != readFile(t, publicKey) {
		t.Error("cosign.pub is not the public key")
	}
}

// testArchive checks the archive's files, and the SBOM that describes them.
func testArchive(t *testing.T, d dist) {
	dir := t.TempDir()
	files := run(t, "tar", "-xvf", d.path(platform+".tar.gz"), "-C", dir)
	wantText(t, files, "keyraft-signer\n", "README.md", "man/man1/keyraft-server.1.gz", "completions/keyraft.zsh", "completions/keyraft.ps1")
	wantText(t, run(t, dir+"/keyraft", "version"), "keyraft v"+d.version+",")
	program, err := elf.NewFile(bytes.NewReader([]byte(readFile(t, dir+"/keyraft"))))
	check(t, err)
	if program.Section(".interp") != nil {
		t.Error("keyraft is not a static binary")
	}
	wantText(t, run(t, "bash", "-c", `. "$0" && complete -p keyraft`, dir+"/completions/keyraft.bash"), "__start_keyraft")
	wantText(t, readFile(t, d.path(platform+".spdx.json")), `"SPDX-2.`, "pkg:golang/github.com/hashicorp/raft@v",
		"pkg:golang/stdlib@", "pkg:golang/github.com/ebitengine/purego@", "pkg:npm/react@")
}
