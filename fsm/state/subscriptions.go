package state

import (
	"cmp"
	"math"
	"slices"

	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/storage"
)

// KindSubscription is the kind of the event that announces a Subscription to gateways.
const KindSubscription = "subscription"

// The values of API.Subscription.
const (
	ByApproval  = "approval"
	SelfService = "self_service"
	Open        = "open"
)

// The results of Subscription.State.
const (
	SubscriptionRequested = "requested"
	SubscriptionDeclined  = "declined" // it was never more than a request, and its developer can ask again
	SubscriptionActive    = "active"
	SubscriptionBlocked   = "blocked"
)

// MaxSubscriptionText limits the message of a request, and the reason for declining it, in bytes.
const MaxSubscriptionText = 2000

// AllWaiting is the name under which the index of holders lists the subscriptions for which IsWaiting is true.
const AllWaiting = "waiting"

// IsOpen reports whether the API needs no subscription.
func (a *API) IsOpen() bool { return a.GetSubscription() == Open }

// Rule returns what the API asks of its callers.
func (a *API) Rule() subscription.Rule {
	return subscription.Rule{Required: !a.IsOpen(), HasSandbox: a.GetSandbox(), NoPartners: a.keepsPartnersOut()}
}

// Rule returns what the API of an audience asks of its callers.
func (r *AudienceRule) Rule() subscription.Rule {
	return subscription.Rule{Required: !r.GetOpen(), HasSandbox: r.GetSandbox(), NoPartners: r.GetNoPartners()}
}

// Name identifies the subscription within its tenant.
func (s *Subscription) Name() string { return subscription.Name(s.GetApi(), s.GetHolder()) }

// State sums the subscription up in one word. It is "" for nil.
func (s *Subscription) State() string {
	switch {
	case s == nil:
		return ""
	case s.GetBlocked():
		return SubscriptionBlocked
	case s.GetGranted() != nil:
		return SubscriptionActive
	case s.GetAsked() != nil:
		return SubscriptionRequested
	}
	return SubscriptionDeclined
}

// Access returns what the subscription, which may be nil, gives.
func (s *Subscription) Access() subscription.Access {
	switch {
	case s.GetBlocked():
		return subscription.Blocked
	case s.GetGranted() == nil:
		return subscription.None
	case s.GetGranted().GetSandboxOnly():
		return subscription.SandboxKeys
	}
	return subscription.AllKeys
}

// Terms returns what is granted or, if nothing is, what is asked. It returns nil if there is neither.
func (s *Subscription) Terms() *Terms {
	if granted := s.GetGranted(); granted != nil {
		return granted
	}
	return s.GetAsked()
}

// IsActive reports whether the subscription, which may be nil, is granted and not blocked.
func (s *Subscription) IsActive() bool { return s.GetGranted() != nil && !s.GetBlocked() }

// IsBlock reports whether the subscription, which may be nil, is blocked.
func (s *Subscription) IsBlock() bool { return s.GetBlocked() }

// IsWaiting reports whether the subscription, which may be nil, has a request that an approver can answer.
func (s *Subscription) IsWaiting() bool { return s.GetAsked() != nil && !s.GetBlocked() }

// RestsOnRule reports whether the API's own rule has granted the subscription. One that rests on a role still does after an
// approver has narrowed it.
func (s *Subscription) RestsOnRule() bool {
	return s.GetGranted() != nil && (!s.GetByApprover() || s.GetRole() != "")
}

// SubscriptionMarker returns the marker of the tokens that a holder's keys of one type have for a normalized audience. It lets the
// end of a subscription reach the services that verify tokens by themselves. It names no API, since one may get the audience later.
func SubscriptionMarker(audience, holder string, isSandbox bool) string {
	return SourceMarker(audience, subscription.KeyType(isSandbox), holder)
}

// SubscriberOf returns the name by which Need.MarkerOf tells what a token has by the subscriptions of a holder.
func SubscriberOf(holder string) string { return "subscriber " + holder }

