//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/tools/proc"
)

// onProcesses calls inject for each running target at the same time, and reports whether any call did so. It
// skips a target on which another fault works. The supervisor starts no process until inject has returned.
func (r *round) onProcesses(ctx context.Context, f fault, inject func(*member, *proc.Process) bool) bool {
	var observed atomic.Bool
	var all sync.WaitGroup
	for _, m := range r.findTargets(ctx, f.Node) {
		all.Go(func() {
			if !m.busy.TryLock() {
				return
			}
			defer m.busy.Unlock()
			p := m.running()
			if p == nil {
				return
			}
			r.logf("%s hits %s", f.Kind, m.name)
			if inject(m, p) {
				observed.Store(true)
			}
		})
	}
	all.Wait()
	return observed.Load()
}

// kill sends SIGKILL.
func (r *round) kill(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, _ *proc.Process) bool {
		defer sleep(ctx, f.duration())
		return r.endProcess(m)
	})
}

// terminate sends SIGTERM.
func (r *round) terminate(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
		defer sleep(ctx, f.duration())
		defer r.endProcess(m)
		return p.Terminate(20*time.Second) == 0
	})
}

// upgradeNode restarts a node of the old program with the new program. If the target is new already, it takes
// another node.
func (r *round) upgradeNode(ctx context.Context, f fault) bool {
	for _, m := range slices.Concat(r.findTargets(ctx, f.Node), r.presentNodes()) {
		f.Node = m.name
		restarted := r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
			if m.bin == r.bin {
				return false
			}
			p.Terminate(20 * time.Second)
			r.endProcess(m)
			m.bin = r.bin
			return true
		})
		if restarted {
			return r.awaitReady(ctx, "I8", m)
		}
	}
	return false
}

// awaitReady waits until a node serves. If only this node never does, the given invariant is violated.
func (r *round) awaitReady(ctx context.Context, invariant string, m *member) bool {
	waiting, cancel := context.WithTimeout(ctx, patience+faultWindow*time.Millisecond)
	defer cancel()

	if err := retry(waiting, m.isReady); err != nil {
		if r.pickNodeExcept(m).isReady(ctx) != nil {
			invariant = invariantRecovery
		}
		r.violate(invariant, "a node that was upgraded or has joined does not become ready: %v", err)
		return false
	}
	return true
}

// withLimit lowers a resource limit of a process while during runs.
func withLimit(p *proc.Process, resource int, limit uint64, during func() bool) bool {
	var old unix.Rlimit
	if unix.Prlimit(p.PID(), resource, nil, &old) != nil ||
		unix.Prlimit(p.PID(), resource, &unix.Rlimit{Cur: limit, Max: old.Max}, nil) != nil {
		return false
	}
	observed := during()
	select {
	case <-p.Done():
	default:
		_ = unix.Prlimit(p.PID(), resource, &old, nil) // fails only if the process has just ended
	}
	return observed
}

// awaitLog reports whether a member logs the text within d. It returns after d in any case.
func awaitLog(ctx context.Context, m *member, d time.Duration, text string) bool {
	from := len(m.readLog())
	sleep(ctx, d)
	return strings.Contains(m.readLog()[from:], text)
}

// exhaustFiles leaves a process without free file descriptors.
func (r *round) exhaustFiles(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
		return withLimit(p, unix.RLIMIT_NOFILE, 3, func() bool {
			r.http.CloseIdleConnections() // the next request needs a new descriptor
			return awaitLog(ctx, m, f.duration(), "too many open files")
		})
	})
}

// floodNode sends writes from many connections without a pause. The effect is a refusal, or an answer that
// takes many times as long as usual.
func (r *round) floodNode(ctx context.Context, f fault) bool {
	const connections = 96
	const slow = 50 * time.Millisecond
	api := r.findTargets(ctx, f.Node)[0].api
	api.HTTP = proc.NewHTTP()
	defer api.HTTP.CloseIdleConnections()

	ctx, cancel := context.WithTimeout(ctx, f.duration())
	defer cancel()

	var observed atomic.Bool
	var all sync.WaitGroup
	for range connections {
		all.Go(func() {
			for {
				began := time.Now()
				_, err := api.IssueToken(ctx, r.load.flooder, "")
				if err != nil && proc.StatusOf(err) == 0 {
					return
				}
				if proc.StatusOf(err) == http.StatusTooManyRequests || err == nil && time.Since(began) > slow {
					observed.Store(true)
				}
			}
		})
	}
	all.Wait()
	return observed.Load()
}

var clockOffset = regexp.MustCompile(`(?m)^keyraft_clock_offset_seconds (-?[1-9]|-?0\.[5-9])`)

