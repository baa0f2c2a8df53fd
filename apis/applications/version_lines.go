package applications

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/tenants/audit"
)

// Lines finds the versions of a tenant's APIs: all that stem from the same first one, whether or not that still exists. It reads the
// tenant's APIs once, when it is first asked, and is not safe for concurrent use.
type Lines struct {
	v      *state.View
	tenant string

	earlier map[string]string    // of the APIs that succeed another; "" if all before it are deleted
	byFirst map[version][]string // the APIs of each line that succeed another
	err     error
}

// version names an API, or a deleted one, whose name another may have now.
type version struct {
	name      string
	isDeleted bool
}

// NewLines returns the lines of a tenant in v.
func NewLines(v *state.View, tenant string) *Lines { return &Lines{v: v, tenant: tenant} }

func (l *Lines) read() {
	if l.earlier != nil {
		return
	}
	l.earlier, l.byFirst = map[string]string{}, map[version][]string{}
	l.err = l.v.EachSuccession(l.tenant, func(later, earlier string) { l.earlier[later] = earlier })

	for name := range l.earlier {
		first := l.findFirst(name, 0)
		l.byFirst[first] = append(l.byFirst[first], name)
	}
}

// findFirst returns the first version of an API. depth counts the deleted ones that were passed so far.
func (l *Lines) findFirst(name string, depth int) version {
	var passed []string
	for l.earlier[name] != "" {
		if i := slices.Index(passed, name); i >= 0 { // a circle from before these were refused
			return version{name: slices.Min(passed[i:])}
		}
		passed = append(passed, name)
		name = l.earlier[name]
	}

	if _, hadEarlier := l.earlier[name]; !hadEarlier {
		return version{name: name}
	}
	api, err := l.v.API(l.tenant, name)
	l.err = errors.Join(l.err, err)
	return l.findFirstBefore(api, depth)
}

// findFirstBefore is findFirst for an API that is deleted, or whose earlier version is. The bin knows what came before that.
func (l *Lines) findFirstBefore(api *state.API, depth int) version {
	if api.GetSucceeds() == "" || depth == subscription.MaxVersions {
		return version{api.GetName(), true}
	}
	isEarlier := func(other *state.API) bool { return other != nil && other.GetCreatedAt() <= api.GetCreatedAt() }

	inUse, errInUse := l.v.API(l.tenant, api.GetSucceeds())
	entries, errInBin := l.v.BinEntries(l.tenant, state.BinAPI, api.GetSucceeds())
	l.err = errors.Join(l.err, errInUse, errInBin)
	if isEarlier(inUse) && !inUse.GetDeleting() {
		return l.findFirst(inUse.GetName(), depth+1)
	}
	for _, e := range slices.Backward(entries) {
		if isEarlier(e.GetApi()) {
			return l.findFirstBefore(e.GetApi(), depth+1)
		}
	}
	if api.GetSkipsTo() != "" {
		return l.findFirst(api.GetSkipsTo(), depth+1)
	}
	return version{api.GetSucceeds(), true}
}

// Others returns the names of an API's other versions, sorted.
func (l *Lines) Others(api string) ([]string, error) {
	l.read()
	first := l.findFirst(api, 0)
	all := slices.Clone(l.byFirst[first])
	if !first.isDeleted {
		all = append(all, first.name)
	}

	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return name == api }), l.err
}

// SubscriptionsBeside returns what the holder of s has at the other versions of its API, in any state.
func (l *Lines) SubscriptionsBeside(s *state.Subscription) (found []*state.Subscription, err error) {
	hasOthers := false
	l.v.EachSubscriptionRule(l.tenant, s.GetHolder(), func(rule *state.Subscription) { hasOthers = hasOthers || rule.GetApi() != s.GetApi() })
	if !hasOthers {
		return nil, nil
	}

	others, err := l.Others(s.GetApi())
	for _, api := range others {
		other, errRead := l.v.Subscription(l.tenant, api, s.GetHolder())
		if err = errors.Join(err, errRead); other != nil {
			found = append(found, other)
		}
	}
	return found, err
}

// OtherVersion is the subscription that the holder of one has at another version of its API.
type OtherVersion struct {
	ID    string `json:"id"`
	API   string `json:"api"`
	State string `json:"state"`
	Later bool   `json:"later,omitempty"` // that version stems from this one
}

// DescribeOthers returns the JSON form of SubscriptionsBeside, for the APIs that isShown accepts.
func (l *Lines) DescribeOthers(s *state.Subscription, isShown func(api string) bool) (described []OtherVersion, err error) {
	others, err := l.SubscriptionsBeside(s)
	for _, other := range others {
		api, errRead := l.v.API(l.tenant, other.GetApi())
		if err = errors.Join(err, errRead); isShown(other.GetApi()) {
			described = append(described, OtherVersion{subscriptionID(other), other.GetApi(), other.State(), IsLaterVersion(l.v, api, s.GetApi())})
		}
	}
	return described, err
}