// Subscription returns a holder's subscription to an API, or nil.
func (v *View) Subscription(tenant, api, holder string) (*Subscription, error) {
	return rowAt(v, &Subscription{}, tableSubscriptions, tenant, api, holder)
}

// FindBlock returns one of the blocks at an API, or nil.
func (v *View) FindBlock(tenant, api string) (*Subscription, error) {
	found, _, err := v.FindSubscriptions(tenant, api, "", Query{Limit: 1}, (*Subscription).IsBlock)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], err
}

// hasSubscription reports whether one of the subscriptions to an API matches. It reads no further than that one.
func (r Rules) hasSubscription(api *API, matches func(*Subscription) bool) (found bool, err error) {
	prefix := storage.Key(tableSubscriptions, r.tenant, api.GetName())
	err = r.scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		s, err := decodeRow[Subscription](tableSubscriptions, value)
		if err != nil {
			return err
		}
		if found = matches(s); found {
			return storage.ErrStop
		}
		return nil
	})
	return found, err
}

// FindSubscriptions returns up to q.Limit subscriptions that keep accepts, ordered by API and holder. api and holder
// narrow the search unless they are "", and holder may be AllWaiting. q.Search looks at the API's name, the subscriber's ID and
// an application's name. q.After and next are results of Subscription.Name.
func (v *View) FindSubscriptions(
	tenant, api, holder string, q Query, keep func(*Subscription) bool,
) (found []*Subscription, next string, err error) {
	matches, err := v.searchSubscriptions(tenant, q.Search, api == "" && holder == "")
	if err != nil {
		return nil, "", err
	}

	add := func(s *Subscription) error {
		if len(found) == q.Limit {
			next = found[len(found)-1].Name()
			return storage.ErrStop
		}
		if s != nil && (api == "" || s.GetApi() == api) && s.Name() != q.After && keep(s) {
			found = append(found, s)
		}
		return nil
	}

	if holder != "" {
		prefix := storage.Key(tableSubscriptionsByHolder, tenant, holder)
		err = v.db.Scan(storage.AppendString(slices.Clone(prefix), q.After), storage.PrefixEnd(prefix), func(key, _ []byte) error {
			api, holder := subscription.SplitName(keyPart(key, 2))
			if !matches(api, holder) {
				return nil
			}
			s, err := v.Subscription(tenant, api, holder)
			if err != nil {
				return err
			}
			return add(s)
		})
		return found, next, err
	}

	prefix := storage.Key(tableSubscriptions, tenant)
	if api != "" {
		prefix = storage.AppendString(prefix, api)
	}
	from := prefix
	if lastAPI, lastHolder := subscription.SplitName(q.After); q.After != "" && (api == "" || api == lastAPI) {
		from = storage.Key(tableSubscriptions, tenant, lastAPI, lastHolder)
	}

	err = v.db.Scan(from, storage.PrefixEnd(prefix), func(key, value []byte) error {
		if q.Search != nil && !matches(keyPart(key, 1), keyPart(key, 2)) {
			return nil
		}
		s, err := decodeRow[Subscription](tableSubscriptions, value)
		if err != nil {
			return err
		}
		return add(s)
	})
	return found, next, err
}

// searchSubscriptions returns a test that needs only a subscription's key, and its application's name. isWide says that it will be
// asked about most of the tenant's applications, for which one scan is cheaper.
func (v *View) searchSubscriptions(tenant string, search *Search, isWide bool) (matches func(api, holder string) bool, err error) {
	matchesName := search.inFields(&Application{}, "name")
	var named []string
	if isWide = isWide && search != nil; isWide {
		prefix := storage.Key(tableApplications, tenant)
		err = v.db.Scan(prefix, storage.PrefixEnd(prefix), func(key, row []byte) error {
			if matchesName(row) {
				named = append(named, keyPart(key, 1))
			}
			return nil
		})
		slices.Sort(named)
	}

	return func(api, holder string) bool {
		owner, id := subscription.ApplicationIn(holder)
		switch {
		case id == "":
			_, id = subscription.ClientIn(holder)
			return search.MatchesAny(api, id)
		case search.MatchesAny(api, id):
			return true
		case isWide && owner == "":
			_, found := slices.BinarySearch(named, id)
			return found
		}
		row, _ := v.valueAt(storage.Key(tableApplications, cmp.Or(owner, tenant), id)) // after an error, the ID must do
		return matchesName(row)
	}, err
}

