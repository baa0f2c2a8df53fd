package transport

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

// A snapshot that consists of files has a connection of its own. The sender writes an offer, the receiver asks for the files that it
// lacks, and their bytes follow. The receiver answers last. No deadline limits the whole: the receiver gives up when no data arrives for
// RaftConfig.Timeout, and the sender when the receiver's signs of life stay out for as long.

// FileSource is an open snapshot that may consist of files.
type FileSource interface {
	// Files returns nil if the snapshot travels through raft's own stream.
	Files() (Files, error)
}

// Files is the sender's side of a snapshot's files.
type Files interface {
	// Offer describes them, as JSON. The description gives each file a number.
	Offer() ([]byte, error)
	Send(w io.Writer, number int) error
	// Check is called for a file that could not be sent, or has arrived damaged. It returns what is wrong with the original.
	Check(ctx context.Context, number int) error
}

// Sender is the receiver's side of a snapshot's files.
type Sender interface {
	Offer() []byte
	// Ask returns the given files, one after the other. Call it once.
	Ask(numbers []int) (io.Reader, error)
}

// DamagedFileError lets a receiver tell the sender which file has arrived damaged.
type DamagedFileError struct {
	Number int
	Err    error
}

func (e *DamagedFileError) Error() string { return e.Err.Error() }
func (e *DamagedFileError) Unwrap() error { return e.Err }

// offer is the sender's only message.
type offer struct {
	Term    uint64                       `json:"term"`
	Request *raft.InstallSnapshotRequest `json:"request"` // nil for files that are sent ahead
	Files   json.RawMessage              `json:"files"`
}

// reply is a message of the receiver. An empty one is a sign of life.
type reply struct {
	Wanted   []int                         `json:"wanted,omitempty"`
	IsLast   bool                          `json:"last,omitempty"`
	Response *raft.InstallSnapshotResponse `json:"response,omitempty"`
	Error    string                        `json:"error,omitempty"`
	Damaged  *int                          `json:"damaged,omitempty"`
}

// signsOfLife is how many of them a receiver sends in RaftConfig.Timeout.
const signsOfLife = 10

// maxSnapshotMessage is enough for an offer of some 600,000 files.
const maxSnapshotMessage = 64 << 20

// line is a connection on which each read must get data in time.
type line struct {
	net.Conn
	patience time.Duration
}

func (l line) Read(p []byte) (int, error) {
	if err := l.SetReadDeadline(time.Now().Add(l.patience)); err != nil {
		return 0, err
	}
	return l.Conn.Read(p)
}

func (l line) writeMessage(message any) error {
	raw, err := json.Marshal(message)
	if err != nil {
		return err
	}
	_, err = l.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(raw))), raw...))
	return err
}

func (l line) readMessage(message any) error {
	var size [4]byte
	if _, err := io.ReadFull(l, size[:]); err != nil {
		return err
	}
	raw, err := io.ReadAll(io.LimitReader(l, int64(min(binary.BigEndian.Uint32(size[:]), maxSnapshotMessage))))
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, message)
}

// SendAhead gives the node id files that a later snapshot of this leader will need. It ends with ctx.
func (t *RaftTransport) SendAhead(ctx context.Context, id raft.ServerID, at raft.ServerAddress, term uint64, files Files) error {
	target, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	_, err = t.sendFiles(ctx, target, offer{Term: term}, files, func() {})
	return err
}

func (t *RaftTransport) installFiles(
	id raft.ServerID, target raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, files Files,
) error {
	var begun bool
	last, err := t.sendFiles(t.ctx, target, offer{Term: req.Term, Request: req}, files, func() {
		if !begun {
			begun = true
			t.sends.begin()
		}
		t.notices.noteSnapshot(id, req.Term, req.LastLogIndex)
	})
	if err == nil && last.Response == nil {
		err = errors.New("the node has not said whether it installed the snapshot")
	}
	if err == nil {
		*resp = *last.Response
	}
	if last.IsLast && !resp.Success {
		t.notices.noteSnapshot(id, req.Term, 0)
	}
	if begun {
		t.sends.end(resp.Success)
	}
	return err
}

