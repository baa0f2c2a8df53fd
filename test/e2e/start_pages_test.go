package e2e

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// The reader does not type these steps into the second terminal.
const (
	tutorialBuild = "make build"
	tutorialStart = "keyraft server --dev"
	tutorialStop  = "Press Ctrl-C in the first terminal"
)

// TestStartPagesPrintWhatTheyShow follows the tutorial as a reader does, with a node in one terminal and
// commands in another. It replaces only the ports and the build. The last page needs Node.js, and has its
// test in test/interop/mcp.
func TestStartPagesPrintWhatTheyShow(t *testing.T) {
	testsuite.Join(t, "operator")
	t.Parallel()
	for _, name := range []string{"bash", "curl", "python3"} {
		testsuite.Program(t, name, name)
	}
	reader := newTutorialReader(t)
	for _, name := range []string{"install", "first-token", "first-cluster", "protect-an-api", "limit-calls"} {
		page, err := os.ReadFile(filepath.Join("..", "..", "docs", "start", name+".md"))
		require.NoError(t, err)
		steps := parseTutorial(reader.ports.Replace(string(page)))
		require.NotEmpty(t, steps, "steps of %s", name)
		for _, step := range steps {
			t.Logf("%s: %s", name, step.command)
			reader.follow(step)
		}
	}
	require.Equal(t, "bin", strings.TrimSpace(reader.run("ls; jobs -r")), "files and jobs after the clean-up")
}

// tutorialStep is an sh block, one command of a console block with its output, or tutorialStop.
type tutorialStep struct{ command, shown string }

func parseTutorial(page string) []tutorialStep {
	var steps []tutorialStep
	for _, match := range regexp.MustCompile("(?ms)^```(sh|console)\n(.*?)\n```$|"+tutorialStop).FindAllStringSubmatch(page, -1) {
		switch kind, block := match[1], match[2]; kind {
		case "sh":
			steps = append(steps, tutorialStep{command: block})
		case "console":
			for exchange := range strings.SplitSeq(strings.TrimPrefix(block, "$ "), "\n$ ") {
				command, wantOutput, _ := strings.Cut(exchange, "\n")
				steps = append(steps, tutorialStep{command: command, shown: wantOutput})
			}
		default:
			steps = append(steps, tutorialStep{command: tutorialStop})
		}
	}
	return steps
}

// check looks for the shown lines in output. Columns may have any width. An ellipsis stands for any text in
// its line or, if it is alone there, for any lines.
func (s tutorialStep) check(output string) error {
	if s.shown == "" {
		return nil
	}
	pattern := "(?m)^"
	for line := range strings.SplitSeq(regexp.QuoteMeta(s.shown), "\n") {
		if line == "…" {
			pattern += `(.*\n)*`
			continue
		}
		pattern += strings.ReplaceAll(strings.Join(strings.Fields(line), " +"), "…", ".*") + `\r?\n`
	}
	if !regexp.MustCompile(pattern).MatchString(output + "\n") {
		return fmt.Errorf("got:\n%s\nwant:\n%s", output, s.shown)
	}
	return nil
}

// tutorialReader is somebody with two terminals in a fresh clone.
type tutorialReader struct {
	*testEnv
	ports         *strings.Replacer
	environment   []string
	first, second *tutorialTerminal
	settling      bool // the last step started a job or stopped the node, so the next may need several tries
}

