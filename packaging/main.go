// Command packaging builds a release from the tag at HEAD into the folder dist. "make release" runs it in the
// root of the repository (docs/internals/releasing.md, ADR 44).
//
// It calls goreleaser, helm, syft and cosign in order, and builds the OCI image with go-containerregistry. Two
// runs on one tag give the same bytes, except for the signature. It publishes nothing.
//
// It is a separate module, to keep its dependencies out of Keyraft's go.mod.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/mod/semver"
)

// Folders, relative to the root of the repository. goreleaser.yaml names the work folder too.
const (
	distDir = "dist"
	workDir = "build/release"
	// outDir becomes distDir at the end, so that a failed run leaves nothing that looks like a release.
	outDir = workDir + "/out"
)

// release describes what is being built.
type release struct {
	version   string    // the tag without its "v"
	commit    string    // full hash
	date      time.Time // of the commit; every file gets this time
	key       string    // cosign's private key: a file or a KMS address
	platforms []string  // such as "linux/amd64"; empty means all
	libraries string    // folder with the image's C libraries, one conda environment for each architecture
	binaries  []binary  // set by buildPackages
}

func main() {
	key := flag.String("key", "", "cosign's private key: a file or a KMS address")
	platforms := flag.String("platforms", "", "build only these platforms, such as linux/amd64,darwin/arm64")
	libraries := flag.String("libraries", "build/release-tools/image", "where 'make release-tools' has put the image's C libraries")
	flag.Parse()
	r := &release{key: *key, libraries: *libraries}
	r.platforms = strings.FieldsFunc(*platforms, func(c rune) bool { return c == ',' || c == ' ' })
	if err := r.build(); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
	fmt.Printf("Keyraft %s is in %s/. docs/internals/releasing.md says how to publish it.\n", r.version, distDir)
}

// build checks all preconditions, and then runs the steps.
func (r *release) build() error {
	if err := errors.Join(r.readTag(), checkTools(), r.checkKey()); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(distDir), os.RemoveAll(workDir), os.MkdirAll(outDir, 0o755)); err != nil {
		return err
	}
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"public key", r.writePublicKey}, // first, so that a wrong password fails before the long steps
		{"manual pages and shell completion", r.writeManuals},
		{"binaries, archives and packages", r.buildPackages},
		{"OCI image", r.buildImage},
		{"Helm chart", r.packageChart},
		{"SBOMs", r.writeSBOMs},
		{"checksums and signature", r.signChecksums},
	} {
		fmt.Println("==", step.name)
		if err := step.run(); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return os.Rename(outDir, distDir)
}

// readTag sets the version, commit and date. It fails unless the working tree is exactly a tagged commit.
func (r *release) readTag() error {
	// Without the suffix rule, git would sort v1.0.0-rc.1 above v1.0.0.
	tags, err := r.run("git", "-c", "versionsort.suffix=-", "tag", "--points-at", "HEAD", "--sort=-version:refname", "--list", "v*")
	if err != nil {
		return err
	}
	tag, _, _ := strings.Cut(tags, "\n")
	if tag == "" || semver.Canonical(tag) != tag {
		return errors.New("HEAD has no tag like v1.2.3 or v1.2.3-rc.1; create one with: git tag -a v1.2.3")
	}

	changes, err := r.run("git", "status", "--porcelain", "--untracked-files=normal")
	if err != nil {
		return err
	}
	if changes != "" {
		return fmt.Errorf("the working tree differs from %s; commit or remove these files:\n%s", tag, changes)
	}

	head, err := r.run("git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return err
	}
	commit, seconds, _ := strings.Cut(strings.TrimSpace(head), " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return err
	}

	r.version = tag[1:]
	r.commit = commit
	r.date = time.Unix(unix, 0).UTC()
	return nil
}

// outPath returns the path of the release's file that ends in suffix.
func (r *release) outPath(suffix string) string {
	return filepath.Join(outDir, "keyraft_"+r.version+"_"+suffix)
}

// run runs a program and returns its standard output. The error includes all that the program has printed.
func (r *release) run(program string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	// These values replace the caller's, because each of them changes the bytes of the result.
	cmd.Env = append(os.Environ(),
		"CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false", "GOWORK=off", "GOAMD64=v1", "GOARM64=v8.0",
		"GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH, "TZ=UTC",
		"SOURCE_DATE_EPOCH="+strconv.FormatInt(r.date.Unix(), 10), "RELEASE_VERSION="+r.version,
		"RELEASE_DATE="+r.date.Format(time.RFC3339), "SYFT_CHECK_FOR_APP_UPDATE=false")
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", program, err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// writeFile writes a file with the commit's time, and creates its folder.
func (r *release) writeFile(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path, data, 0o644); err != nil {
		return err
	}
	return os.Chtimes(path, r.date, r.date)
}

// copyFile copies a file like writeFile.
func (r *release) copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return r.writeFile(to, data)
}
