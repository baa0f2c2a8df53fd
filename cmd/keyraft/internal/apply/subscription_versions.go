package apply

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/mergepatch"
)

// The server lets a block, and its end, count at every version of an API, and gives a new version its subscribers. This file tells it
// where the files say otherwise, and deals with what it has done.

const exceptVersionsMember = "except_versions"

// otherVersion is the subscription that a subscriber has at another version of an API.
type otherVersion struct {
	ID, API, State string
	Later          bool
}

// subscriber identifies whose subscription a step is about.
func (s *Step) subscriber() identity {
	_, subscriber, _ := strings.Cut(s.name, "/")
	return identity{s.tenant, subscriber}
}

func (s *Step) subscribedAPI() string { return textOf(splitSubscriptionName(s.name), "api") }

// at returns the subscription that the step's subscriber would have to another API.
func (s *Step) at(api string) identity {
	return target{s.kind, s.tenant, nameSubscription(mergepatch.Apply(splitSubscriptionName(s.name), object{"api": api}))}.identify()
}

func (s *Step) blocks() bool { return s.doc != nil && s.IsChange() && s.doc.spec["state"] == "blocked" }

func (p *Plan) blocksSubscriberOf(s *Step) bool {
	return slices.ContainsFunc(p.subscribers[s.subscriber()], (*Step).blocks)
}

func (c *cluster) readOtherVersions(ctx context.Context, subscription *stored) ([]otherVersion, error) {
	var answer struct {
		OtherVersions []otherVersion `json:"other_versions"`
	}
	err := c.get(ctx, subscription.path+"?other_versions=true", &answer)
	return answer.OtherVersions, ignoreStatus(err, http.StatusNotFound)
}

// listSparedVersions returns the APIs that a step's block, or the end of one, must not reach: those at which the files state her state
// themselves. Nor does a file lift a block at an earlier version that it describes, or anywhere else for a subscription that it creates.
func (p *Plan) listSparedVersions(ctx context.Context, s *Step) (spared []string, err error) {
	unblocks := s.doc.spec["state"] == "active" && s.live != nil && s.live.members["state"] == "blocked" && !s.live.isRequest
	if !unblocks && !s.blocks() {
		return nil, nil
	}

	for _, other := range p.subscribers[s.subscriber()] {
		if other.doc != nil && other.doc.spec["state"] != nil && other.name != s.name {
			spared = append(spared, other.subscribedAPI())
		}
	}
	if !unblocks {
		return spared, nil
	}

	others, err := p.cluster.readOtherVersions(ctx, s.live)
	for _, other := range others {
		if s.Action == Create || !other.Later && p.described[s.at(other.API)] != nil {
			spared = append(spared, other.API)
		}
	}
	return spared, err
}

// adoptSubscription plans the creation of a subscription anew if the server has made it in an earlier step, for a new version or for
// a block.
func (p *Plan) adoptSubscription(ctx context.Context, s *Step) error {
	if s.kind.name != kindSubscription || s.Action != Create {
		return nil
	}
	api := p.described[identity{s.tenant, kindAPI + "/" + s.subscribedAPI()}]
	isNewVersion := api != nil && api.IsChange() && api.awaitsSubscribers()
	if !isNewVersion && (s.blocks() || !p.blocksSubscriberOf(s)) {
		return nil
	}

	made, err := p.cluster.read(ctx, s.target)
	if err != nil || made == nil {
		return err
	}
	doc := *s.doc // a dry run must leave the defaults of its own outcome out of the real one
	doc.spec = mergepatch.Apply(s.doc.spec, nil)
	s.doc, s.live = &doc, made
	s.completeSubscription()
	s.Changes = s.doc.compare(made.members)
	return nil
}

// deleteCopies takes a subscriber whom --prune removes from an API from its later versions too, if the API stays and the files describe
// her at no version. It leaves blocks, and what has a Keep document or a folder of its own. current is the subscription that goes.
func (p *Plan) deleteCopies(ctx context.Context, s *Step, current *stored) error {
	if s.kind.name != kindSubscription || p.pruned[identity{s.tenant, kindAPI + "/" + s.subscribedAPI()}] {
		return nil
	}
	others, err := p.cluster.readOtherVersions(ctx, current)
	if err != nil {
		return err
	}
	isDescribed := slices.ContainsFunc(others, func(other otherVersion) bool { return p.describesSubscription(s, other) })

	var kept []string
	for _, other := range others {
		id := s.at(other.API)
		switch {
		case other.State == "blocked", p.pruned[id]:
		case isDescribed, !other.Later, p.kept[id], p.records[id] != nil:
			kept = append(kept, formatValue(other.API))
		default:
			deletion := Request{Method: http.MethodDelete, Path: s.kind.collectionPath(s.tenant) + "/" + other.ID}
			if _, err := p.cluster.call(ctx, deletion); ignoreStatus(err, http.StatusNotFound) != nil {
				return fmt.Errorf("delete its copy at %s: %w", formatValue(other.API), err)
			}
			s.noteOnce("its copy at " + formatValue(other.API) + " goes too; to keep that, describe it in the files")
		}
	}
	if len(kept) > 0 {
		s.noteOnce("the subscriber keeps what it has at " + strings.Join(kept, ", "))
	}
	return nil
}

// describesSubscription reports whether the files describe what the subscriber of s has at another version, under any name.
func (p *Plan) describesSubscription(s *Step, other otherVersion) bool {
	return p.described[s.at(other.API)] != nil || p.describedIDs[identity{s.tenant, other.ID}]
}

// noteOnce adds a note that the dry run may have added already.
func (s *Step) noteOnce(note string) {
	if !slices.Contains(s.Notes, note) {
		s.Notes = append(s.Notes, note)
	}
}

// listUnblocked returns the names of the subscriptions that a block at another version of their API does not reach.
func listUnblocked(all []object) map[string]bool {
	names := map[string]bool{}
	for _, raw := range all {
		for _, api := range collectTexts(raw["not_blocked_at"], nil) {
			names[nameSubscription(mergepatch.Apply(raw, object{"api": api}))] = true
		}
	}
	return names
}
