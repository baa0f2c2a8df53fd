package signers

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
)

// killAfter is the time that a process gets to log out of its device.
const killAfter = 500 * time.Millisecond

var errWrongPIN = errors.New("wrong PIN")

// process is one run of keyraft-signer.
type process struct {
	algs []string
	idle chan *session

	alive  context.Context // its cause says why the process is no longer usable
	fail   context.CancelCauseFunc
	cmd    *exec.Cmd
	exited chan struct{}
	pipes  []*os.File // the node's ends
}

// session is a pair of pipes to one thread of the process. It serves one caller at a time.
type session struct {
	requests, replies *os.File
	out               *gob.Encoder
	in                *gob.Decoder
}

// startProcess runs the program and waits until it has loaded its library. The caller must call end.
func startProcess(ctx context.Context, setup wire.Setup, opts Options) (*process, error) {
	p := &process{cmd: exec.Command(opts.Program, "serve"), exited: make(chan struct{}), idle: make(chan *session, setup.Sessions)}
	p.cmd.Env = append([]string{}, opts.Environ...) // nil would pass on everything
	p.cmd.Stdout = outputLogger{opts.Log}
	p.cmd.Stderr = p.cmd.Stdout
	p.cmd.WaitDelay = killAfter

	control, err := p.launch(setup)
	if err != nil {
		closeFiles(p.pipes)
		return nil, fmt.Errorf("start keyraft-signer (see the setting keys.signer_program): %w", err)
	}

	p.alive, p.fail = context.WithCancelCause(context.Background())
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // ProcessState has the result
		p.fail(fmt.Errorf("keyraft-signer has ended: %s", p.cmd.ProcessState))
	}()

	defer context.AfterFunc(ctx, func() { _ = control.replies.Close() })()
	reply, err := control.roundTrip(setup, max(slowTimeout, opts.Timeout))
	switch {
	case err != nil:
	case reply.WrongPIN:
		err = fmt.Errorf("%w: %s", errWrongPIN, reply.Error)
	case reply.Error != "":
		err = errors.New(reply.Error)
	default:
		p.algs = reply.Algs
		return p, nil
	}
	p.end()
	return nil, err
}

// launch creates the pipes in the order that package wire describes, and starts the program. It returns the
// pipes for the setup.
func (p *process) launch(setup wire.Setup) (control *session, err error) {
	if _, err := os.Stat(p.cmd.Path); err != nil { // so that a node without the program does not fork
		return nil, err
	}

	var childFiles []*os.File
	defer func() { closeFiles(childFiles) }()
	for range 1 + setup.Sessions {
		theirIn, requests, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		childFiles = append(childFiles, theirIn)
		p.pipes = append(p.pipes, requests)

		replies, theirOut, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		childFiles = append(childFiles, theirOut)
		p.pipes = append(p.pipes, replies)

		s := &session{requests: requests, replies: replies, out: gob.NewEncoder(requests), in: gob.NewDecoder(replies)}
		if control == nil {
			control = s
		} else {
			p.idle <- s
		}
	}

	p.cmd.Stdin = childFiles[0]
	p.cmd.ExtraFiles = childFiles[1:]
	if setup.Kind == wire.OpenSSL { // a device's module may have timers of its own
		return control, startWithSlack(p.cmd)
	}
	return control, p.cmd.Start()
}

// exchange sends req through s, which the caller has taken from p.idle, and gives s back. A failure of the pipes
// or of the whole device ends p.alive.
func (p *process) exchange(s *session, req *wire.Request, timeout time.Duration) (wire.Reply, error) {
	reply, err := s.roundTrip(req, timeout)
	if err != nil {
		p.fail(err)
		return wire.Reply{}, err
	}
	if reply.Broken {
		err := errors.New(reply.Error)
		p.fail(err)
		return wire.Reply{}, err
	}

	p.idle <- s
	if reply.Error != "" {
		return wire.Reply{}, errors.New(reply.Error)
	}
	return reply, nil
}

// ping asks an idle session, if there is one, whether its device works. A failure ends p.alive.
func (p *process) ping(timeout time.Duration) {
	select {
	case s := <-p.idle:
		_, _ = p.exchange(s, &wire.Request{Op: wire.Ping}, timeout)
	default:
	}
}

func (s *session) roundTrip(message any, timeout time.Duration) (reply wire.Reply, err error) {
	deadline := time.Now().Add(timeout)
	if err := errors.Join(s.requests.SetWriteDeadline(deadline), s.replies.SetReadDeadline(deadline)); err != nil {
		return reply, explainPipeError(err, timeout)
	}

	if err := s.out.Encode(message); err != nil {
		return reply, explainPipeError(err, timeout)
	}
	if err := s.in.Decode(&reply); err != nil {
		return reply, explainPipeError(err, timeout)
	}
	return reply, nil
}

func explainPipeError(err error, timeout time.Duration) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("keyraft-signer did not answer within %s", timeout)
	}
	return fmt.Errorf("the connection to keyraft-signer is lost: %w", err)
}

// end closes the pipes, which fails all calls in progress and tells the process to exit. It kills a process
// that does not exit.
func (p *process) end() {
	closeFiles(p.pipes)
	select {
	case <-p.exited:
		return
	case <-time.After(killAfter):
	}
	_ = p.cmd.Process.Kill()
	select {
	case <-p.exited:
	case <-time.After(restartTo): // a process that hangs in a driver must not stop the node
	}
}

func closeFiles(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// outputLogger logs what the program or its library prints.
type outputLogger struct{ log *slog.Logger }

// Write logs text as one message.
func (l outputLogger) Write(text []byte) (int, error) {
	l.log.Warn("keyraft-signer has printed a message", "text", strings.TrimSpace(string(text)))
	return len(text), nil
}
