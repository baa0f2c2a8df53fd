//go:build (linux || darwin) && (amd64 || arm64)

package native

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/internal/crypto/signers/wire"
)

// exitWithin limits the orderly end after the node has gone, because a call into a device may never return.
const exitWithin = time.Second

// niceness leaves a thread a quarter of a core that a thread of the node wants too, so neither starves.
const niceness = 5

// library is a loaded C library with its open sessions.
type library struct {
	algs     []string
	sessions []session
	close    func()
	yields   bool // it computes on the node's own cores, and must let the node's cheap requests go first
}

// session answers requests. Only one thread uses it.
type session interface {
	answer(q *wire.Request) (wire.Reply, error)
}

// Serve loads the library that the node names, and answers requests until the node closes the pipes. Package
// wire describes the protocol. Serve reports a library that fails to load to the node, and then returns nil.
func Serve() error {
	// A terminal or a service manager signals all processes at once. The node still needs signatures while it
	// finishes its requests.
	signal.Ignore(os.Interrupt, syscall.SIGTERM)
	// A core dump would contain the PIN or private keys.
	if err := syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{}); err != nil {
		return fmt.Errorf("turn off core dumps: %w", err)
	}

	var setup wire.Setup
	if err := gob.NewDecoder(os.Stdin).Decode(&setup); err != nil {
		return fmt.Errorf("read the setup: %w", err)
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		time.Sleep(exitWithin)
		os.Exit(1)
	}()

	for i := range 1 + 2*setup.Sessions {
		syscall.CloseOnExec(wire.SetupReplyFile + i) // a module may start programs of its own
	}

	toNode := gob.NewEncoder(os.NewFile(wire.SetupReplyFile, "setup reply"))
	lib, err := loadLibrary(setup)
	if err != nil {
		return toNode.Encode(replyFor(err))
	}
	defer lib.close()
	if err := toNode.Encode(wire.Reply{Algs: lib.algs}); err != nil {
		return fmt.Errorf("answer the setup: %w", err)
	}

	// Without an idle processor, Go's monitor takes one from a thread that is in C, and checks again every 20 µs.
	runtime.GOMAXPROCS(len(lib.sessions) + 1)

	var running sync.WaitGroup
	for i, s := range lib.sessions {
		fd := uintptr(wire.SetupReplyFile + 1 + 2*i)
		running.Go(func() {
			runtime.LockOSThread() // C libraries keep errors and blinding values for each thread
			if lib.yields {
				_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, niceness) // on Linux, of this thread; fails if it is lower already
			}
			serveSession(s, os.NewFile(fd, "requests"), os.NewFile(fd+1, "replies"))
		})
	}
	running.Wait()
	return nil
}

func loadLibrary(setup wire.Setup) (*library, error) {
	switch {
	case setup.Version != wire.Version:
		return nil, errors.New("keyraft and keyraft-signer are from different releases; install both from one release")
	case setup.Kind == wire.OpenSSL:
		return loadOpenSSL(setup)
	case setup.Kind == wire.PKCS11:
		return loadPKCS11(setup)
	}
	return nil, fmt.Errorf("the kind %q is not known", setup.Kind)
}

// serveSession answers one request after the other, until a pipe closes.
func serveSession(s session, requests io.Reader, replies io.Writer) {
	in, out := gob.NewDecoder(requests), gob.NewEncoder(replies)
	for {
		var req wire.Request
		if in.Decode(&req) != nil {
			return
		}
		reply, err := s.answer(&req)
		if err != nil {
			reply = replyFor(err)
		}
		if out.Encode(&reply) != nil {
			return
		}
	}
}

var (
	errBroken   = errors.New("the device has failed")
	errWrongPIN = errors.New("the token refuses the PIN")
)

func replyFor(err error) wire.Reply {
	return wire.Reply{Error: err.Error(), Broken: errors.Is(err, errBroken), WrongPIN: errors.Is(err, errWrongPIN)}
}