func newTutorialReader(t *testing.T) *tutorialReader {
	t.Helper()
	var pairs []string
	for _, port := range []string{"9763", "9773", "9783", "9768", "8080", "3000"} {
		address := freePort(t)
		pairs = append(pairs, port, address[strings.LastIndex(address, ":")+1:])
	}
	r := &tutorialReader{testEnv: newTestEnv(t), ports: strings.NewReplacer(pairs...)}
	r.environment = []string{
		"PATH=" + os.Getenv("PATH"),
		"HOME=" + t.TempDir(),
		r.ports.Replace("KEYRAFT_ADDR=http://127.0.0.1:9763"),
		r.ports.Replace("KEYRAFT_API_ADDR=127.0.0.1:9763"),
		r.ports.Replace("KEYRAFT_GATEWAY_LISTEN=127.0.0.1:9768"),
		// As in node.args, a stall of the machine must not depose the leader.
		"KEYRAFT_RAFT_HEARTBEAT_TIMEOUT=2s",
		"KEYRAFT_RAFT_ELECTION_TIMEOUT=2s",
		"KEYRAFT_WRITE_TIMEOUT=10s",
		"KEYRAFT_STALENESS_BOUND=20s",
	}
	r.second = r.openTerminal("-o", "pipefail")
	r.run("trap 'echo \"" + tutorialFailure + " $BASH_COMMAND\"' ERR")
	return r
}

func (r *tutorialReader) follow(step tutorialStep) {
	switch {
	case step.command == tutorialBuild:
		require.NoError(r.t, os.Mkdir(filepath.Join(r.dir, "bin"), 0o700))
		require.NoError(r.t, os.Symlink(r.bin, filepath.Join(r.dir, "bin", "keyraft")))
	case step.command == tutorialStart:
		r.first = r.openTerminal("-c", "exec bin/"+step.command)
		require.NoError(r.t, step.check(r.readUntil(r.first, "Guide:")))
	case step.command == tutorialStop:
		require.NoError(r.t, r.first.shell.Process.Signal(os.Interrupt))
		require.NoError(r.t, r.first.shell.Wait())
	case (r.settling || strings.HasPrefix(step.command, "keyraft usage")) && step.shown != "": // gateways report a moment later
		r.await(step.command, func(context.Context) error { return step.check(r.run(step.command)) })
	default:
		output := r.run(step.command)
		require.NotContains(r.t, output, tutorialFailure)
		require.NoError(r.t, step.check(output))
	}
	r.settling = strings.HasSuffix(step.command, "&") || step.command == tutorialStop || strings.Contains(step.command, " reset ")
}

// The second terminal prints these marks after each step, and after each command that fails.
const (
	tutorialPrompt  = "[done]"
	tutorialFailure = "[failed]"
)

type tutorialTerminal struct {
	shell    *exec.Cmd
	keyboard io.Writer
	screen   string // the file with its output
	seen     int    // bytes of it that were read
}

// openTerminal starts bash. The end of the test kills it with all its jobs.
func (r *tutorialReader) openTerminal(args ...string) *tutorialTerminal {
	screen, err := os.Create(filepath.Join(r.t.TempDir(), "screen"))
	require.NoError(r.t, err)
	defer screen.Close()
	shell := exec.CommandContext(r.t.Context(), "bash", args...)
	shell.Dir = r.dir
	shell.Env = r.environment
	shell.Stdout = screen
	shell.Stderr = screen
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	keyboard, err := shell.StdinPipe()
	require.NoError(r.t, err)
	require.NoError(r.t, shell.Start())
	r.t.Cleanup(func() { _ = shell.Wait() }) // it was killed, or has ended before
	return &tutorialTerminal{shell: shell, keyboard: keyboard, screen: screen.Name()}
}

// run types commands into the second terminal, and returns what they print.
func (r *tutorialReader) run(commands string) string {
	_, err := fmt.Fprintf(r.second.keyboard, "%s\nprintf '%s'\n", commands, tutorialPrompt)
	require.NoError(r.t, err)
	return r.readUntil(r.second, tutorialPrompt)
}

// readUntil waits for mark, and returns the unread output before it.
func (r *tutorialReader) readUntil(terminal *tutorialTerminal, mark string) (output string) {
	r.await(mark, func(context.Context) error {
		screen, err := os.ReadFile(terminal.screen)
		require.NoError(r.t, err)
		var found bool
		if output, _, found = strings.Cut(string(screen[terminal.seen:]), mark); !found {
			return fmt.Errorf("got only:\n%s", output)
		}
		return nil
	})
	terminal.seen += len(output) + len(mark)
	return output
}
