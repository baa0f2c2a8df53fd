// Package testsigner gives tests a real SoftHSM token and the real program keyraft-signer.
package testsigner

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// PIN is the user PIN of every token.
const PIN = "pin-7f3a9c51"

// Device is a SoftHSM token in a temporary folder.
type Device struct {
	URI     string // for the setting keys.signers
	Program string // for keys.signer_program: a script that records its start, and runs keyraft-signer
	PINFile string

	t           *testing.T
	dir, module string
}

// New creates an empty token. The test must have joined a suite that installs SoftHSM.
func New(t *testing.T) *Device {
	t.Helper()
	d := &Device{t: t, dir: t.TempDir(), module: "/usr/lib/softhsm/libsofthsm2.so"}
	testsuite.Program(t, "softhsm2-util", "softhsm2")
	testsuite.Program(t, "pkcs11-tool", "opensc")
	bin := testsuite.Signer(t)

	d.Program = d.path("signer.sh")
	d.PINFile = d.path("pin")
	d.URI = "pkcs11:token=test?module-path=" + d.module + "&pin-source=" + d.PINFile
	d.check(os.Mkdir(d.path("tokens"), 0o700))
	d.check(os.WriteFile(d.PINFile, []byte(PIN+"\n"), 0o600))
	d.check(os.WriteFile(d.path("conf"), []byte("directories.tokendir = "+d.path("tokens")+"\n"), 0o600))

	script := fmt.Sprintf("#!/bin/sh\nenv >'%s'\necho $$ >>'%s'\nSOFTHSM2_CONF='%s' exec '%s' \"$@\"\n", d.path("env"), d.path("pids"), d.path("conf"), bin)
	d.check(os.WriteFile(d.path("text"), []byte(script), 0o600))
	// A process that another test starts meanwhile could inherit a file that is open for writing (ETXTBSY).
	d.run("install", d.path("text"), d.Program)
	d.run("softhsm2-util", "--init-token", "--free", "--label", "test", "--pin", PIN, "--so-pin", "12345678")
	return d
}

func (d *Device) path(name string) string { return filepath.Join(d.dir, name) }

func (d *Device) check(err error) {
	d.t.Helper()
	require.NoError(d.t, err)
}

func (d *Device) run(program string, args ...string) string {
	d.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "SOFTHSM2_CONF="+d.path("conf"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

// RunTool runs OpenSC's pkcs11-tool as the token's user, and returns its output.
func (d *Device) RunTool(args ...string) string {
	d.t.Helper()
	return d.run("pkcs11-tool", append([]string{"--module", d.module, "--token-label", "test", "--login", "--pin", PIN}, args...)...)
}

// Unplug takes the token away from all processes, and returns the function that brings it back.
func (d *Device) Unplug() (plugIn func()) {
	d.check(os.Rename(d.path("tokens"), d.path("away")))
	return func() { d.check(os.Rename(d.path("away"), d.path("tokens"))) }
}

// SignalLatest sends a signal, such as KILL or STOP, to the process that Program has started last.
func (d *Device) SignalLatest(signal string) {
	d.t.Helper()
	text, err := os.ReadFile(d.path("pids"))
	d.check(err)
	pids := strings.Fields(string(text))
	pid, err := strconv.Atoi(pids[len(pids)-1])
	d.check(err)
	d.run("sh", "-c", fmt.Sprintf("kill -%s %d || true", signal, pid)) // on a busy machine, a timeout may have ended it
	if signal == "STOP" {
		testwait.Until(d.t, "all its threads have stopped", func() bool { return !hasRunningThread(pid) })
	}
}

// hasRunningThread reports false also if the process is gone, or if the system has no /proc.
func hasRunningThread(pid int) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	return slices.ContainsFunc(threads, func(file string) bool {
		status, err := os.ReadFile(file)
		return err == nil && !strings.Contains(string(status), "(stopped)") && !strings.Contains(string(status), "(zombie)")
	})
}

// ReadEnviron returns the environment that Program got at its last start.
func (d *Device) ReadEnviron() string {
	d.t.Helper()
	text, err := os.ReadFile(d.path("env"))
	d.check(err)
	return string(text)
}

// SignalDevice sends a signal to the process that has loaded SoftHSM, and not to the one for OpenSSL.
func (d *Device) SignalDevice(signal string) {
	d.t.Helper()
	d.run("sh", "-c", fmt.Sprintf(`for p in $(cat '%s'); do if grep -qs softhsm /proc/$p/maps; then kill -%s $p; fi; done`, d.path("pids"), signal))
}
