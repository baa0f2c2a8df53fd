package api

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// startOnTerminal runs the program in dir with a pseudo-terminal as its output. The result returns the next
// line on the screen that is not empty.
func startOnTerminal(t *testing.T, dir string, args ...string) (nextLine func() string) {
	t.Helper()
	bin := testsuite.Keyraft(t)

	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(screen.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer terminal.Close()

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	cmd := exec.CommandContext(ctx, bin, args...)
	cmd.Dir = dir
	cmd.Stdout = terminal
	cmd.Stderr = terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		cmd.Wait()
		screen.Close()
	})

	lines := bufio.NewScanner(screen)
	return func() string {
		t.Helper()
		for lines.Scan() {
			if line := strings.TrimSpace(lines.Text()); line != "" {
				return line
			}
		}
		t.Fatalf("keyraft %s has ended: %v", args[0], lines.Err())
		return ""
	}
}

// TestWelcomeTextWorksAsPrinted runs the program on a terminal, as "make run" does, and uses each line as it is printed.
func TestWelcomeTextWorksAsPrinted(t *testing.T) {
	testsuite.JoinInPart(t, "operator")
	t.Parallel()
	dir := t.TempDir()
	readLines := func(nextLine func() string, labels ...string) (values []string) {
		t.Helper()
		line := nextLine()
		for _, label := range labels {
			value, ok := strings.CutPrefix(line, label+":")
			require.True(t, ok, "the line is %q, want %s", line, label)
			values = append(values, strings.TrimSpace(value))
			line = nextLine()
		}
		assert.True(t, strings.HasPrefix(line, "time="), "the log does not follow: %q", line)
		return values
	}
	first := readLines(startOnTerminal(t, dir, "server", "--dev", "--api-addr", "127.0.0.1:0"), "Portal",
		"Admin token", "Get a token", "Guide")
	portal, _, _ := strings.Cut(first[0], " ")
	NewClient(t, portal, "").Expect(200, "POST", "/session/token", `{"token":"`+first[1]+`"}`, "X-Keyraft-Portal", "1")
	t.Run("the command for a token", func(t *testing.T) {
		testsuite.Program(t, "curl", "curl")
		cmd := exec.Command("sh", "-c", first[2])
		cmd.Env = append(os.Environ(), "no_proxy=*")
		out, err := cmd.Output()
		require.NoError(t, err, "the command for a token")
		assert.Contains(t, string(out), `"access_token"`, "the command for a token")
	})
	_, guide, _ := strings.Cut(first[3], "/main/")
	assert.FileExists(t, "../../"+guide, "the guide %s", first[3])

	// The join command works in the same folder of the same machine, and says that it works nowhere else.
	admin := NewClient(t, strings.TrimSuffix(portal, "/portal"), "Bearer "+first[1])
	out := admin.expectCLI(0, "operator", "join-token", "--non-voter")
	assert.Contains(t, out, "works only on the machine of this node", "no warning about loopback")
	assert.Contains(t, out, "--cluster-addr IP:9764", "no warning about loopback")
	_, command, _ := strings.Cut(out, " keyraft ")
	command, _, _ = strings.Cut(command, "\n")
	readLines(startOnTerminal(t, dir, strings.Fields(command)...), "Portal", "Admin token", "This node", "Guide")

	require.NoError(t, os.WriteFile(dir+"/credential", []byte(first[1]), 0o600))
	gateway := startOnTerminal(t, dir, "gateway", "--nodes", admin.BaseURL, "--credential-file", "credential", "--listen", "127.0.0.1:0")
	for line := gateway(); !strings.HasPrefix(line, "listen: 127.0.0.1:"); line = gateway() {
		require.False(t, strings.HasPrefix(line, "{"), "the gateway prints JSON on a terminal: %s", line)
	}
}
