package seal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/keyraft/keyraft/internal/textfile"
)

const (
	// hookTimeout limits the run time of a key command, such as a KMS call.
	hookTimeout = 10 * time.Second
	// hookDrain is how long the children of a killed key command may keep its output open.
	hookDrain = time.Second
)

// Source specifies where to load the sealing keys from. Exactly one of File, Env and Exec must be set, and
// must supply text for ParseKeyring.
type Source struct {
	File string            // path of a key file; refused when group or others may write it
	Env  string            // name of an environment variable
	Exec []string          // program and arguments that print the text; 10 s, 64 KiB, no shell
	Warn func(text string) // optional; called if group or others may read File
}

// Load reads the keyring. A key command may run for at most 10 seconds. Its standard error is discarded,
// because it could contain a key.
func (s Source) Load(ctx context.Context) (*Keyring, error) {
	count := 0
	for _, isSet := range []bool{s.File != "", s.Env != "", len(s.Exec) > 0} {
		if isSet {
			count++
		}
	}
	if count != 1 {
		return nil, fmt.Errorf("%d sources of the sealing key are given; give exactly one of a file, an environment variable and a command", count)
	}
	switch {
	case s.File != "":
		return s.loadFile()
	case s.Env != "":
		return s.loadEnv()
	default:
		return s.loadExec(ctx)
	}
}

func (s Source) loadFile() (*Keyring, error) {
	// Check before opening too, because opening a named pipe would block.
	info, err := os.Stat(s.File)
	if err != nil {
		return nil, fmt.Errorf("sealing key file: %w; create it or correct --seal-key-file", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("sealing key file %q is not a regular file; use a command for keys from elsewhere", s.File)
	}

	f, err := os.Open(s.File)
	if err != nil {
		return nil, fmt.Errorf("sealing key file: %w; let this process's user read it", err)
	}
	defer func() { _ = f.Close() }()

	if info, err = f.Stat(); err != nil {
		return nil, fmt.Errorf("sealing key file: %w", err)
	}
	if mode := info.Mode().Perm(); mode&0o022 != 0 {
		return nil, fmt.Errorf("sealing key file %q may be written by others (mode %04o); run chmod 600 on it", s.File, mode)
	} else if mode&0o044 != 0 && s.Warn != nil {
		s.Warn(fmt.Sprintf("sealing key file %q may be read by others (mode %04o); run chmod 600 on it", s.File, mode))
	}

	text, err := io.ReadAll(io.LimitReader(textfile.NewReader(f), maxKeyText+1))
	if err != nil {
		return nil, fmt.Errorf("sealing key file: %w", err)
	}
	return parseFromSource(fmt.Sprintf("sealing key file %q", s.File), text)
}

func (s Source) loadEnv() (*Keyring, error) {
	text, ok := os.LookupEnv(s.Env)
	if !ok {
		return nil, fmt.Errorf("environment variable %s, which should hold the sealing key, is not set", s.Env)
	}
	return parseFromSource("environment variable "+s.Env, []byte(text))
}

func (s Source) loadExec(parent context.Context) (*Keyring, error) {
	ctx, cancel := context.WithTimeout(parent, hookTimeout)
	defer cancel()
	out := &limitedBuffer{full: cancel}
	cmd := exec.CommandContext(ctx, s.Exec[0], s.Exec[1:]...)
	cmd.Stdout = out
	cmd.WaitDelay = hookDrain
	err := cmd.Run()
	switch {
	case out.over:
		return nil, fmt.Errorf("sealing key command %q printed more than %d bytes; it must print one 32-byte key per line", s.Exec[0], maxKeyText)
	case parent.Err() != nil:
		return nil, fmt.Errorf("sealing key command %q was given up: %w", s.Exec[0], parent.Err())
	case ctx.Err() != nil:
		return nil, fmt.Errorf("sealing key command %q took longer than %s; run it by hand to see why", s.Exec[0], hookTimeout)
	case err != nil:
		return nil, fmt.Errorf("sealing key command %q: %w; run it by hand to see why", s.Exec[0], err)
	}
	return parseFromSource(fmt.Sprintf("sealing key command %q", s.Exec[0]), out.buf.Bytes())
}

func parseFromSource(source string, text []byte) (*Keyring, error) {
	r, err := ParseKeyring(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return r, nil
}

// limitedBuffer collects a command's output and cancels the command if the output exceeds maxKeyText bytes.
type limitedBuffer struct {
	buf  bytes.Buffer
	over bool
	full context.CancelFunc
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if b.buf.Len()+len(p) > maxKeyText {
		b.over = true
		b.full()
		return 0, errors.New("too much output")
	}
	return b.buf.Write(p)
}
