//go:build linux

package main

import (
	"context"
	"strings"
	"syscall"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// whileStopped stops a process with SIGSTOP while during runs. It reports whether the process has stood still.
func whileStopped(m *member, p *proc.Process, during func()) bool {
	defer func() { _ = p.Signal(syscall.SIGCONT) }() // fails only if the process has ended
	if p.Pause() != nil {
		return false
	}
	m.stalls.Add(1)
	defer m.stalls.Add(1)
	during()
	return true
}

// pause stops a process for the whole fault.
func (r *round) pause(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
		return whileStopped(m, p, func() { sleep(ctx, f.duration()) })
	})
}

// stall stops a process for Amount milliseconds again and again, as a hypervisor or a CPU limit does.
func (r *round) stall(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) (observed bool) {
		for end := time.Now().Add(f.duration()); time.Now().Before(end) && ctx.Err() == nil; sleep(ctx, 200*time.Millisecond) {
			observed = whileStopped(m, p, func() { sleep(ctx, time.Duration(f.Amount)*time.Millisecond) }) || observed
		}
		return observed
	})
}

// hangInSnapshot lets a follower fall behind the leader's log, and stops the leader in the middle of the snapshot that it then sends.
// The followers must take writes within the fault's duration. So its schedule has three nodes, an even seed, few trailing logs, and
// no other fault.
func (r *round) hangInSnapshot(ctx context.Context, f fault) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*patience)
	defer cancel()
	leader := r.findLeader(ctx)
	behind := r.pickNodeExcept(leader)

	sending := &rule{links: linksBetween([]*member{leader}, []*member{behind}), delay: 100 * time.Millisecond}
	var endSlowness func() bool
	isCut := r.onProcesses(ctx, fault{Kind: f.Kind, Node: behind.name}, func(m *member, _ *proc.Process) bool {
		r.endProcess(m)
		defer func() { endSlowness = r.network.apply(sending) }()
		return r.floodUntilSnapshot(ctx, leader)
	})
	if endSlowness == nil {
		return false
	}
	defer endSlowness()

	const intoSnapshot = 64 << 10 // bytes; all else that the leader sends to it is far less
	for isCut && sending.bytes.Load() < intoSnapshot && sleep(ctx, 5*time.Millisecond) {
	}
	defer r.network.apply(&rule{links: sending.links})() // or the proxy would pass on what the sockets hold

	return isCut && r.onProcesses(ctx, fault{Kind: f.Kind, Node: leader.name}, func(m *member, p *proc.Process) bool {
		return whileStopped(m, p, func() {
			waiting, cancel := context.WithTimeout(ctx, f.duration())
			defer cancel()
			err := retry(waiting, func(ctx context.Context) error {
				_, err := r.pickNodeExcept(leader).api.IssueToken(ctx, r.load.opaque, "")
				return err
			})
			if err != nil {
				r.violate(invariantRecovery, "two voters take no write while their leader hangs in a snapshot: %v", err)
			}
		})
	})
}

// floodUntilSnapshot writes until the leader has taken a snapshot.
func (r *round) floodUntilSnapshot(ctx context.Context, leader *member) bool {
	for !strings.Contains(leader.readLog(), "snapshot complete") && ctx.Err() == nil {
		r.floodNode(ctx, fault{For: 500, Node: leader.name})
	}
	return ctx.Err() == nil
}
