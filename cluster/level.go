package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/member"
)

// The feature level lets two releases share one log (ADR 16).

// offeredLevel returns the feature level that this node announces, and so the highest to which it lets the cluster of v rise.
func (c *Config) offeredLevel(v *state.View) uint32 { return max(c.Level, uint32(v.Counters().Level)) }

// raiseFeatureLevel brings the cluster to the highest feature level that every member offers, and finishes its migration.
func (l *leader) raiseFeatureLevel(ctx context.Context) error {
	for ctx.Err() == nil {
		view := l.fsm.View()
		level := l.cfg.offeredLevel(view)
		for _, node := range view.Nodes() {
			if !node.GetRemoved() {
				level = min(level, node.GetFeatureLevel())
			}
		}

		next := fsm.NextMigrationStep(view, uint64(level))
		if next == nil {
			return nil
		}
		if err := l.batcher.proposeAsLeader(next); err != nil {
			return err
		}
		if reached := l.fsm.View().Counters().Level; reached > view.Counters().Level {
			l.log.Info("every member understands a higher feature level; the cluster uses it from now on", "feature_level", reached)
		}
	}
	return nil
}

// checkServedLevel returns an error while the cluster of v is at a level that is too old to be served. The node then only takes
// part in Raft, raises the level, and removes members.
func checkServedLevel(v *state.View) error {
	level := v.Counters().Level
	if level >= command.ServedLevel || v.Cluster() == nil {
		return nil
	}

	var older []string
	for _, node := range v.Nodes() {
		if !node.GetRemoved() && node.GetFeatureLevel() < command.ServedLevel {
			older = append(older, node.GetId())
		}
	}
	if len(older) == 0 {
		return member.OldLevelError(fmt.Sprintf("the cluster is about to rise from feature level %d", level))
	}
	return member.OldLevelError(fmt.Sprintf("this release does not serve at feature level %d, where the cluster is held by %s: "+
		"start each with a newer release, or remove one that is gone with 'keyraft operator remove ID'", level, strings.Join(older, ", ")))
}

// whileServed returns a job that does nothing while checkServedLevel fails.
func (n *Node) whileServed(j Job) Job {
	run := j.Run
	j.Run = func(ctx context.Context) error {
		if isServed := checkServedLevel(n.fsm.View()) == nil; !isServed {
			return nil
		}
		return run(ctx)
	}
	return j
}

// CheckCommandLevel is the gate of an upgrade. It refuses a command with a kind or a field that a member may not
// know yet. An older follower would halt on it, and an older leader would break the stream of all writes.
func CheckCommandLevel(v *state.View, c command.Command) error {
	level := v.Counters().Level
	if _, isFirst := c.(*command.Bootstrap); isFirst || command.FitsLevel(c, max(level, 1)) { // a new cluster has no other member
		return nil
	}
	need := command.LevelOf(c)
	return member.Refuse(member.Conflict, "feature_level",
		"this change needs feature level %d, but the cluster is at level %d; %s", need, level, command.HowToReach(need))
}
