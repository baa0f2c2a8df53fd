// Package testpeer runs third-party servers for tests: LDAP directories, a Kerberos KDC and a Samba domain
// controller. They are the real Debian programs, run on loopback in a temporary folder, and stop when the
// test ends. Issuer is a fake authorization server.
//
// A test that starts one must have joined the suite that installs it; see package testsuite.
package testpeer

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// peerTimeout limits a server's startup and each helper command. It is long because busy machines are slow.
const peerTimeout = 8 * time.Minute

// Run runs a program and returns its combined output. It fails the test on error.
func Run(t testing.TB, env []string, program string, args ...string) string {
	t.Helper()
	out, err := TryRun(t, env, program, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", filepath.Base(program), strings.Join(args, " "), err, out)
	}
	return out
}

// TryRun runs a program and returns its combined output and error. An error does not fail the test.
func TryRun(t testing.TB, env []string, program string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// process is a running server process.
type process struct {
	cmd  *exec.Cmd
	out  lockedBuffer
	done chan struct{}
}

// start starts a server process that is killed when the test ends.
func start(t testing.TB, env []string, program string, args ...string) *process {
	t.Helper()
	p := &process{cmd: exec.Command(program, args...), done: make(chan struct{})}
	p.cmd.Env = append(os.Environ(), env...)
	p.cmd.Stdout = &p.out
	p.cmd.Stderr = &p.out
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // some have children
	p.cmd.WaitDelay = time.Second
	require.NoError(t, p.cmd.Start())
	go func() {
		defer close(p.done)
		_ = p.cmd.Wait() // it is killed
	}()
	t.Cleanup(p.killGroup)
	return p
}

// killGroup kills the server and its children, and waits for the server to exit.
func (p *process) killGroup() {
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL) // it may be gone
	<-p.done
}

// awaitListening waits until address accepts TCP connections.
func (p *process) awaitListening(t testing.TB, address string) {
	t.Helper()
	p.waitFor(t, "nothing listens at "+address, func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
}

// waitFor polls ok until it returns true. It fails the test if the server exits or peerTimeout passes.
// `otherwise` is the failure message for a timeout.
func (p *process) waitFor(t testing.TB, otherwise string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.After(peerTimeout); !ok(); {
		select {
		case <-tick.C:
		case <-p.done:
			t.Fatalf("%s ended at once:\n%s", p.cmd.Path, p.out.String())
		case <-end:
			t.Fatalf("%s: %s\n%s", p.cmd.Path, otherwise, p.out.String())
		}
	}
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// freePort returns a currently unused TCP port.
func freePort(t testing.TB) int {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer func() { _ = ln.Close() }()
	return ln.Addr().(*net.TCPAddr).Port
}

func write(t testing.TB, path, format string, args ...any) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
}

// shortTempDir creates a temporary folder with a short path, because Unix socket paths have a length limit.
func shortTempDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "peer")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