// Subscription returns a subscription from the database snapshot that l reads. It returns nil if there is none, or if
// the tenant is being deleted.
func (l *Log) Subscription(tenant, name string) (*Subscription, error) {
	api, holder := subscription.SplitName(name)
	return liveRowIn(l, &Subscription{}, tableSubscriptions, tenant, api, holder)
}

// Subscription returns a subscription, or nil. It sees the batch's own writes.
func (b *Batch) Subscription(tenant, api, holder string) *Subscription {
	return readRecord[Subscription](b, storage.Key(tableSubscriptions, tenant, api, holder))
}

// SubscriptionsOf returns all subscriptions of a holder.
func (b *Batch) SubscriptionsOf(tenant, holder string) []*Subscription {
	names := must(lastParts(b.w.Scan, tableSubscriptionsByHolder, "", math.MaxInt, tenant, holder))
	return b.SubscriptionsNamed(tenant, names)
}

// SubscriptionsNamed returns the subscriptions with these results of Subscription.Name, which must exist.
func (b *Batch) SubscriptionsNamed(tenant string, names []string) (all []*Subscription) {
	for _, name := range names {
		api, holder := subscription.SplitName(name)
		s := b.Subscription(tenant, api, holder)
		all = append(all, s)
	}
	return all
}

// HoldersOf returns the holders of all subscriptions to an API.
func (b *Batch) HoldersOf(tenant, api string) []string {
	return b.HoldersAfter(tenant, api, "", math.MaxInt)
}

// HoldersAfter returns up to limit of HoldersOf, from behind the holder after, or from the start if that is "".
func (b *Batch) HoldersAfter(tenant, api, after string, limit int) []string {
	return must(lastParts(b.w.Scan, tableSubscriptions, after, limit, tenant, api))
}

// PutSubscription writes a subscription. old is the previous record, or nil. The caller must tell gateways.
func (b *Batch) PutSubscription(old, s *Subscription) {
	if old.IsWaiting() {
		b.delete(s.indexKey(AllWaiting))
	}
	b.set(storage.Key(tableSubscriptions, s.GetTenant(), s.GetApi(), s.GetHolder()), encode(s), nil)
	b.set(s.indexKey(s.GetHolder()), nil, nil)
	b.indexSubscription(s)
	manager, _ := subscription.ClientIn(s.GetHolder())
	b.UseKeyManager(manager, UseSubscription, s.GetTenant(), s.Name())
	if s.IsWaiting() {
		b.set(s.indexKey(AllWaiting), nil, nil)
	}
}

// DeleteSubscription removes a subscription. The caller must tell gateways.
func (b *Batch) DeleteSubscription(s *Subscription) {
	b.delete(storage.Key(tableSubscriptions, s.GetTenant(), s.GetApi(), s.GetHolder()))
	b.delete(s.indexKey(s.GetHolder()))
	b.delete(s.ruleKey())
	manager, _ := subscription.ClientIn(s.GetHolder())
	b.ReleaseKeyManager(manager, UseSubscription, s.GetTenant(), s.Name())
	if s.IsWaiting() {
		b.delete(s.indexKey(AllWaiting))
	}
}

func (s *Subscription) indexKey(holder string) []byte {
	return storage.Key(tableSubscriptionsByHolder, s.GetTenant(), holder, s.Name())
}

// SubscriptionsTo returns all subscriptions to an API, in any state. It reads from disk.
func (v *View) SubscriptionsTo(tenant, api string) ([]*Subscription, error) {
	return scanRecords[Subscription](v.db.Scan, tableSubscriptions, tenant, api)
}
