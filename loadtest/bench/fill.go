package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	octets     = "application/octet-stream"
	fillTenant = "default"
	// entryBytes keeps an entry below command.MaxEntry, whatever its last command is.
	entryBytes = command.MaxEntry - command.MaxCommand
)

// filledClient holds the ID and secret of a generated client.
type filledClient struct{ id, secret string }

// String returns the client ID without the secret.
func (f filledClient) String() string { return f.id }

// fillState adds many rows to a node, much faster than its API. It applies the commands from generate to a
// snapshot in this process and restores the result. It then restarts the node, so that the restore does not
// distort its memory use.
func (s *testbed) fillState(
	ctx context.Context, v *runningServer, generate func(*state.View) (iter.Seq[command.Command], error),
) (err error) {
	scratch, err := os.MkdirTemp(s.dir, "fill-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()

	var steps []string
	since := time.Now()
	step := func(name string) {
		steps = append(steps, name+" "+time.Since(since).Round(10*time.Millisecond).String())
		since = time.Now()
	}

	var halted error
	f, err := fsm.Open(fsm.Config{
		Dir: filepath.Join(scratch, "state"), Logger: slog.New(slog.DiscardHandler), Halt: func(e error) { halted = e },
		Storage: storage.Options{CacheBytes: 64 << 20, MemTableBytes: 64 << 20}, // memory use does not matter here
	})
	if err != nil {
		return err
	}
	closed := sync.OnceValue(f.Close)
	defer func() { err = errors.Join(err, closed()) }()

	if err := v.downloadSnapshot(ctx, f.Restore); err != nil {
		return fmt.Errorf("copy the node's state: %w", err)
	}
	step("copied in")

	commands, err := generate(f.View())
	if err != nil {
		return err
	}
	if err := apply(ctx, f, commands); err != nil {
		return errors.Join(err, halted)
	}
	step("applied in")

	file, err := os.Create(filepath.Join(scratch, "filled"))
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // removed with its folder
	if err := write(f, file); err != nil {
		return errors.Join(err, halted)
	}
	step("written in")

	if err := errors.Join(closed(), os.RemoveAll(filepath.Join(scratch, "state"))); err != nil {
		return err
	}
	if err := v.uploadSnapshot(ctx, file); err != nil {
		return fmt.Errorf("restore the filled snapshot: %w", err)
	}
	step("restored in")

	if err := s.restartNode(ctx, v); err != nil {
		return err
	}
	step("started again in")
	fmt.Fprintln(os.Stderr, "  filled:", strings.Join(steps, ", "))
	return nil
}

// apply applies commands to f, batched into log entries of maximum size.
func apply(ctx context.Context, f *fsm.FSM, commands iter.Seq[command.Command]) error {
	var body []byte
	count := 0
	flush := func() error {
		if count == 0 {
			return ctx.Err()
		}

		v := f.View()
		entry := command.AppendHeader(nil, command.Header{Stamp: time.Now().UnixMilli(), Epoch: v.Epoch()}, count)
		results := f.Apply(v.Index()+1, v.Applied().Term, append(entry, body...))
		if len(results) != count {
			return errors.New("the state machine halted")
		}
		for _, r := range results {
			if err := r.Err(); err != nil {
				return err
			}
		}

		body, count = body[:0], 0
		return ctx.Err()
	}

	for c := range commands {
		var key command.Key
		_, _ = rand.Read(key[:]) // never fails (crypto/rand)
		envelope, err := command.Encode(c, key, [8]byte{}, false)
		if err != nil {
			return err
		}
		body = append(body, envelope...)
		if count++; count == command.MaxCommands || len(body) > entryBytes {
			if err := flush(); err != nil {
				return err
			}
		}
	}
	return flush()
}

// write writes a snapshot of f to file and rewinds the file.
func write(f *fsm.FSM, file *os.File) error {
	snapshot, err := f.Snapshot(time.Now().UnixMilli())
	if err != nil {
		return err
	}
	defer snapshot.Release()
	out := bufio.NewWriterSize(file, 1<<20)
	_, err = snapshot.WriteTo(out)
	if err := errors.Join(err, out.Flush()); err != nil {
		return err
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}

// requestSnapshot calls the node's snapshot endpoint. A large snapshot takes minutes.
func (v *runningServer) requestSnapshot(ctx context.Context, method string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, v.snapshotURL(method), body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+v.ready.AdminToken)
	if body != nil {
		req.Header.Set("Content-Type", octets)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 4<<10)) // a partial body is enough for the error
		_ = resp.Body.Close()
		return nil, &proc.StatusError{Status: resp.StatusCode, Body: string(text)}
	}
	return resp, nil
}

