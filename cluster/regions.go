package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/cluster/peer"
)

// topicCandidacy is the query with which a leader asks a voter in a better region whether it could lead.
const topicCandidacy = "candidacy"

// resignedFor is how long a node that has led badly declines to lead for the sake of its region.
const resignedFor = 5 * time.Minute

// regionOf returns the region in a member's record, or "".
func (e *env) regionOf(id string) string {
	row := e.fsm.View().Node(id)
	return row.GetRegion()
}

// regionRank returns the place of a member's region in Config.LeaderRegions. All other regions share the last place.
func (e *env) regionRank(id string) int {
	if at := slices.Index(e.cfg.LeaderRegions, e.regionOf(id)); at >= 0 {
		return at
	}
	return len(e.cfg.LeaderRegions)
}

// listSuccessors returns the other voters that answer and have caught up, the best leader first. Ready voters
// come first. Then the preferred regions decide, then this leader's own region, and then the longer log.
func (h *transferrer) listSuccessors(ctx context.Context, wanted func(id string) bool) ([]*peer.StatusAnswer, error) {
	voters, err := h.group.voters()
	if err != nil {
		return nil, err
	}
	commit := h.group.raft.CommitIndex() // the log grows while a silent voter is awaited
	found := h.group.queryOthers(ctx, slices.DeleteFunc(voters, func(v raft.Server) bool { return !wanted(string(v.ID)) }))
	found = slices.DeleteFunc(found, func(s *peer.StatusAnswer) bool { return s.GetLastIndex()+maxTrailing < commit })
	slices.SortStableFunc(found, func(a, b *peer.StatusAnswer) int {
		return cmp.Or(
			trueFirst(a.GetReady(), b.GetReady()),
			cmp.Compare(h.regionRank(a.GetNodeId()), h.regionRank(b.GetNodeId())),
			trueFirst(h.regionOf(a.GetNodeId()) == h.cfg.Region, h.regionOf(b.GetNodeId()) == h.cfg.Region),
		)
	})
	return found, nil
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// newRegionJob returns the job that moves the leadership to a better region, once a voter there has been fit to
// lead for Config.LeaderHold without a break (ADR 11). Each term needs a new job.
func (h *transferrer) newRegionJob() Job {
	hold := h.cfg.LeaderHold
	var fitSince map[string]time.Time // by process, so that a restart begins anew
	return Job{Name: "leader-region", Every: time.Second, Run: func(ctx context.Context) error {
		own := h.regionRank(h.id.NodeID)
		if own == 0 {
			return nil
		}
		better, err := h.listSuccessors(ctx, func(id string) bool { return h.regionRank(id) < own })
		better = slices.DeleteFunc(better, func(s *peer.StatusAnswer) bool { return !h.isFitToLead(s) })
		before := fitSince
		fitSince = map[string]time.Time{}
		for _, s := range better {
			fitSince[s.GetInstance()] = cmp.Or(before[s.GetInstance()], time.Now())
		}
		for _, s := range better {
			if id := s.GetNodeId(); time.Since(fitSince[s.GetInstance()]) >= hold && h.askCandidacy(ctx, id) {
				h.log.Info("this leader hands over to a preferred region", "to", id, "region", h.regionOf(id))
				fitSince, hold = nil, min(2*hold, resignedFor) // in case it fails: each attempt interrupts writes
				return h.transferTo(ctx, id)
			}
		}
		return err
	}}
}

// isFitToLead reports whether a voter's status shows none of the reasons for which a leader hands over.
func (h *transferrer) isFitToLead(s *peer.StatusAnswer) bool {
	follows := s.GetTerm() == h.group.raft.CurrentTerm() && s.GetLeaderSilentMs() == 0
	goodDisk := s.GetLogWriteMs() < slowWrite.Milliseconds() && !h.space.HasLessSpace(s.GetNodeId())
	return s.GetReady() && follows && goodDisk
}

// askCandidacy reports whether a voter agrees to lead.
func (h *transferrer) askCandidacy(ctx context.Context, id string) (agrees bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*statusTimeout) // the voter waits for the others in turn
	defer cancel()
	return h.group.askJSON(ctx, id, topicCandidacy, h.cfg.LeaderRegions, &agrees) == nil && agrees
}

// answerCandidacy says whether this node would win an election and then stay the leader. body holds the leader's
// preferred regions: nodes with different lists could hand over in circles.
func (h *transferrer) answerCandidacy(ctx context.Context, _ string, body []byte) ([]byte, error) {
	var preferred []string
	if err := json.Unmarshal(body, &preferred); err != nil {
		return nil, err
	}
	voters, err := h.group.voters()
	if err != nil {
		return nil, err
	}
	wouldStay := h.regionRank(h.id.NodeID) == 0 || slices.Equal(preferred, h.cfg.LeaderRegions)
	return json.Marshal(wouldStay && !h.health.hasResigned() && 1+len(h.group.queryOthers(ctx, voters)) > len(voters)/2)
}

// placement holds the region of each voter, by node ID.
type placement map[string]string

func (g *group) readPlacement() placement {
	p := placement{}
	for _, id := range g.voterIDs() {
		p[id] = g.regionOf(id)
	}
	return p
}

// regions returns the sorted regions that have a voter.
func (p placement) regions() []string {
	return slices.DeleteFunc(slices.Compact(slices.Sorted(maps.Values(p))), func(region string) bool { return region == "" })
}

// criticalRegions returns the regions without which the voters that are not missing have no majority. The result is
// nil only if no voter has a region.
func (p placement) criticalRegions(missing ...string) []string {
	regions := p.regions()
	if len(regions) == 0 {
		return nil
	}
	return slices.DeleteFunc(regions, func(lost string) bool {
		left := 0
		for id, region := range p {
			if region != lost && !slices.Contains(missing, id) {
				left++
			}
		}
		return left > len(p)/2
	})
}

// listAdvice returns warnings about the placement. Voters in a single region get none, since that is a choice.
func (p placement) listAdvice(preferred, missing []string) (advice []string) {
	if len(p) > 2 && len(p)%2 == 0 {
		advice = append(advice, fmt.Sprintf("%d voters survive no more failures than %d; add a voter, or remove one", len(p), len(p)-1))
	}
	regions := p.regions()
	if critical := p.criticalRegions(missing...); len(regions) > 1 && len(critical) > 0 {
		fix := "spread the voters over three regions, with fewer than half of them in each"
		if len(p.criticalRegions()) == 0 {
			fix = "start or replace " + strings.Join(missing, ", ")
		}
		advice = append(advice, fmt.Sprintf("the loss of region %s ends the quorum; %s", strings.Join(critical, " or "), fix))
	}
	unplaced := slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(id string) bool { return p[id] != "" })
	if len(regions) > 0 && len(unplaced) > 0 {
		advice = append(advice, "critical_regions may be incomplete; give the setting region to "+strings.Join(unplaced, ", "))
	}
	for _, region := range preferred {
		if !slices.Contains(regions, region) {
			advice = append(advice, fmt.Sprintf("leader_regions names %s, but no voter is in that region; correct the name, or add a voter there", region))
		}
	}
	return advice
}
