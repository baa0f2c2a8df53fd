package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/internal/net/member"
)

// topicRestore is the query for a node's running or last restore.
const topicRestore = "restore"

// restoreJobs remembers the restore or dry run that runs at this node, and the last restore that has ended here. It is safe for
// concurrent use.
type restoreJobs struct {
	mu            sync.Mutex
	running, last member.RestoreJob // without a state if there is none
}

func (j *restoreJobs) change(edit func(running *member.RestoreJob)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.running.State != "" {
		edit(&j.running)
	}
}

func (j *restoreJobs) begin(job member.RestoreJob) {
	j.mu.Lock()
	defer j.mu.Unlock()
	job.State = member.RestoreRunning
	job.Phase = member.PhaseReading
	j.running = job
}

func (j *restoreJobs) enter(phase string) {
	j.change(func(job *member.RestoreJob) { job.Phase, job.Bytes, job.Size = phase, 0, 0 })
}

func (j *restoreJobs) advance(bytes int64) {
	j.change(func(job *member.RestoreJob) { job.Bytes += bytes })
}

// setBytes reports on the phase member.PhaseSending, which goes on for slow members while the restore is further.
func (j *restoreJobs) setBytes(done, size int64) {
	j.change(func(job *member.RestoreJob) {
		if job.Phase == member.PhaseSending {
			job.Bytes, job.Size = done, size
		}
	})
}

func (j *restoreJobs) end(result member.RestoreResult, err error, now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	job := member.RestoreJob{Node: j.running.Node, BeganAt: j.running.BeganAt, EndedAt: now.Unix()}
	switch {
	case err == nil:
		job.State, job.Epoch, job.SafetyBackup = member.RestoreDone, result.Epoch, result.SafetyBackup
	case errors.Is(err, command.ErrOutcomeUnknown):
		job.State, job.Error = member.RestoreUnknown, err.Error()
	default:
		job.State, job.Error = member.RestoreFailed, reasonOf(err)
	}

	if !j.running.DryRun {
		j.last = job
	}
	j.running = member.RestoreJob{}
}

// reasonOf leaves out the general error that a refusal wraps for its status, which would name a wrong cause.
func reasonOf(err error) string {
	if refused, ok := errors.AsType[*member.RefusedError](err); ok {
		return refused.Reason
	}
	return err.Error()
}

func (j *restoreJobs) newest() member.RestoreJob {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.running.State != "" {
		return j.running
	}
	return j.last
}

func (b *backups) answerJob(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(b.jobs.newest())
}

// LastRestore returns the restore or dry run that is running, or else the last restore, or nil. It knows the details of those that
// this node or the present leader has done since its start, and of any other only the time and the epoch.
func (n *Node) LastRestore(ctx context.Context) *member.RestoreJob {
	job := n.backups.jobs.newest()
	if leader, _ := n.group.currentLeader(); leader != "" && leader != n.id.NodeID && job.State != member.RestoreRunning {
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		var other member.RestoreJob
		err := n.group.askJSON(ctx, leader, topicRestore, nil, &other)
		if err == nil && (other.BeganAt > job.BeganAt || other.State == member.RestoreRunning) {
			job = other
		}
	}

	v := n.fsm.View()
	restoredAt := v.Cluster().GetRestoredAt() / 1000
	var isOutdated bool
	switch job.State {
	case member.RestoreRunning:
	case member.RestoreDone:
		isOutdated = job.Epoch < v.Epoch()
	case member.RestoreUnknown: // this node may hold a state that the cluster has not taken
		isOutdated = restoredAt >= job.BeganAt && n.reader.committedEpoch.Load() >= v.Epoch()
	default:
		isOutdated = restoredAt > job.EndedAt
	}

	switch {
	case isOutdated:
		return &member.RestoreJob{State: member.RestoreDone, EndedAt: restoredAt, Epoch: v.Epoch()}
	case job.State == "":
		return nil
	}
	return &job
}
