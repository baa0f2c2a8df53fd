package main

import (
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

//go:embed tools.yaml
var toolsFile string

// checkTools returns an error for each missing program. It only warns about another version, which works but
// may give other bytes.
func checkTools() error {
	var missing []error
	for _, tool := range []struct{ program, versionArg, home string }{
		{"goreleaser", "--version", "https://goreleaser.com"},
		{"helm", "version", "https://helm.sh"},
		{"syft", "--version", "https://github.com/anchore/syft"},
		{"cosign", "version", "https://github.com/sigstore/cosign"},
	} {
		want := regexp.MustCompile(tool.program + `=(\S+)`).FindStringSubmatch(toolsFile)[1]
		got, err := exec.Command(tool.program, tool.versionArg).CombinedOutput()
		switch {
		case err != nil:
			missing = append(missing, fmt.Errorf("%s is missing; run 'make release-tools', or get version %s from %s", tool.program, want, tool.home))
		case strings.Contains(string(got), "v0.0.0-"): // conda-forge's goreleaser does not know its version
		case !strings.Contains(string(got), want):
			fmt.Fprintf(os.Stderr, "warning: %s is not version %s, so others may fail to reproduce this release\n", tool.program, want)
		}
	}
	return errors.Join(missing...)
}
