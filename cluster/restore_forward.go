package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/cluster/peer"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// chunkSize is the size in bytes of the messages that carry a backup to the leader.
const chunkSize = 256 << 10

// maxLeaderSilence is how long a follower waits for a leader that answers nothing at all. The restore itself has no time limit.
const maxLeaderSilence = time.Minute

// restoreAtLeader lets the leader restore the backup in r, and waits until this node has the result too.
func (b *backups) restoreAtLeader(ctx context.Context, r io.Reader, opts member.RestoreOptions) (member.RestoreResult, error) {
	begun := time.Now()
	client, leader, err := b.group.leaderClient()
	if err != nil {
		return member.RestoreResult{}, err
	}

	call, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !b.spawnTracked(func() { cancel(b.awaitSilence(call, leader)) }) {
		return member.RestoreResult{}, errStopping
	}
	stream, err := client.Restore(call, grpc.MaxCallRecvMsgSize(math.MaxInt32)) // the answer lists the changed records
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}
	if err := sendBackup(ctx, stream, r, opts); err != nil {
		return member.RestoreResult{}, err
	}

	resp, err := stream.CloseAndRecv()
	if status.Code(err) == codes.FailedPrecondition { // the peer is no longer the leader
		return member.RestoreResult{}, fmt.Errorf("%w: %w", command.ErrUnavailable, err)
	}
	if err != nil {
		return member.RestoreResult{}, fmt.Errorf("%w: %v", command.ErrOutcomeUnknown, errors.Join(context.Cause(call), err))
	}
	if resp.GetMachineCode() == codeLeaderMoved {
		return member.RestoreResult{}, errLeaderMoved
	}
	if resp.GetCode() != 0 {
		return member.RestoreResult{}, decodeRefusal(resp.GetCode(), resp.GetMachineCode(), resp.GetReason())
	}

	var got member.RestoreResult
	if err := json.Unmarshal(resp.GetResult(), &got); err != nil {
		return got, fmt.Errorf("%w: %v", command.ErrOutcomeUnknown, err)
	}
	if !b.awaitEpoch(ctx, got.Epoch, max(time.Since(begun), maxLeaderSilence)) {
		got.Warnings = append(got.Warnings, fmt.Sprintf("node %s has yet to catch up with the leader; check its status", b.id.NodeID))
	}
	return got, nil
}

// awaitSilence returns when a node has not answered for maxLeaderSilence, or when ctx or this node ends.
func (b *backups) awaitSilence(ctx context.Context, id string) error {
	for heard := time.Now(); time.Since(heard) < maxLeaderSilence; {
		if !restUntil(ctx, b.ctx.Done(), 5*time.Second) || b.ctx.Err() != nil {
			return errStopped
		}
		if _, err := b.group.queryStatus(ctx, id); err == nil {
			heard = time.Now()
		}
	}
	return fmt.Errorf("the leader %s has not answered for %s", id, maxLeaderSilence)
}

// sendBackup streams r to the leader. It returns nil if the leader ends the stream, since its answer has the reason.
func sendBackup(ctx context.Context, stream peer.Peer_RestoreClient, r io.Reader, opts member.RestoreOptions) error {
	caller, err := proto.Marshal(command.CallerFrom(ctx))
	if err != nil {
		return err
	}
	// Always send a first message, so that the leader also validates an empty backup.
	first := &peer.Chunk{
		Foreign: opts.Foreign, Replace: opts.Replace, Exact: opts.Exact, DryRun: opts.DryRun, Expect: opts.Expect, Caller: caller,
	}
	if err := stream.Send(first); err != nil {
		return fmt.Errorf("%w: %v", command.ErrUnavailable, err)
	}

	buf := make([]byte, chunkSize)
	for {
		n, err := r.Read(buf)
		isRefused := n > 0 && stream.Send(&peer.Chunk{Data: buf[:n]}) != nil
		if isRefused || errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return errUploadEnded
		}
	}
}

// awaitEpoch reports whether this node applies the restore that began an epoch within the given time.
func (b *backups) awaitEpoch(ctx context.Context, epoch uint64, limit time.Duration) bool {
	ctx, cancel := b.withTimeout(ctx, limit)
	defer cancel()
	for {
		moved := b.progress.headMoved()
		if b.fsm.View().Epoch() >= epoch {
			return true
		}
		select {
		case <-ctx.Done():
			return false
		case <-moved:
		}
	}
}

// Restore receives a backup from a follower and restores the cluster from it. Only the leader accepts it.
func (s *server) Restore(stream peer.Peer_RestoreServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if !s.node.group.isLeader() {
		return status.Error(codes.FailedPrecondition, "not the leader")
	}

	opts := member.RestoreOptions{
		Foreign: first.GetForeign(), Replace: first.GetReplace(), Exact: first.GetExact(), DryRun: first.GetDryRun(),
		Expect: first.GetExpect(),
	}
	caller := &state.CallerToken{}
	if err := proto.Unmarshal(first.GetCaller(), caller); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	ctx := command.WithCaller(stream.Context(), caller)
	got, err := s.node.backups.restoreAsLeader(ctx, &chunkReader{stream: stream, data: first.GetData()}, opts)

	var refused *member.RefusedError
	switch {
	case errors.As(err, &refused):
		return stream.SendAndClose(&peer.RestoreAnswer{
			Code: refusalNumbers[refused.Kind], Reason: refused.Reason, MachineCode: refused.Code,
		})
	case errors.Is(err, command.ErrUnavailable):
		return status.Error(codes.FailedPrecondition, err.Error())
	case err != nil:
		return status.Error(codes.Unavailable, err.Error())
	}

	result, err := json.Marshal(got)
	if err != nil {
		return err
	}
	return stream.SendAndClose(&peer.RestoreAnswer{Result: result})
}

// chunkReader adapts a gRPC stream of backup chunks to io.Reader.
type chunkReader struct {
	stream peer.Peer_RestoreServer
	data   []byte
}

func (c *chunkReader) Read(p []byte) (int, error) {
	for len(c.data) == 0 {
		m, err := c.stream.Recv()
		if err != nil {
			return 0, err
		}
		c.data = m.GetData()
	}
	k := copy(p, c.data)
	c.data = c.data[k:]
	return k, nil
}
