// Package proc runs the keyraft binary for end-to-end tests and the demo. It controls processes with signals
// and observes them through their ready line, logs and HTTP API.
//
// Each process has its own process group. Ctrl-C therefore reaches only the parent, and signals also reach
// the process's children. On Linux, a process is killed when its parent exits.
//
// Process and API are safe for concurrent use.
package proc

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// These variables spare a stopping node or gateway the wait for a load balancer. A flag or Spec.Env overrides them.
const (
	noNodeDelay    = "KEYRAFT_SHUTDOWN_DELAY=0s"
	noGatewayDelay = "KEYRAFT_GATEWAY_SHUTDOWN_DELAY=0s"
)

// Spec describes a process to start.
type Spec struct {
	Bin  string
	Args []string
	Env  []string // added to this process's environment
	Dir  string   // working folder; default: the current folder
	// Log is the file that stderr is appended to. Stdout goes to Log + ".out". The folder is created if
	// needed.
	Log string
	// PipeLog makes this process write the log. A limit on the child's file size then cannot cut the log off.
	PipeLog bool
}

// Process is a child process that was started with Start.
type Process struct {
	cmd   *exec.Cmd
	log   string
	ready chan Ready
	ended chan struct{}
	code  int // exit code, valid once ended is closed; -1 if killed by a signal
}

// Ready holds the JSON line that a node or gateway prints when it is ready.
type Ready struct {
	Msg               string `json:"msg"`
	Issuer            string `json:"issuer"`
	URL               string `json:"url"`
	APIAddr           string `json:"api_addr"`
	ClusterAddr       string `json:"cluster_addr"`
	GossipAddr        string `json:"gossip_addr"`
	GatewayGossipAddr string `json:"gateway_gossip_addr"`
	OpsAddr           string `json:"ops_addr"`
	NodeID            string `json:"node_id"`
	ClusterID         string `json:"cluster_id"`
	DataDir           string `json:"data_dir"`
	AdminToken        string `json:"admin_token"`
	ClientID          string `json:"client_id"`
	ClientSecret      string `json:"client_secret"`
	GatewayCredential string `json:"gateway_credential"`
	GossipKey         string `json:"gossip_key"`
	Listen            string `json:"listen"` // of a gateway
	ProxyListen       string `json:"proxy_listen"`

	Line string `json:"-"` // the line itself
}

// String describes the process without its credentials.
func (r Ready) String() string { return r.NodeID + " at " + r.URL + r.Listen }

// Start starts a process. The caller must call Kill or Wait.
func Start(s Spec) (*Process, error) {
	if err := os.MkdirAll(filepath.Dir(s.Log), 0o700); err != nil {
		return nil, fmt.Errorf("create the folder of %s: %w", s.Log, err)
	}
	logFile, err := os.OpenFile(s.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	out, err := os.OpenFile(s.Log+".out", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, errors.Join(err, logFile.Close())
	}

	p := &Process{log: s.Log, ready: make(chan Ready, 1), ended: make(chan struct{})}
	lines := &readyWriter{file: out, ready: p.ready}
	p.cmd = exec.Command(s.Bin, s.Args...)
	p.cmd.Dir = s.Dir
	p.cmd.Env = slices.Concat(os.Environ(), []string{noNodeDelay, noGatewayDelay}, s.Env)
	p.cmd.Stdout = lines
	p.cmd.Stderr = logFile
	if s.PipeLog {
		p.cmd.Stderr = struct{ io.Writer }{logFile} // os/exec uses a pipe for every writer that is not a file
	}
	p.cmd.SysProcAttr = attributes()

	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("start %s: %w", s.Bin, err), out.Close(), logFile.Close())
	}
	go func() {
		_ = p.cmd.Wait() // ProcessState has the result
		p.code = p.cmd.ProcessState.ExitCode()
		_ = out.Close()
		_ = logFile.Close()
		close(p.ended)
	}()
	return p, nil
}

// readyWriter copies a process's stdout to a file and watches for the JSON line that announces readiness.
type readyWriter struct {
	file  *os.File
	ready chan<- Ready
	mu    sync.Mutex
	rest  []byte
}

func (w *readyWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rest = append(w.rest, b...)
	for {
		line, rest, found := bytes.Cut(w.rest, []byte("\n"))
		if !found {
			break
		}
		w.rest = rest
		r := Ready{Line: string(line)}
		if json.Unmarshal(line, &r) == nil && r.Msg == "ready" {
			select {
			case w.ready <- r:
			default:
			}
		}
	}
	return w.file.Write(b)
}

// AwaitReady waits for the JSON line that the process prints when it is ready. Only the first call gets it.
func (p *Process) AwaitReady(ctx context.Context) (Ready, error) {
	select {
	case r := <-p.ready:
		return r, nil
	case <-p.ended:
		return Ready{}, fmt.Errorf("it ended with exit code %d before it was ready: %s", p.code, p.LogTail(10))
	case <-ctx.Done():
		return Ready{}, fmt.Errorf("no ready line in time: %s", p.LogTail(10))
	}
}

// Signal sends a signal to the process group.
func (p *Process) Signal(s syscall.Signal) error {
	select {
	case <-p.ended:
		return os.ErrProcessDone
	default:
		return syscall.Kill(-p.cmd.Process.Pid, s)
	}
}

// Pause stops the process until it gets SIGCONT. On Linux, it returns only when the process stands still: on a busy
// machine, threads can answer requests for a while after SIGSTOP was sent.
func (p *Process) Pause() error {
	if err := p.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return awaitStop(p.PID())
}

// Kill sends SIGKILL and waits for the process to exit.
func (p *Process) Kill() {
	_ = p.Signal(syscall.SIGKILL) // fails only if the process has exited
	<-p.ended
}

// Terminate sends SIGTERM and returns the exit code. After the timeout, it kills the process and returns -1.
func (p *Process) Terminate(timeout time.Duration) int {
	_ = p.Signal(syscall.SIGTERM)
	code, err := p.Wait(timeout)
	if err != nil {
		p.Kill()
		return -1
	}
	return code
}

// Wait waits for the process to exit and returns its exit code, or -1 if a signal killed it. It fails after
// the timeout.
func (p *Process) Wait(timeout time.Duration) (int, error) {
	select {
	case <-p.ended:
		return p.code, nil
	case <-time.After(timeout):
		return 0, fmt.Errorf("it still runs after %s: %s", timeout, p.LogTail(5))
	}
}

// Done returns a channel that is closed when the process exits.
func (p *Process) Done() <-chan struct{} { return p.ended }

// PID returns the process ID.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// ReadLog returns the stderr log, including output of earlier processes that used the same file.
func (p *Process) ReadLog() string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// LogTail returns the last lines of the process's log.
func (p *Process) LogTail(lines int) string {
	text := bytes.TrimSpace([]byte(p.ReadLog()))
	at := len(text)
	for range lines {
		if at = bytes.LastIndexByte(text[:at], '\n'); at < 0 {
			return string(text)
		}
	}
	return string(text[at+1:])
}

// TitledLogTail returns the last 15 lines of the process's log under a heading with name.
func (p *Process) TitledLogTail(name string) string {
	return fmt.Sprintf("--- end of the log of %s\n%s\n", name, p.LogTail(15))
}