// IsLaterVersion reports whether api stems from the API with the name earlier. A failed read counts as a no.
func IsLaterVersion(v *state.View, api *state.API, earlier string) bool {
	for n := 0; api.EarlierVersion() != "" && n < subscription.MaxVersions; n++ {
		if api.EarlierVersion() == earlier {
			return true
		}
		api, _ = v.API(api.GetTenant(), api.EarlierVersion())
	}
	return false
}

// AddMissedBlocks makes the blocks of a line of versions hold for an API, an application or a client that is back from the bin. It is
// still disabled then. e was its entry, and may be nil.
func AddMissedBlocks(ctx context.Context, v *state.View, propose command.Propose, e *state.BinEntry) (err error) {
	l := NewLines(v, e.GetTenant())
	var missed []*state.Subscription
	switch e.GetKind() {
	case state.BinAPI:
		missed, err = l.listMissedByAPI(e)
	case state.BinApplication:
		missed, err = l.listMissedByHolder(e, subscription.OfApplication("", e.GetId()))
	case state.BinClient:
		missed, err = l.listMissedByHolder(e, subscription.OfClient(0, e.GetId()))
	}
	if err != nil {
		return err
	}

	for _, s := range missed {
		block := &state.Subscription{Tenant: s.GetTenant(), Api: s.GetApi(), Holder: s.GetHolder(), Blocked: true}
		err := propose.Commit(command.WithoutKey(ctx), &command.PutSubscription{Subscription: block, Actor: audit.NameActor(ctx)})
		if err != nil && !errors.Is(err, command.Exists) && !errors.Is(err, command.NotFound) {
			return err
		}
	}
	return nil
}

// listMissedByHolder returns where a holder needs a block: at the versions of the APIs that block it, if they are newer than e.
func (l *Lines) listMissedByHolder(e *state.BinEntry, holder string) (missed []*state.Subscription, err error) {
	blocks, _, err := l.v.FindSubscriptions(l.tenant, "", holder, state.Query{Limit: math.MaxInt}, (*state.Subscription).IsBlock)
	for _, block := range blocks {
		others, errLine := l.Others(block.GetApi())
		err = errors.Join(err, errLine)
		for _, name := range others {
			api, errRead := l.v.API(l.tenant, name)
			isUnknown := l.v.SubscriptionRule(l.tenant, name, holder) == nil
			if err = errors.Join(err, errRead); isUnknown && api.GetGeneration() > e.GetGeneration() {
				missed = append(missed, &state.Subscription{Tenant: l.tenant, Api: name, Holder: holder})
			}
		}
	}
	return missed, err
}

// listMissedByAPI returns whom the API of e has to block: those whom another version has blocked since e.
func (l *Lines) listMissedByAPI(e *state.BinEntry) (missed []*state.Subscription, err error) {
	blocks, err := l.listBlocksBeside(e)
	isListed := map[string]bool{}
	for _, block := range blocks {
		followsApplication := block.GetPassedFrom() != ""
		if block.GetGeneration() > e.GetGeneration() && !followsApplication && !isListed[block.GetHolder()] {
			isListed[block.GetHolder()] = true
			missed = append(missed, &state.Subscription{Tenant: l.tenant, Api: e.GetId(), Holder: block.GetHolder()})
		}
	}
	return missed, err
}

// listBlocksBeside returns the blocks at the other versions of e's API. Those in the bin may have been lifted since, so they count
// only if no version in use has its subscribers.
func (l *Lines) listBlocksBeside(e *state.BinEntry) (blocks []*state.Subscription, err error) {
	others, err := l.Others(e.GetId())
	everything, isWhole := state.Query{Limit: math.MaxInt}, false
	for _, name := range others {
		api, errAPI := l.v.API(l.tenant, name)
		found, _, errBlocks := l.v.FindSubscriptions(l.tenant, name, "", everything, (*state.Subscription).IsBlock)
		err = errors.Join(err, errAPI, errBlocks)
		blocks, isWhole = append(blocks, found...), isWhole || !api.AwaitsSubscribers()
	}
	if isWhole || err != nil {
		return blocks, err
	}

	entries, _, err := l.v.FindInBin(l.tenant, state.BinAPI, everything)
	first := l.findFirst(e.GetId(), 0)
	for _, other := range entries {
		if other.GetGeneration() <= e.GetGeneration() || l.findFirstBefore(other.GetApi(), 0) != first {
			continue
		}
		parts, errParts := l.v.BinParts(other)
		err = errors.Join(err, errParts)
		for _, part := range parts {
			if part.GetSubscription().IsBlock() {
				blocks = append(blocks, part.GetSubscription())
			}
		}
	}
	return blocks, errors.Join(err, l.err)
}
