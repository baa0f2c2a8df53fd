package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// need skips the test if something is missing. With KEYRAFT_REQUIRE=all, it fails the test.
func need(t *testing.T, present bool, what string) {
	t.Helper()
	if present {
		return
	}
	if os.Getenv("KEYRAFT_REQUIRE") == "all" {
		t.Fatal("this test needs " + what)
	}
	t.Skip("this test needs " + what)
}

func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		_, err := exec.LookPath(name)
		need(t, err == nil, name)
	}
}

// try runs a command and returns its standard output. The error includes all output.
func try(args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("%s: %w\n%s%s", strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String(), nil
}

// run is like try, but stops the test after an error.
func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := try(args...)
	check(t, err)
	return out
}

func wantText(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("%q is missing from:\n%.3000s", part, got)
		}
	}
}

// eventually calls attempt until it returns no error.
func eventually(t *testing.T, attempt func() error) {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for err := attempt(); err != nil; err = attempt() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(300 * time.Millisecond)
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	check(t, err)
	return string(data)
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
}

// process is a program that runs in the background until it is stopped, or until the test ends.
type process struct {
	cmd  *exec.Cmd
	log  string // path of the file with its output
	done chan struct{}
}

func start(t *testing.T, args ...string) *process {
	t.Helper()
	log, err := os.CreateTemp(t.TempDir(), "log")
	check(t, err)
	defer log.Close()
	p := &process{cmd: exec.Command(args[0], args[1:]...), log: log.Name(), done: make(chan struct{})}
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	check(t, p.cmd.Start())
	go func() {
		p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.stop()
		if t.Failed() {
			text := readFile(t, p.log)
			t.Logf("the output of %.200s ends with:\n%s", strings.Join(args, " "), text[max(0, len(text)-2000):])
		}
	})
	return p
}

// stop sends SIGTERM, and returns the exit code.
func (p *process) stop() int {
	p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(90 * time.Second):
		p.cmd.Process.Kill()
		<-p.done
	}
	return p.cmd.ProcessState.ExitCode()
}

// awaitOutput waits until the process has printed text.
func (p *process) awaitOutput(t *testing.T, text string) {
	t.Helper()
	eventually(t, func() error {
		if !strings.Contains(readFile(t, p.log), text) {
			return fmt.Errorf("the process has not printed %q", text)
		}
		return nil
	})
}

// newNetwork creates count network namespaces on one switch, and returns their names. Namespace i has the
// address 10.0.0.(i+1). The machine's own network does not change.
func newNetwork(t *testing.T, label string, count int) (names []string) {
	t.Helper()
	add := func(suffix string) string {
		name := fmt.Sprintf("keyraft-%d-%s-%s", os.Getpid(), label, suffix)
		run(t, "ip", "netns", "add", name)
		t.Cleanup(func() { try("ip", "netns", "delete", name) })
		return name
	}
	hub := add("switch")
	run(t, "ip", "-n", hub, "link", "add", "name", "switch0", "up", "type", "bridge")
	for i := range count {
		name, port := add(fmt.Sprint(i)), fmt.Sprint("port", i)
		run(t, "ip", "-n", hub, "link", "add", "name", port, "up", "master", "switch0", "type", "veth", "peer", "name", "eth0", "netns", name)
		run(t, "ip", "-n", name, "address", "add", fmt.Sprintf("10.0.0.%d/24", i+1), "dev", "eth0")
		run(t, "ip", "-n", name, "link", "set", "dev", "eth0", "up")
		run(t, "ip", "-n", name, "link", "set", "dev", "lo", "up")
		names = append(names, name)
	}
	return names
}

// newCertificate writes a self-signed certificate for names as tls.crt and tls.key, and returns their folder.
func newCertificate(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-days", "90", "-subj", "/CN="+names[0],
		"-addext", "subjectAltName=DNS:"+strings.Join(names, ",DNS:"), "-out", dir+"/tls.crt", "-keyout", dir+"/tls.key")
	return dir
}

// checkVoters fails unless list, the JSON output of "keyraft operator members", has count ready voters of version.
func checkVoters(list string, count int, version string) error {
	type member struct{ Suffrage, State, Version string }
	var page struct{ Items []member }
	if json.Unmarshal([]byte(list), &page) != nil {
		json.Unmarshal([]byte(list), &page.Items)
	}
	if !slices.Equal(page.Items, slices.Repeat([]member{{"voter", "ready", "v" + version}}, count)) {
		return fmt.Errorf("want %d ready voters of version %s: %s", count, version, list)
	}
	return nil
}

// trackedFiles returns the files of the repository that Git tracks, relative to its root.
func trackedFiles(t *testing.T) []string {
	t.Helper()
	return strings.Split(strings.TrimSuffix(run(t, "git", "-C", "..", "ls-files", "-z"), "\x00"), "\x00")
}
