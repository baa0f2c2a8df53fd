package fsm

import (
	"errors"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Gateways follow a token's client to its application and to the roles of that application's owner (ADR 25).
// This file derives the rows that tell them so. A tenant has none until one of its APIs needs a subscription, except
// for the clients that suspended applications have at other key managers.

// stampAccess records in next when its rule last withdrew access. seq is the number of the API's new event.
func (s step) stampAccess(old, next *state.API, seq uint64) {
	next.RolesHead = 0
	next.ApplicationsHead = 0
	if !next.NeedsSubscription() {
		return
	}
	before, after := old.GetAudienceAccess(), next.GetAudienceAccess()
	next.RolesHead = old.GetRolesHead()
	next.ApplicationsHead = old.GetApplicationsHead()
	if !old.NeedsSubscription() || !containsAll(after.GetRoles(), before.GetRoles()) ||
		!containsAll(old.GetNormalAudience(), next.GetNormalAudience()) {
		next.RolesHead = seq
	}
	if !containsAll(after.GetApplications(), before.GetApplications()) {
		next.ApplicationsHead = seq
	}
}

func containsAll(list, items []string) bool {
	return !slices.ContainsFunc(items, func(item string) bool { return !slices.Contains(list, item) })
}

// publishSubscribersFor publishes what gateways do not know yet and need for the rule of api.
func (s step) publishSubscribersFor(api *state.API) error {
	if !api.NeedsSubscription() {
		return nil
	}
	old, err := s.SubscriberFilter(api.GetTenant())
	if err != nil {
		return err
	}
	var hosts []string
	for _, audience := range api.GetNormalAudience() {
		hosts = append(hosts, hostOfAudience(audience))
	}
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	filter := &state.SubscriberFilter{
		Tenant:    api.GetTenant(),
		Roles:     union(old.GetRoles(), api.GetAudienceAccess().GetRoles()),
		Audiences: union(old.GetAudiences(), hosts),
	}
	if proto.Equal(filter, old) {
		return nil
	}
	s.PutSubscriberFilter(filter)
	if old == nil {
		err = s.publishExternalClients(filter.GetTenant())
	}
	if old == nil || len(filter.GetAudiences()) > len(old.GetAudiences()) {
		err = errors.Join(err, s.publishOwnClients(filter))
	}
	if len(filter.GetRoles()) > len(old.GetRoles()) {
		err = errors.Join(err, s.publishOwners(filter.GetTenant(), ""))
	}
	return err
}

// hostOfAudience returns what the spellings of an audience have in common. Gateways make the exact comparison,
// so that its rules can change without a new feature level.
func hostOfAudience(audience string) string {
	_, host, isURL := strings.Cut(audience, "://")
	if !isURL {
		return audience
	}
	return strings.ToLower(host[:strings.IndexAny(host+"/", ":/?#")])
}

// publishAllSubscribers brings a tenant's subscribers up to date after a restore.
func (s step) publishAllSubscribers(tenant string) error {
	if t, _ := s.Tenant(tenant); t.GetDeletion() != nil {
		return nil
	}
	names, err := s.APINames(tenant, math.MaxInt)
	if err != nil {
		return err
	}
	for _, name := range names {
		api, err := s.API(tenant, name)
		if err := errors.Join(err, s.publishSubscribersFor(api)); err != nil {
			return err
		}
	}
	return errors.Join(s.publishChanges(), s.publishOwners(tenant, ""))
}

// updateSubscribers publishes what the accepted command c has changed.
func (s step) updateSubscribers(c command.Command) error {
	if err := s.publishChanges(); err != nil {
		return err
	}
	switch c := c.(type) {
	case *command.PutUser:
		return s.publishOwners(c.GetUser().GetTenant(), c.GetUser().GetId())
	case *command.DeleteUser:
		return s.publishOwners(c.GetTenant(), c.GetId())
	case *command.PutRole, *command.DeleteRole, *command.PutGroup, *command.DeleteGroup,
		*command.PutIdentityProvider, *command.DeleteIdentityProvider, *command.PutUserStore, *command.DeleteUserStore,
		*command.PutKerberosRealm, *command.DeleteKerberosRealm:
		return s.publishOwners(tenantOf(c), "")
	case *command.PutAPI:
		if len(c.GetNewRoles()) > 0 {
			return s.publishOwners(c.GetApi().GetTenant(), "")
		}
	case *command.DeleteTenant: // its events are erased with it, so only a snapshot is sure to reach every gateway
		filter, err := s.SubscriberFilter(c.GetId())
		if filter != nil || s.HasSubscribers(c.GetId()) {
			s.RequireSnapshot()
		}
		return err
	}
	return nil
}

// findFilter returns nil if the tenant publishes no subscribers. A failed read fails the batch.
func (s step) findFilter(tenant string) *state.SubscriberFilter {
	if t, ok := s.Tenant(tenant); !ok || t.GetDeletion() != nil {
		return nil
	}
	filter, err := s.SubscriberFilter(tenant)
	if err != nil {
		s.Fail(err)
	}
	return filter
}

// publishChanges publishes the clients and applications that were written or deleted. It must run after each
// command, because nodes group commands into batches differently.
func (s step) publishChanges() (err error) {
	changes := s.TakeSubscriberChanges()
	for _, client := range slices.Compact(changes.Clients) {
		t, ok := s.Tenant(client.Tenant)
		mayBeSuspended := client.KeyManager != 0 && ok && t.GetDeletion() == nil
		if filter := s.findFilter(client.Tenant); filter != nil || mayBeSuspended {
			err = errors.Join(err, s.publishClient(filter, client))
		}
	}
	for _, app := range changes.Applications {
		if filter := s.findFilter(app.GetTenant()); filter != nil {
			err = errors.Join(err, s.publishApplication(filter, app.GetId()))
		}
	}
	return err
}

func (s step) publishOwnClients(filter *state.SubscriberFilter) (err error) {
	const page = 1000
	for after := ""; ; {
		clients := s.ListClients(filter.GetTenant(), after, page)
		for _, c := range clients {
			if after = c.GetId(); c.MaySubscribe() {
				err = errors.Join(err, s.publishClient(filter, state.ClientRef{Tenant: c.GetTenant(), ID: c.GetId()}))
			}
		}
		if len(clients) < page {
			return err
		}
	}
}

func (s step) publishExternalClients(tenant string) error {
	ids, err := s.ApplicationIDs(tenant, math.MaxInt)
	for _, id := range ids {
		keys, err := s.ApplicationKeys(tenant, id)
		if err != nil {
			return err
		}
		for _, k := range keys {
			s.NoteApplicationKey(k)
		}
	}
	return errors.Join(err, s.publishChanges())
}

// publishOwners publishes the applications of a user, or of all users if owner is "".
func (s step) publishOwners(tenant, owner string) (err error) {
	filter := s.findFilter(tenant)
	var ids []string
	switch {
	case len(filter.GetRoles()) == 0:
	case owner == "":
		ids, err = s.ApplicationIDs(tenant, math.MaxInt)
	default:
		ids, err = s.ApplicationsHeldBy(tenant, state.HeldByOwner(owner), math.MaxInt)
	}
	for _, id := range ids {
		err = errors.Join(err, s.publishApplication(filter, id))
	}
	return err
}

func (s step) publishApplication(filter *state.SubscriberFilter, id string) error {
	tenant := filter.GetTenant()
	app, errApp := s.Application(tenant, id)
	owner, active, errOwner := s.findOwner(app)
	next := &state.Subscriber{Tenant: tenant, Name: state.ApplicationSubscriber + id}
	for _, role := range filter.GetRoles() {
		if owner != nil && active && s.HasRole(tenant, owner, role) {
			next.Roles = append(next.Roles, role)
		}
	}
	return errors.Join(errApp, errOwner, s.storeSubscriber(next))
}

func (s step) publishClient(filter *state.SubscriberFilter, ref state.ClientRef) error {
	next := &state.Subscriber{Tenant: ref.Tenant, Name: ref.SubscriberName()}
	if ref.KeyManager != 0 {
		holder, err := s.ConsumerKeyOf(&state.ApplicationKey{Tenant: ref.Tenant, KeyManagerId: ref.KeyManager, ConsumerKey: ref.ID})
		if key, isOwn := strings.CutPrefix(holder, ref.Tenant+"/"); isOwn { // tenants share a global key manager
			id, _, _ := strings.Cut(key, "/")
			app, errApp := s.Application(ref.Tenant, id)
			next.Suspended, err = app.GetSuspended(), errors.Join(err, errApp)
			if filter != nil {
				next.Application = id
			}
		}
		return errors.Join(err, s.storeSubscriber(next))
	}
	client, _ := s.Client(ref.Tenant, ref.ID)
	next.Application = client.GetApplication()
	if client.GetSharedBy() != "" {
		next.Application = state.SharedApplication{Owner: client.GetSharedBy(), ID: client.GetApplication()}.String()
	}
	for _, audience := range append([]string{client.GetDefaultAudience()}, client.AssignedResources()...) {
		if _, isNamed := slices.BinarySearch(filter.GetAudiences(), hostOfAudience(audience)); isNamed && audience != "" {
			next.Audiences = append(next.Audiences, audience)
		}
	}
	return s.storeSubscriber(next)
}

// storeSubscriber writes a changed subscriber and tells gateways. It deletes one that no API could admit.
func (s step) storeSubscriber(next *state.Subscriber) error {
	old, err := s.Subscriber(next.GetTenant(), next.GetName())
	isEmpty := next.GetApplication() == "" && len(next.GetRoles())+len(next.GetAudiences()) == 0 && !next.GetSuspended()
	switch {
	case err != nil, proto.Equal(old, next):
	case !isEmpty:
		s.PutSubscriber(next)
		s.emitChanged(next.GetTenant(), state.KindSubscriber, next.GetName())
	case old != nil:
		s.DeleteSubscriber(old)
		s.emitDeleted(next.GetTenant(), state.KindSubscriber, next.GetName())
	}
	return err
}
