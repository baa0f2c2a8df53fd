package fsm

import (
	"cmp"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// A change of an API reaches its subscribers in batches (ADR 48). The command that makes the change runs the first. If subscribers
// are left, it stores a state.APIChange, and ContinueAPIChange runs the others. Until the last, the API takes no other change.

// workOfBatch ends a batch. Each subscriber counts as one, and so do each of her API keys and each event.
const workOfBatch = 400

// apiBatch is one batch of a change.
type apiBatch struct {
	step
	change *state.APIChange
	api    *state.API // as it is stored
	work   int        // so far, without the events
}

// concernsSubscribers reports whether each subscription has to follow an update of its API. old may be nil.
func concernsSubscribers(old, next *state.API) bool {
	if old == nil {
		return false
	}
	return len(old.AudiencesBeyond(next))+len(next.AudiencesBeyond(old)) > 0 || hasOtherScopes(old, next) || asksForNewRole(old, next)
}

func hasOtherScopes(old, next *state.API) bool {
	return !slices.Equal(old.SubscribableScopes(), next.SubscribableScopes())
}

// isAPIBusy reports whether a change of an API is under way, or a new version is getting its subscriptions.
func (s step) isAPIBusy(tenant, api string) bool {
	changes := s.APIChangesIn(tenant)
	return slices.ContainsFunc(changes, func(c *state.APIChange) bool {
		return c.GetApi() == api || c.GetCopiesFrom() == api || slices.Contains(c.GetNextSources(), api)
	})
}

// isMovingSubscriptions reports whether some of an API's subscriptions are in the bin, where a new one could have a twin.
func (s step) isMovingSubscriptions(api *state.API) bool {
	change := s.APIChange(api.GetTenant(), api.GetName())
	return api.GetDeleting() || change.GetStage() == state.APIChange_RETURN || change.GetStage() == state.APIChange_RETURN_PASSED
}

// continueAPIChange runs the next batch of a change, if one is under way.
func (s step) continueAPIChange(c *command.ContinueAPIChange) command.Result {
	if !validIDs(c.GetTenant(), c.GetApi()) {
		return reject(command.Invalid)
	}
	change := s.APIChange(c.GetTenant(), c.GetApi())
	if change == nil {
		return command.Result{Seq: s.Head()}
	}
	api := s.API(c.GetTenant(), c.GetApi())

	s.runAPIBatch(change, api)
	if !change.IsDone() {
		return command.Result{Seq: s.Head()}
	}

	s.DeleteAPIChange(change)
	if api.GetCopying() {
		inForce := cloneOf(api)
		inForce.Copying = false
		s.PutAPI(api, inForce)
		s.emitChanged(api.GetTenant(), eventAPI, api.GetName())
	}
	return command.Result{Seq: s.Head()}
}

// runAPIBatch takes a change to the next subscribers of the stored API. It moves change on, and stores it unless it is done.
func (s step) runAPIBatch(change *state.APIChange, api *state.API) {
	s.isAPIBatch = true
	b := &apiBatch{step: s, change: change, api: api}
	for head := s.Head(); !change.IsDone(); {
		if b.work+int(s.Head()-head) >= workOfBatch {
			s.PutAPIChange(change)
			return
		}
		b.advance()
	}
}

// advance deals with one subscriber, or ends a stage.
func (b *apiBatch) advance() {
	switch b.change.GetStage() {
	case state.APIChange_FOLLOW:
		b.followNext()
	case state.APIChange_COPY:
		b.copyNext()
	case state.APIChange_DROP:
		b.dropNext()
	case state.APIChange_REVOKE:
		b.revokeNext()
	default:
		b.returnNext()
	}
}

func (b *apiBatch) begin(stage state.APIChange_Stage) {
	b.change.Stage = stage
	b.change.After = nil
}

// takeNext returns the next subscription to an API, or nil behind the last.
func (b *apiBatch) takeNext(api string) *state.Subscription {
	holders := b.HoldersAfter(b.api.GetTenant(), api, string(b.change.GetAfter()), 1)
	if len(holders) == 0 {
		return nil
	}

	b.change.After = []byte(holders[0])
	b.countWork(holders[0])
	return b.Subscription(b.api.GetTenant(), api, holders[0])
}

// countWork adds a subscriber to the work, with the API keys that may follow her subscription.
func (b *apiBatch) countWork(holder string) {
	b.work++

	sharedBy, id := subscription.ApplicationIn(holder)
	if id == "" || sharedBy != "" || b.ScopesOfAPI(b.api.GetTenant(), b.api.GetName()) == nil {
		return
	}
	keys := b.APIKeyIDsOf(b.api.GetTenant(), id)
	b.work += len(keys)
}

// followNext brings a subscription in line with the API's audiences, scopes and role.
func (b *apiBatch) followNext() {
	found := b.takeNext(b.api.GetName())
	switch {
	case found == nil && b.change.GetCopiesFrom() != "":
		b.begin(state.APIChange_COPY)
		return
	case found == nil && b.change.GetRevokes() && b.change.GetOld().IsOpen():
		b.begin(state.APIChange_REVOKE)
		return
	case found == nil:
		b.begin(state.APIChange_DONE)
		return
	}

	old := b.change.GetOld()
	if b.change.GetRevokes() {
		b.revokeHolder(old, found.GetHolder())
	}
	b.followAudiences(old, b.api, found)
	if asksForNewRole(old, b.api) {
		b.applySubscriptionRole(b.api, found)
	}
	if hasOtherScopes(old, b.api) {
		b.followScopes(old, b.api, b.Subscription(found.GetTenant(), found.GetApi(), found.GetHolder()))
		b.publishForeignKeys(found.GetTenant(), found.GetHolder())
	}
}

// copyNext gives a new version a subscription of the earlier one.
func (b *apiBatch) copyNext() {
	found := b.takeNext(b.change.GetCopiesFrom())
	switch rest := b.change.GetNextSources(); {
	case found == nil && len(rest) > 0:
		b.change.CopiesFrom, b.change.NextSources = rest[0], rest[1:]
		b.begin(state.APIChange_COPY)
	case found == nil:
		b.begin(state.APIChange_DONE)
	default:
		b.copyForChange(b.change, b.api, found)
	}
}

// revokeNext ends the tokens that a client has for an open API. No record says who calls one.
func (b *apiBatch) revokeNext() {
	next := b.ListClients(b.api.GetTenant(), string(b.change.GetAfter()), 1)
	if len(next) == 0 {
		b.begin(state.APIChange_DONE)
		return
	}

	b.change.After = []byte(next[0].GetId())
	b.work++
	b.revokeHolder(b.change.GetOld(), subscription.OfClient(0, next[0].GetId()))
}

// dropNext deletes a subscription of a deleted API, so that a later one of its name has none. After the last, it frees the name.
func (b *apiBatch) dropNext() {
	found := b.takeNext(b.api.GetName())
	switch {
	case found == nil && len(b.change.GetAfter()) > 0: // once more, for the blocks that were added meanwhile
		b.begin(state.APIChange_DROP)
		return
	case found == nil:
		b.DeleteAPI(b.api)
		b.begin(state.APIChange_DONE)
		return
	}

	if !b.change.GetPurge() {
		b.binSubscription(b.change.GetOld(), found)
	}
	for _, later := range b.change.GetAwaitingVersions() {
		b.copyBlock(found, later)
	}
	b.revokeLeftBehind(b.change.GetOld(), b.api, found)
	b.dropSubscription(found)
}

// returnNext takes a part of an undeleted API from the bin.
func (b *apiBatch) returnNext() {
	firstPass := b.change.GetStage() == state.APIChange_RETURN
	part, position := b.NextAPIPart(b.change)
	switch {
	case part == nil && firstPass:
		b.begin(state.APIChange_RETURN_PASSED)
		return
	case part == nil:
		b.begin(state.APIChange_DONE)
		return
	}

	b.change.After = position
	b.countWork(part.GetSubscription().GetHolder())
	if firstPass && part.GetSubscription().GetPassedFrom() != "" {
		return
	}

	b.DeleteAPIPart(b.change, position)
	b.PutAPIDocumentation(b.api, part.GetDocumentation())
	if part.GetSubscription() != nil {
		b.returnSubscription(part)
	}
}

// revokeLeftBehind ends the tokens that a subscriber has by what the API old gives no more, now that it is next.
func (s step) revokeLeftBehind(old, next *state.API, of *state.Subscription) {
	s.revokeGivenUp(old, old.AudiencesBeyond(next), of)
	if next.GetDeleting() {
		s.revokeAssignedScopes(old, of, nil)
	}
}

// catchUpWithAPIChange is for a subscription that is written or deleted between two batches, where a later batch could miss what it
// was, or what it becomes. One of old and next may be nil.
func (s step) catchUpWithAPIChange(old, next *state.Subscription) {
	if s.isAPIBatch {
		return
	}
	changed := cmp.Or(next, old)
	changes := s.APIChangesIn(changed.GetTenant())

	for _, change := range changes {
		if change.GetApi() == changed.GetApi() && change.GetOld() != nil && old != nil {
			api := s.API(changed.GetTenant(), changed.GetApi())
			s.revokeLeftBehind(change.GetOld(), api, old)
			if change.GetRevokes() {
				s.revokeHolder(change.GetOld(), old.GetHolder())
			}
		}
		if change.GetCopiesFrom() == changed.GetApi() && next.IsBlock() {
			s.copyForChange(change, s.API(change.GetTenant(), change.GetApi()), next)
		}
	}
}