// sendFiles runs the sender's side, and returns the receiver's last message. It calls alive whenever it hears from the receiver.
func (t *RaftTransport) sendFiles(ctx context.Context, target raft.ServerAddress, o offer, files Files, alive func()) (reply, error) {
	node, addr := splitTarget(target)
	c, err := t.mux.dial(ctx, addr, protoSnapshot, node)
	if err != nil {
		return reply{}, err
	}
	defer context.AfterFunc(ctx, c.forceClose)()
	alive()

	l := line{c, t.patience}
	wanted, written := make(chan []int, 1), make(chan error, 1)
	go func() {
		err := writeFiles(ctx, l, o, files, wanted)
		if err != nil {
			c.forceClose()
		}
		written <- err
	}()
	last, err := t.readReplies(l, o.Term, wanted, alive)
	c.forceClose()
	close(wanted)

	switch writeErr := <-written; {
	case last.Damaged != nil:
		return last, errors.Join(errors.New(last.Error), files.Check(ctx, *last.Damaged))
	case last.Error != "":
		return last, errors.New(last.Error)
	case writeErr != nil:
		return last, writeErr
	}
	return last, err
}

func (t *RaftTransport) readReplies(l line, term uint64, wanted chan<- []int, alive func()) (reply, error) {
	for asked := false; ; {
		var r reply
		if err := errors.Join(l.readMessage(&r), t.checkTerm(term)); err != nil && !r.IsLast {
			return reply{}, err
		}
		alive()
		if r.IsLast {
			return r, nil
		}
		if r.Wanted != nil && !asked {
			asked = true
			wanted <- r.Wanted
		}
	}
}

// writeFiles returns only this node's own errors. If the connection fails, readReplies gets that error, or the receiver's reason.
func writeFiles(ctx context.Context, l line, o offer, files Files, wanted <-chan []int) (err error) {
	if o.Files, err = files.Offer(); err != nil {
		return err
	}

	w := &firstError{Writer: l, err: l.writeMessage(o)}
	for _, number := range <-wanted {
		if err := files.Send(w, number); err != nil && w.err == nil {
			return errors.Join(err, files.Check(ctx, number))
		}
		if w.err != nil {
			break
		}
	}
	return nil
}

// firstError tells a failure of the connection from one of the disk.
type firstError struct {
	io.Writer
	err error
}

func (w *firstError) Write(p []byte) (n int, err error) {
	n, w.err = w.Writer.Write(p)
	return n, w.err
}

// acceptFiles serves the connections of senders until the transport is closed.
func (t *RaftTransport) acceptFiles() {
	for {
		c, err := t.mux.snapshots.Accept()
		if err != nil {
			return
		}
		t.wg.Go(func() { t.receiveFiles(c.(*conn)) })
	}
}

// sender implements Sender.
type sender struct {
	line    line
	offer   offer
	replies chan<- reply
}

func (s *sender) Offer() []byte { return s.offer.Files }

func (s *sender) Ask(numbers []int) (io.Reader, error) {
	s.replies <- reply{Wanted: numbers}
	return s.line, nil
}

// receiveFiles runs the receiver's side.
func (t *RaftTransport) receiveFiles(c *conn) {
	ctx, cancel := context.WithCancelCause(t.ctx)
	context.AfterFunc(ctx, c.forceClose)
	replies := make(chan reply, 2) // the files that are wanted, and the last word
	from := &sender{line: line{c, t.patience}, replies: replies}
	if err := from.line.readMessage(&from.offer); err != nil {
		cancel(err)
		return
	}
	t.wg.Go(func() { cancel(t.writeReplies(ctx, from.line, from.offer.Term, replies)) })

	respond := func(answer raft.RPCResponse) {
		last := reply{IsLast: true}
		last.Response, _ = answer.Response.(*raft.InstallSnapshotResponse)
		if answer.Error != nil {
			last.Error = fmt.Sprintf("the node has refused the snapshot: %v", answer.Error)
		}
		if damaged, ok := errors.AsType[*DamagedFileError](answer.Error); ok {
			last.Damaged = &damaged.Number
		}
		replies <- last
	}
	if req := from.offer.Request; req != nil {
		t.installReceived(req, func() (Received, error) { return t.snapshots.ReceiveFiles(ctx, from) }, respond)
		return
	}
	err := t.awaitRaft()
	if err == nil {
		err = t.snapshots.ReceiveAhead(ctx, from)
	}
	respond(raft.RPCResponse{Error: err})
}

// writeReplies writes the receiver's messages, and signs of life between them. It returns when the transfer is over.
func (t *RaftTransport) writeReplies(ctx context.Context, l line, term uint64, replies <-chan reply) error {
	tick := time.NewTicker(t.patience / signsOfLife)
	defer tick.Stop()
	for {
		var r reply
		select {
		case r = <-replies:
		case <-tick.C:
			if err := t.checkTerm(term); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}

		if err := errors.Join(l.SetWriteDeadline(time.Now().Add(t.patience)), l.writeMessage(r)); err != nil {
			return err
		}
		if r.IsLast {
			_, err := io.Copy(io.Discard, l) // until the sender hangs up; closing with unread data would reset the connection
			return err
		}
	}
}
