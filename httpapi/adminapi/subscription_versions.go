package adminapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/tokens"
)

// A block, and its end, count at every version of an API. Any other change stays with its version, unless the request says otherwise.
// Each version has a record of its own, and gets its own command, with its own permission and audit row.

const (
	thisVersionParam   = "this_version"
	allVersionsParam   = "all_versions"
	otherVersionsParam = "other_versions"
)

// versionedDecision is a decision with the versions that its block, or the end of one, does not reach.
type versionedDecision struct {
	subscriptions.Decision
	ExceptVersions []string `json:"except_versions"`
}

// versionChange returns what a subscription at another version becomes, or nil to delete it. It may change s, which has no state if
// there is none, and then no generation.
type versionChange func(api *state.API, s *state.Subscription) (*state.Subscription, error)

// subscriptionWrite is a request's change of a subscription.
type subscriptionWrite struct {
	status  int
	command command.Command
	old     *state.Subscription // nil for a creation
	stored  *state.Subscription // nil for a deletion

	follow           versionChange // nil if the others stay as they are
	blocks, unblocks bool          // follow does
	isForThis        bool
	isForAll         bool
	except           []string // the versions that are spared, or done

	missesVersion bool // follow would change one that the caller may not decide about
}

func (r *request) newSubscriptionWrite(except []string) (w *subscriptionWrite, err error) {
	w = &subscriptionWrite{except: except}
	if w.isForThis, err = r.boolParam(thisVersionParam); err != nil {
		return nil, err
	}
	if w.isForAll, err = r.boolParam(allVersionsParam); err != nil {
		return nil, err
	}
	if w.isForThis && w.isForAll {
		return nil, invalidField(allVersionsParam, "give either this or %s", thisVersionParam)
	}
	return w, nil
}

// named returns the subscription that the request names.
func (w *subscriptionWrite) named() *state.Subscription {
	if w.stored != nil {
		return w.stored
	}
	return w.old
}

func blockVersion(_ *state.API, s *state.Subscription) (*state.Subscription, error) {
	s.Blocked, s.PassedFrom = true, "" // its own block outlasts its application's
	return s, nil
}

func unblockVersion(_ *state.API, s *state.Subscription) (*state.Subscription, error) {
	s.Blocked = false
	return s, nil
}

// deleteVersionsLike lifts blocks only if the deleted subscription is one.
func deleteVersionsLike(deleted *state.Subscription) versionChange {
	return func(_ *state.API, s *state.Subscription) (*state.Subscription, error) {
		if s.IsBlock() && !deleted.IsBlock() {
			s.Granted, s.Asked = nil, nil
			return s, nil
		}
		return nil, nil
	}
}

// planVersions sets what a decision about the subscription in the path does at the other versions. It fails before the first write
// if one of them could not follow.
func (r *request) planVersions(w *subscriptionWrite, d *subscriptions.Decision) error {
	named, err := r.pathSubscription()
	if err != nil {
		return err
	}
	w.blocks, w.unblocks = d.State == state.SubscriptionBlocked, d.State == state.SubscriptionActive && named.IsBlock()
	if !w.blocks && !w.unblocks && !w.isForAll {
		return nil
	}

	w.follow = func(api *state.API, s *state.Subscription) (*state.Subscription, error) {
		if w.isForAll && s.GetGranted() != nil {
			if err := d.ApplyTermsAt(api, s); err != nil {
				return nil, err
			}
		}
		switch {
		case w.blocks:
			return blockVersion(api, s)
		case w.unblocks:
			return unblockVersion(api, s)
		}
		return s, nil
	}
	if w.isForAll {
		_, err = r.listVersionCommands(w, named)
	}
	return err
}

// commitAtVersions proposes the write, and then what follows at the other versions. The result has the last event of all.
func (a *api) commitAtVersions(ctx context.Context, r *request, w *subscriptionWrite) (tokens.Revoked, error) {
	if put, ok := w.command.(*command.PutSubscription); ok {
		put.SparesOtherApis = w.isForThis || !put.GetSubscription().IsBlock()
	}
	r.fitVersionRules(w.command)

	done, err := a.commitStop(ctx, w.command)
	if errors.Is(err, command.Exists) && w.stored.IsBlock() { // the block of another version has come first
		err = a.refreshView(r)
		done = tokens.Revoked{Epoch: r.view.Epoch(), Seq: r.view.Head(), Head: r.view.Head()}
	}
	if err != nil {
		return done, err
	}

	// A version that is published meanwhile may copy one that has yet to follow, so this goes on until none is left.
	for attempt := 0; ; attempt++ {
		if err := a.refreshView(r); err != nil || w.follow == nil || w.isForThis {
			return done, err
		}
		// A retry with an idempotency key may come after a later decision.
		if now := r.view.SubscriptionRule(r.tenant, w.named().GetApi(), w.named().GetHolder()); now.IsBlock() && w.unblocks ||
			!now.IsBlock() && w.blocks {
			return done, nil
		}

		commands, err := r.listVersionCommands(w, w.named())
		if err != nil || len(commands) == 0 {
			return done, err
		}
		if attempt == maxAttempts {
			return done, conflictError("conflict", "", "the change is made here, but others keep changing the other versions; repeat it")
		}

		for _, c := range commands {
			next, err := a.commitStop(command.WithoutKey(ctx), c)
			switch {
			case err == nil:
				done = next
			case errors.Is(err, command.Stale), errors.Is(err, command.Exists):
				continue
			case !errors.Is(err, command.NotFound): // a holder that is gone can have no new record
				return done, err
			}
			w.except = append(w.except, apiOfDecision(c))
		}
	}
}

