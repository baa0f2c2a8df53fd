package cluster

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/snapshots"
	"github.com/keyraft/keyraft/cluster/transport"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
)

// installer lets the leader replace the state of the whole cluster.
type installer struct {
	*env
	group  *group
	folder *folder
}

// installStore makes the closed store in dir the state of the whole cluster, and returns when a majority holds it. It only links the
// tables in dir. It calls begin right before it asks raft. Nothing has changed after an error, unless that wraps command.ErrOutcomeUnknown.
func (in *installer) installStore(ctx context.Context, dir string, begin func() error) error {
	draft, err := in.adopt(dir)
	if err != nil {
		return err
	}
	defer func() {
		if !in.spawnTracked(draft.Discard) { // writes need not wait until the old state is deleted
			draft.Discard()
		}
	}()

	if err := ctx.Err(); err != nil {
		return err
	}
	if err := begin(); err != nil {
		return err
	}
	ticket := draft.Ticket()
	if err := in.group.raft.Restore(&raft.SnapshotMeta{Version: raft.SnapshotVersionMax, Size: ticket.Size()}, ticket, 0); err != nil {
		return fmt.Errorf("%w: %w", command.ErrOutcomeUnknown, err)
	}
	return nil
}

func (in *installer) adopt(dir string) (*snapshots.Draft, error) {
	rows, err := fsm.OpenSnapshot(dir, in.cfg.Storage, 0)
	if err != nil {
		return nil, err
	}
	rows.Release()
	if in.needsPortableRows() || rows.Header.FeatureLevel < checkpointLevel {
		return in.adoptAsRows(dir)
	}
	return in.folder.snapshots.Adopt(in.fsm, dir, rows.Header)
}

// aheadProgressEvery is how often sendAhead reports its progress.
const aheadProgressEvery = time.Second

// sendAhead copies the tables of the closed store in dir to all members, so that installStore sends only those that are new by then. It
// returns when a majority of the voters has them, or cannot get them. The others go on until release, which must be called when the
// restore is over. progress may be nil.
func (in *installer) sendAhead(ctx context.Context, dir string, progress func(sent, total int64)) (release func()) {
	members, _ := in.group.servers() // there are none after raft has stopped
	members = slices.DeleteFunc(slices.Clone(members), func(m raft.Server) bool { return string(m.ID) == in.id.NodeID })
	if in.needsPortableRows() || len(members) == 0 {
		return func() {}
	}
	files, drop, err := in.folder.snapshots.ShipAhead(dir)
	if err != nil {
		in.log.Warn("the tables of a restore cannot be sent ahead, so writes will pause for longer", "error", err)
		return func() {}
	}

	term, epoch := in.group.raft.CurrentTerm(), in.fsm.View().Epoch()
	sending, cancel := context.WithCancel(in.ctx)
	var senders sync.WaitGroup
	var voters []*countedFiles
	voterHasIt := make(chan bool, len(members))
	for _, m := range members {
		counted := &countedFiles{Files: files}
		if m.Suffrage == raft.Voter {
			voters = append(voters, counted)
		}
		senders.Go(func() {
			err := in.group.transport.SendAhead(sending, m.ID, m.Address, term, counted)
			if err != nil && sending.Err() == nil {
				in.log.Warn("the tables of a restore could not be sent ahead", "node", string(m.ID), "error", err)
			}
			if m.Suffrage == raft.Voter {
				voterHasIt <- err == nil
			}
		})
	}
	awaitMajority(ctx, voters, voterHasIt, func(sent int64) {
		if progress != nil {
			progress(sent, files.Size())
		}
	})

	return func() {
		cancel()
		senders.Wait()
		drop()
		if in.fsm.View().Epoch() != epoch { // members that lag still need what they have got
			return
		}
		for _, m := range members {
			in.spawnTracked(func() { // a member that misses this deletes the files after a while
				_ = in.group.transport.SendAhead(in.ctx, m.ID, m.Address, term, snapshots.EmptyShipment())
			})
		}
	}
}

// awaitMajority waits until enough of the other voters have reported success to be a majority with this one, or all have reported.
func awaitMajority(ctx context.Context, others []*countedFiles, reports <-chan bool, progress func(sent int64)) {
	needed := (len(others) + 1) / 2
	for open, missing := len(others), needed; open > 0 && missing > 0; {
		select {
		case <-ctx.Done():
			return
		case succeeded := <-reports:
			if open--; succeeded {
				missing--
			}
		case <-time.After(aheadProgressEvery):
		}

		var sent []int64
		for _, files := range others {
			sent = append(sent, files.sent.Load())
		}
		slices.Sort(sent)
		progress(sent[len(sent)-needed])
	}
}

// countedFiles counts the bytes that one node has been sent.
type countedFiles struct {
	transport.Files
	sent atomic.Int64
}

func (c *countedFiles) Send(w io.Writer, number int) error {
	return c.Files.Send(io.MultiWriter(w, c), number)
}

func (c *countedFiles) Write(p []byte) (int, error) {
	c.sent.Add(int64(len(p)))
	return len(p), nil
}
