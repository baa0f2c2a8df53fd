package integrations

import (
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// skipMissing skips the test because a program is missing. With KEYRAFT_REQUIRE=all it fails instead.
func (g *guide) skipMissing(reason string) {
	g.t.Helper()
	g.result.skipped = reason
	testsuite.Missing(g.t, "%s", reason)
}

// requireProgram skips the test unless a program is on the PATH.
func (g *guide) requireProgram(name string) {
	g.t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		g.skipMissing("install " + name)
	}
}

// setVersion sets the version that the table shows. The first call counts.
func (g *guide) setVersion(version string) {
	if g.result.version == "" {
		g.result.version = version
	}
}

// requireDebian skips the test unless the Debian packages are installed. The table shows the version of the
// first package. The test does not install packages, because that would start their services on the machine.
func (g *guide) requireDebian(packages ...string) {
	g.t.Helper()
	for _, name := range packages {
		out, _ := exec.Command("dpkg-query", "-W", "-f", "${db:Status-Status} ${source:Upstream-Version}", name).Output()
		version, installed := strings.CutPrefix(string(out), "installed ")
		if !installed {
			g.skipMissing("install the Debian packages " + strings.Join(packages, " "))
		}
		g.setVersion(version)
	}
	g.addToPath("/usr/sbin")
}

// installConda installs a package from conda-forge, adds its programs to the PATH and returns its folder.
func (g *guide) installConda(name, version string) string {
	g.t.Helper()
	g.setVersion(version)
	dir := filepath.Join(g.installOnce("micromamba", `micromamba create -y -q -p "$PWD/env" -c conda-forge `+name+"="+version), "env")
	g.addToPath(filepath.Join(dir, "bin"))
	return dir
}

// installOnce is testsuite.InstallOnce for a script that needs the package manager tool.
func (g *guide) installOnce(tool, script string) string {
	g.t.Helper()
	g.requireProgram(tool)
	return testsuite.InstallOnce(g.t, script)
}