// shiftClock moves a node's clock by Amount milliseconds, and back again. The effect is that the node's
// metrics show an offset.
func (r *round) shiftClock(ctx context.Context, f fault) bool {
	if !r.clockBusy.TryLock() {
		return false
	}
	defer r.clockBusy.Unlock()
	m := r.findTargets(ctx, f.Node)[0]
	r.logf("%s hits %s", f.Kind, m.name)
	if m.setClock(time.Duration(f.Amount)*time.Millisecond) != nil {
		return false
	}
	defer func() { _ = m.setClock(0) }() // a clock that stays wrong fails the check of recovery
	return observe(ctx, f.duration(), func(ctx context.Context) bool {
		metrics, err := transfer(ctx, m.ops, http.MethodGet, "/metrics", "")
		return err == nil && clockOffset.MatchString(metrics)
	})
}

func (m *member) setClock(offset time.Duration) error {
	m.clockSteps.Add(1)
	defer m.clockSteps.Add(1)
	file, err := os.OpenFile(m.clockFile, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(binary.Write(file, binary.LittleEndian, int64(offset)), file.Close())
}

// transferLeader asks a node to make the leader hand over.
func (r *round) transferLeader(ctx context.Context, f fault) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	api := r.findTargets(ctx, f.Node)[0].api
	before, err := api.GetStatus(ctx)
	if err != nil || api.Call(ctx, http.MethodPost, "/admin/v1/cluster/transfer-leader", struct{}{}, nil) != nil {
		return false
	}
	return observe(ctx, time.Second, func(ctx context.Context) bool {
		after, err := api.GetStatus(ctx)
		return err == nil && after.Term > before.Term
	})
}

// replaceNode removes a node from the cluster, empties its data folder, and lets it join under a new ID.
func (r *round) replaceNode(ctx context.Context, f fault) bool {
	var emptied *member
	r.onDisks(ctx, f, func(m *member, _ *proc.Process) bool {
		removing, cancel := context.WithTimeout(ctx, patience+faultWindow*time.Millisecond)
		defer cancel()
		err := retry(removing, func(ctx context.Context) error {
			err := r.pickNodeExcept(m).api.Call(ctx, http.MethodDelete, "/admin/v1/cluster/members/"+m.id, nil, nil)
			if proc.StatusOf(err) == http.StatusNotFound { // an earlier attempt has removed the node
				return nil
			}
			return err
		})
		if err != nil {
			r.violate(invariantRecovery, "%s cannot be removed: %v", m.name, err)
			return false
		}
		sleep(ctx, f.duration())
		r.endProcess(m)
		m.id += "-new"
		m.bin = r.bin // an upgraded cluster refuses a new node with the old program
		if removeDurably(m.dir) == nil {
			emptied = m
		}
		return true
	})
	return emptied != nil && r.awaitReady(ctx, invariantRecovery, emptied)
}

// joinNode adds the spare node. The node becomes a voter if Amount is even.
func (r *round) joinNode(ctx context.Context, f fault) bool {
	m := r.nodes[len(r.nodes)-1]
	m.busy.Lock()
	m.nonVoter = f.Amount%2 == 1
	m.present.Store(true)
	m.busy.Unlock()
	return r.awaitReady(ctx, invariantRecovery, m)
}

const snapshotPath = "/admin/v1/cluster/snapshot"

// restoreBackup saves a backup, and restores it at the end of the fault.
func (r *round) restoreBackup(ctx context.Context, f fault) bool {
	ctx, cancel := context.WithTimeout(ctx, f.duration()+3*requestTimeout)
	defer cancel()

	var backup string
	var saved operation
	err := retry(ctx, func(ctx context.Context) (err error) {
		m := r.pickNodeExcept(nil)
		saved = r.history.begin(opBackup, "", m.name)
		backup, err = transfer(ctx, m.api, http.MethodGet, snapshotPath, "")
		return err
	})
	if err != nil {
		return false
	}
	r.history.end(saved, gotDone)

	sleep(ctx, f.duration())
	m := r.findTargets(ctx, f.Node)[0]
	r.logf("%s hits %s", f.Kind, m.name)
	op := r.history.begin(opRestore, "", m.name)
	answer, err := transfer(ctx, m.api, http.MethodPost, snapshotPath, backup)
	r.logf("answer to the restore: %s %v", strings.TrimSpace(answer), err)
	switch {
	case err == nil:
		r.history.end(op, gotDone)
	case !wasNeverSent(err):
		r.history.end(op, gotUnknown) // a restore has several steps, so even a 503 may follow its commit
	}
	return err == nil
}

// transfer sends and receives a body that is not JSON.
func transfer(ctx context.Context, api proc.API, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, api.Base+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "Bearer "+api.Token)
	request.Header.Set("Content-Type", "application/octet-stream")

	response, err := api.HTTP.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // only read

	answer, err := io.ReadAll(response.Body)
	if err != nil {
		return string(answer), err
	}
	if response.StatusCode != http.StatusOK {
		return "", &proc.StatusError{Status: response.StatusCode, Body: string(answer)}
	}
	return string(answer), nil
}