// downloadSnapshot requests a snapshot of the node's state and passes the response body to the callback.
func (v *runningServer) downloadSnapshot(ctx context.Context, read func(io.Reader) error) error {
	resp, err := v.requestSnapshot(ctx, http.MethodGet, nil)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	return read(resp.Body)
}

// uploadSnapshot restores the node from the snapshot in file.
func (v *runningServer) uploadSnapshot(ctx context.Context, file io.Reader) error {
	resp, err := v.requestSnapshot(ctx, http.MethodPost, io.NopCloser(file)) // the caller closes the file
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // only read
	var reported map[string]any
	return json.NewDecoder(resp.Body).Decode(&reported)
}

// startNode starts a single-node cluster in its own data folder, with args as extra flags.
func (s *testbed) startNode(ctx context.Context, name string, args ...string) (*runningServer, error) {
	common := []string{"server", "--dev", "--api-addr", "127.0.0.1:0", "--data-dir", filepath.Join(s.dir, name), "--log-level", "warn"}
	return s.start(ctx, name, s.o.bin, append(common, args...)...)
}

// restartNode stops a node and starts it again on its data.
func (s *testbed) restartNode(ctx context.Context, v *runningServer, args ...string) error {
	if code := v.proc.Terminate(stopTimeout); code != 0 {
		return fmt.Errorf("the node ended with %d; see %s", code, v.proc.ReadLog())
	}
	again, err := s.startNode(ctx, filepath.Base(v.ready.DataDir), args...)
	if err != nil {
		return err
	}
	*v = *again
	s.servers[filepath.Base(v.ready.DataDir)] = v
	return nil
}

// clientsLike returns commands that create n copies of the client whose ID is `like`, numbered starting at
// `from`. It also returns the credentials of at most `keep` copies. ring decrypts the cluster key with which
// the new client secrets are hashed.
func clientsLike(v *state.View, ring *seal.Keyring, like string, from, n int, keep int) (iter.Seq[command.Command], []filledClient, error) {
	template := v.Client(fillTenant, like)
	if template == nil {
		return nil, nil, fmt.Errorf("there is no client %s to copy", like)
	}
	key, version, err := tokens.NewClusterKeys(ring).NewestKeyAndVersion(v, tokens.KeyHash)
	if err != nil {
		return nil, nil, err
	}

	every := max(1, n/max(1, keep))
	var kept []filledClient
	secrets := map[int]string{}
	for i := 0; i < n && len(kept) < keep; i += every {
		secrets[i] = rand.Text()
		kept = append(kept, filledClient{fmt.Sprintf("fill-%09d", from+i), secrets[i]})
	}

	return func(yield func(command.Command) bool) {
		for i := range n {
			c := proto.CloneOf(template)
			c.Id = fmt.Sprintf("fill-%09d", from+i)
			c.Name = fmt.Sprintf("client %d", from+i)
			c.Generation = 0
			secret, ok := secrets[i]
			if !ok {
				secret = rand.Text()
			}
			hash := seal.Hash(key, []byte(secret))
			c.Secrets = []*state.SecretHash{{Id: base64.RawURLEncoding.EncodeToString(hash[:6]), Hash: hash[:], KeyVersion: version}}
			if !yield(&command.PutClient{Client: c}) {
				return
			}
		}
	}, kept, nil
}

// randomRevocations returns n commands that each revoke a random token ID for one day.
func randomRevocations(n int, now time.Time) iter.Seq[command.Command] {
	return func(yield func(command.Command) bool) {
		for range n {
			var id [16]byte
			_, _ = rand.Read(id[:]) // never fails (crypto/rand)
			revocation := &command.Revoke{
				Tenant: fillTenant, TargetKind: "token", Target: base64.RawURLEncoding.EncodeToString(id[:]), ExpiresAt: now.Add(24 * time.Hour).Unix(),
			}
			if !yield(revocation) {
				return
			}
		}
	}
}

// readKeyring reads the sealing key that --dev created in the node's data folder.
func (v *runningServer) readKeyring() (*seal.Keyring, error) {
	text, err := os.ReadFile(filepath.Join(v.ready.DataDir, "seal.key"))
	if err != nil {
		return nil, err
	}
	return seal.ParseKeyring(text)
}

// snapshotURL returns where to save or restore a snapshot. A restore must be exact, or the rows that we have added
// count as deleted since the backup.
func (v *runningServer) snapshotURL(method string) string {
	if method == http.MethodPost {
		return v.ready.URL + admin.RestoreSnapshot(&admin.RestoreSnapshotParams{Exact: true}).Target()
	}
	return v.ready.URL + admin.SaveSnapshot().Target()
}