func apiOfDecision(c command.Command) string {
	if put, ok := c.(*command.PutSubscription); ok {
		return put.GetSubscription().GetApi()
	}
	return c.(*command.DeleteSubscription).GetApi()
}

// listVersionCommands returns the commands by which the other versions of named's API follow w.
func (r *request) listVersionCommands(w *subscriptionWrite, named *state.Subscription) (commands []command.Command, err error) {
	others, err := applications.NewLines(r.view, r.tenant).Others(named.GetApi())
	if err != nil {
		return nil, err
	}

	for _, name := range others {
		if slices.Contains(w.except, name) {
			continue
		}
		c, err := r.buildVersionCommand(w.follow, name, named.GetHolder())
		switch {
		case err != nil:
			return nil, err
		case c == nil:
		case r.mayDecideFor(name):
			r.fitVersionRules(c)
			commands = append(commands, c)
		default:
			w.missesVersion = true
		}
	}
	return commands, nil
}

// buildVersionCommand returns the command for a holder's subscription at one version, or nil if change leaves that as it is.
func (r *request) buildVersionCommand(change versionChange, name, holder string) (command.Command, error) {
	api, errAPI := r.view.API(r.tenant, name)
	old, errOld := r.view.Subscription(r.tenant, name, holder)
	if err := errors.Join(errAPI, errOld); err != nil || api == nil {
		return nil, err
	}

	before := old
	if old == nil {
		before = &state.Subscription{Tenant: r.tenant, Api: name, Holder: holder}
	}
	next, err := change(api, proto.CloneOf(before))
	if err != nil || proto.Equal(before, next) || old == nil && next == nil {
		return nil, err
	}

	if next.IsBlock() && !old.IsBlock() && proto.Equal(old.GetGranted(), next.GetGranted()) {
		return r.buildReplacement(old, next, 0), nil // so that her own writes cannot overtake it
	}
	c := r.buildReplacement(old, next, old.GetGeneration())
	if put, ok := c.(*command.PutSubscription); ok {
		put.SparesOtherApis = !next.IsBlock()
	}
	return c, nil
}

// warnOfOtherVersions names the versions that a committed write has not reached.
func (r *request) warnOfOtherVersions(w *subscriptionWrite) ([]string, error) {
	if w.missesVersion {
		return []string{"another version of the API is not yours, and stays as it is; ask its owner or an administrator to do the same there"}, nil
	}
	old, next := w.old.GetGranted(), w.stored.GetGranted()
	api, err := r.view.API(r.tenant, w.named().GetApi())
	if err != nil || w.isForAll || !w.old.IsActive() || w.stored.IsBlock() || next.Covers(api, old) {
		return nil, err
	}

	others, err := applications.NewLines(r.view, r.tenant).SubscriptionsBeside(w.old)
	var kept []string
	for _, other := range others {
		if other.IsActive() && r.mayDecideFor(other.GetApi()) {
			kept = append(kept, other.GetApi())
		}
	}
	if len(kept) == 0 {
		return nil, err
	}
	return []string{fmt.Sprintf("the subscriber keeps what it has at %s; to change every version, use the option %s",
		strings.Join(kept, ", "), allVersionsParam)}, err
}

// describeSubscription returns the JSON form of a subscription for somebody who decides about it.
func (r *request) describeSubscription(lines *applications.Lines, s *state.Subscription) applications.SubscriptionInfo {
	info := applications.DescribeSubscription(r.view, s)
	if !s.IsBlock() {
		return info
	}

	viewer := r.viewer()
	others, _ := lines.Others(s.GetApi()) // a failed read fails the request
	for _, name := range others {
		if r.view.SubscriptionRule(r.tenant, name, s.GetHolder()).IsBlock() {
			continue
		}
		if api, _ := viewer.FindAPI(name); api != nil && !api.AwaitsSubscribers() { // otherwise it will get the block
			info.NotBlockedAt = append(info.NotBlockedAt, name)
		}
	}
	return info
}
