package crowd

import (
	"context"
	"crypto/rand"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// FolderSize returns the bytes of all files in a folder. A file with several names counts once.
func FolderSize(dir string) (size int64) {
	bySize := map[int64][]fs.FileInfo{}
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // files come and go meanwhile
		if err != nil || entry.IsDir() {
			return nil //nolint:nilerr // see above
		}
		info, err := entry.Info()
		if err == nil && !slices.ContainsFunc(bySize[info.Size()], func(seen fs.FileInfo) bool { return os.SameFile(seen, info) }) {
			bySize[info.Size()] = append(bySize[info.Size()], info)
			size += info.Size()
		}
		return nil
	})
	return size
}

// WatchFolders looks at the data folders until the returned function is called, which tells the size of the largest that it has seen.
func (c *Crowd) WatchFolders(ctx context.Context) (stop func() (bytes int64)) {
	var largest int64
	look := func() {
		for _, n := range c.Cluster.Nodes {
			largest = max(largest, FolderSize(c.Folder(n)))
		}
	}
	end := repeat(ctx, 100*time.Millisecond, look)
	return func() int64 {
		end()
		look()
		return largest
	}
}

// WatchWrites sends one small write after another to a node, until the returned function is called. That tells how many have
// succeeded, and the longest time between two successes.
func WatchWrites(ctx context.Context, at proc.API) (stop func() (writes uint64, longestWait time.Duration)) {
	var writes uint64
	var longest time.Duration
	last := time.Now()
	end := repeat(ctx, time.Millisecond, func() {
		err := at.Call(ctx, http.MethodPost, "/admin/v1/revocations", map[string]string{"root": rand.Text()}, nil)
		if longest = max(longest, time.Since(last)); err == nil {
			last = time.Now()
			writes++
		}
	})
	return func() (uint64, time.Duration) {
		end()
		return writes, longest
	}
}

// AwaitSweep waits until the leader has deleted what ends at ExpireAt, and returns for how long it has worked on that.
func (c *Crowd) AwaitSweep(ctx context.Context, leader *proc.Node) (time.Duration, error) {
	const latestStart, quiet = 12 * time.Second, 3 * time.Second
	var first, last time.Time
	own, err := c.countOwnCommands(ctx, leader)
	for err == nil && (time.Since(c.ExpireAt) < latestStart || time.Since(last) < quiet) {
		sleep(ctx, 250*time.Millisecond)
		var now float64
		if now, err = c.countOwnCommands(ctx, leader); now > own {
			own, last = now, time.Now()
			if first.Before(c.ExpireAt) {
				first = last
			}
		}
	}
	return last.Sub(first), err
}

// countOwnCommands returns how many commands of the log the leader has proposed for no request.
func (c *Crowd) countOwnCommands(ctx context.Context, leader *proc.Node) (float64, error) {
	series, err := leader.ReadMetrics(ctx)
	own := series["keyraft_raft_entry_commands_sum"]
	for _, n := range c.Running() { // afterwards, so that no request is in the log and not yet counted
		if err == nil {
			series, err = n.ReadMetrics(ctx)
		}
		for name, value := range series {
			if strings.HasPrefix(name, "keyraft_writes_total{") {
				own -= value
			}
		}
	}
	return own, err
}

// repeat calls step with pauses, until ctx ends or stop is called. stop waits for the last step.
func repeat(ctx context.Context, pause time.Duration, step func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; sleep(ctx, pause) {
			step()
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}
