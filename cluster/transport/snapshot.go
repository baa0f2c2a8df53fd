package transport

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Raft reads a snapshot in its main loop, without a deadline, and waits there until the state is built. A node could not vote meanwhile.
// So the transport has the snapshot received and verified first, and gives raft only a ticket for it (ADR 73).

// Snapshots receives snapshots. Its methods may take as long as they need, but must end with ctx.
type Snapshots interface {
	// ReceiveRows reads a snapshot of size bytes from raft's own stream.
	ReceiveRows(ctx context.Context, r io.Reader, size int64) (Received, error)
	// ReceiveFiles fetches a snapshot that consists of files.
	ReceiveFiles(ctx context.Context, from Sender) (Received, error)
	// ReceiveAhead fetches files that a later snapshot will need.
	ReceiveAhead(ctx context.Context, from Sender) error
}

// Received is a snapshot that only waits for raft.
type Received interface {
	// Ticket returns what raft gets in place of the data.
	Ticket() *strings.Reader
	// Discard is called after raft has answered.
	Discard()
}

// inMemory is the default for RaftConfig.Snapshots. Its ticket is the data.
type inMemory string

var errNoFiles = errors.New("this node takes no files")

func (inMemory) ReceiveRows(_ context.Context, r io.Reader, _ int64) (Received, error) {
	data, err := io.ReadAll(r)
	return inMemory(data), err
}

func (inMemory) ReceiveFiles(context.Context, Sender) (Received, error) { return nil, errNoFiles }
func (inMemory) ReceiveAhead(context.Context, Sender) error             { return errNoFiles }
func (m inMemory) Ticket() *strings.Reader                              { return strings.NewReader(string(m)) }
func (inMemory) Discard()                                               {}

var errLaterTerm = errors.New("another election has begun since the snapshot was sent")

// checkTerm returns an error if a snapshot of the leader of that term is of no more use.
func (t *RaftTransport) checkTerm(term uint64) error {
	if r := t.raft.Load(); r != nil && r.CurrentTerm() > term {
		return errLaterTerm
	}
	return nil
}

// InstallSnapshot sends a snapshot to the node id. It reads data only once that node has accepted a connection.
func (t *RaftTransport) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	at, err := t.routeTo(id, at)
	if err != nil {
		return err
	}
	if source, ok := data.(FileSource); ok {
		files, err := source.Files()
		if err != nil {
			return err
		}
		if files != nil {
			return t.installFiles(id, at, req, resp, files)
		}
	}

	rows := &sentRows{Reader: data, transport: t, term: req.Term}
	err = t.NetworkTransport.InstallSnapshot(id, at, req, resp, rows)
	if rows.begun {
		t.sends.end(err == nil && resp.Success)
	}
	return err
}

// sentRows is the data of a snapshot on its way through raft's own stream.
type sentRows struct {
	io.Reader
	transport *RaftTransport
	term      uint64
	begun     bool
}

func (r *sentRows) Read(p []byte) (int, error) {
	if !r.begun {
		r.begun = true
		r.transport.sends.begin()
	}
	if err := r.transport.checkTerm(r.term); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// receiveRows answers a snapshot that arrives through raft's own stream.
func (t *RaftTransport) receiveRows(rpc raft.RPC) {
	req := rpc.Command.(*raft.InstallSnapshotRequest)
	data := receivedRows{Reader: rpc.Reader, transport: t, req: req}
	receive := func() (Received, error) {
		if t.room != nil {
			if err := t.room(uint64(max(req.Size, 0))); err != nil {
				return nil, err
			}
		}
		return t.snapshots.ReceiveRows(t.ctx, data, req.Size)
	}
	t.installReceived(req, receive, func(answer raft.RPCResponse) {
		// The leader reads the answer only after it has sent everything, and raft would take the rest for further requests.
		if _, err := io.Copy(io.Discard, data); err != nil {
			data.hangUp()
			_, _ = io.Copy(io.Discard, rpc.Reader)
		}
		rpc.RespChan <- answer
	})
}

// receivedRows is the data of a snapshot that arrives through raft's own stream, which has no deadline.
type receivedRows struct {
	io.Reader
	transport *RaftTransport
	req       *raft.InstallSnapshotRequest
}

func (r receivedRows) Read(p []byte) (int, error) {
	if err := r.transport.checkTerm(r.req.Term); err != nil {
		return 0, err
	}
	defer time.AfterFunc(r.transport.patience, r.hangUp).Stop()
	return r.Reader.Read(p)
}

// hangUp closes all raft connections that the sender has opened, since raft does not say which one carries the snapshot.
func (r receivedRows) hangUp() {
	if mux := r.transport.mux; mux != nil {
		for _, c := range mux.raftConnsFrom(string(r.req.ID)) {
			c.forceClose()
		}
	}
}

// installReceived calls receive unless this node has no use for the snapshot, passes the result to raft, and calls respond.
func (t *RaftTransport) installReceived(
	req *raft.InstallSnapshotRequest, receive func() (Received, error), respond func(raft.RPCResponse),
) {
	if err := t.awaitRaft(); err != nil {
		respond(raft.RPCResponse{Error: err})
		return
	}
	if answer, ok := t.answerNeedless(req); ok {
		respond(answer)
		return
	}

	snapshot, err := receive()
	if err != nil {
		respond(raft.RPCResponse{Response: &raft.InstallSnapshotResponse{}, Error: err})
		return
	}
	defer snapshot.Discard()

	answer, ok := t.answerNeedless(req) // the log may have grown meanwhile
	if !ok {
		ticket, short := snapshot.Ticket(), *req
		short.Size = ticket.Size()
		answer = t.trackInstall(&short, ticket)
	}
	respond(answer)
}

// awaitRaft waits for Attach. Until then, the node may still change its data folder.
func (t *RaftTransport) awaitRaft() error {
	select {
	case <-t.attached:
		return nil
	case <-t.done:
		return raft.ErrTransportShutdown
	}
}
