package scim

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// maxMemberChanges limits the members that one request adds and removes, so that its command fits the log.
const maxMemberChanges = 20_000

var errGroupTaken = uniqueness.With("the tenant already uses this name for a group; choose another displayName, or let an administrator set adopt_existing").
	WithStatus(http.StatusConflict)

type groupStore struct {
	*Request
	byID map[string]*state.Group
}

func newGroupStore(r *Request) groupStore {
	s := groupStore{r, map[string]*state.Group{}}
	for _, g := range r.View.Groups(r.Source.GetTenant()) {
		if g.GetScim().GetSource() == r.Source.GetName() {
			s.byID[g.GetScim().GetId()] = g
		}
	}
	return s
}

func (s groupStore) candidates(f *condition) ([]string, error) {
	differs := func(path, value string) bool {
		return f.required(path) != "" && !strings.EqualFold(f.required(path), value)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.byID)), func(id string) bool {
		g := s.byID[id].GetScim()
		return differs("id", id) || differs("displayName", g.GetDisplayName()) || differs("externalId", g.GetExternalId())
	}), nil
}

func (s groupStore) page(skip, count int) ([]string, int, error) {
	ids := slices.Sorted(maps.Keys(s.byID))
	rest := ids[min(skip, len(ids)):]
	return rest[:min(count, len(rest))], len(ids), nil
}

func (s groupStore) read(id string, withMembers bool) (Object, error) {
	g := s.byID[id]
	if g == nil {
		return nil, errNotFound
	}
	doc := s.describe(g)
	if withMembers {
		ids, err := s.membersOf(g.GetName(), math.MaxInt)
		if err != nil {
			return nil, err
		}
		doc["members"] = s.listMembers(ids)
	}
	return doc, nil
}

// describe returns a group without its members.
func (s groupStore) describe(g *state.Group) Object {
	doc := Object{"displayName": g.GetScim().GetDisplayName()}
	if external := g.GetScim().GetExternalId(); external != "" {
		doc["externalId"] = external
	}
	return s.addMeta(Groups, doc, g.GetScim().GetId(), g.GetCreatedAt(), g.GetScim().GetUpdatedAt(), g.GetGeneration())
}

func (s groupStore) create(ctx context.Context, doc Object) (string, error) {
	id := rand.Text()
	name := s.nameFor(textOf(doc["displayName"]), id)
	if err := s.settle(ctx, name); err != nil {
		return "", err
	}
	old := s.View.Group(s.Source.GetTenant(), name)
	administers := s.View.IsAdministrator(&state.User{Tenant: s.Source.GetTenant(), Groups: []string{name}})
	if !s.Source.GetAdoptExisting() || old == nil || old.GetScim() != nil || administers {
		if err := s.checkUnused(name); err != nil {
			return "", err
		}
	}
	members, err := s.membersAtStake(name)
	if err != nil {
		return "", err
	}
	return id, s.write(ctx, id, doc, members, &command.PutScimGroup{Name: name, Expect: old.GetGeneration()})
}

func (s groupStore) update(ctx context.Context, id string, change edit) error {
	old := s.byID[id]
	if old == nil {
		return errNotFound
	}
	if err := s.checkVersion(old.GetGeneration()); err != nil {
		return err
	}
	if err := s.settle(ctx, old.GetName()); err != nil {
		return err
	}

	members, err := s.membersAtStake(old.GetName())
	if err != nil {
		return err
	}
	doc := s.describe(old)
	doc["members"] = s.listMembers(members)
	if doc, err = change(doc); err != nil {
		return err
	}

	c := &command.PutScimGroup{Name: old.GetName(), Expect: old.GetGeneration()}
	displayName := textOf(doc["displayName"])
	if name := s.nameFor(displayName, id); displayName != old.GetScim().GetDisplayName() && name != old.GetName() {
		named, err := s.isNamed(old.GetName())
		if err != nil {
			return err
		}
		if !named && len(old.GetRoles()) > 0 {
			if named, err = s.View.HasOutsiders(old); err != nil {
				return err
			}
			named = named || s.View.Group(s.Source.GetTenant(), name) != nil // a refusal would stop the source's updates of its members
		}
		if !named { // what an administrator has built on the name must go on working
			if err := s.settle(ctx, name); err != nil {
				return err
			}
			if err := s.checkUnused(name); err != nil {
				return err
			}
			c.NewName = name
		}
	}
	return s.write(ctx, id, doc, members, c)
}

// nameFor returns the name here for the group with this ID and displayName. It gets a number while another of the source's groups
// has kept that name from before a rename.
func (s groupStore) nameFor(displayName, id string) string {
	name := displayName
	for n := 2; ; n++ {
		holder := s.View.Group(s.Source.GetTenant(), name).GetScim()
		if holder.GetSource() != s.Source.GetName() || holder.GetId() == id || holder.GetDisplayName() == displayName {
			return name
		}
		name = fmt.Sprintf("%s (%d)", displayName, n)
	}
}

// isNamed reports whether a rule or an application names a group, which need not exist.
func (s groupStore) isNamed(name string) (bool, error) {
	rules, errRules := s.View.Rules(s.Source.GetTenant()).UsersOf(state.Ref{Kind: state.RefGroup, Name: name})
	apps, errApps := s.View.ApplicationsHeldBy(s.Source.GetTenant(), state.HeldByGroup(name), "", 1)
	return len(rules)+len(apps) > 0, errors.Join(errRules, errApps)
}

// checkUnused keeps a source from gaining access by its choice of a name.
func (s groupStore) checkUnused(name string) error {
	isNamed, err := s.isNamed(name)
	if err == nil && !isNamed { // it could neither see nor remove the members of a deleted group
		isNamed, err = s.View.Rules(s.Source.GetTenant()).IsLeftOver(state.Ref{Kind: state.RefGroup, Name: name})
	}
	looksTaken := slices.ContainsFunc(s.View.Groups(s.Source.GetTenant()), func(g *state.Group) bool {
		return g.GetName() == name || strings.EqualFold(g.GetName(), name) && g.GetScim().GetSource() != s.Source.GetName()
	})
	if looksTaken || isNamed || identity.IsInDomain(s.View, s.Source.GetTenant(), name) {
		return errGroupTaken
	}
	return err
}

// write completes c from doc, and proposes it unless it would change nothing. members is the result of membersAtStake.
func (s groupStore) write(ctx context.Context, id string, doc Object, members []string, c *command.PutScimGroup) (err error) {
	c.Tenant = s.Source.GetTenant()
	c.Scim = &state.ScimGroup{Source: s.Source.GetName(), Id: id}
	c.Scim.DisplayName = textOf(doc["displayName"])
	c.Scim.ExternalId = textOf(doc["externalId"])

	old := s.byID[id].GetScim()
	renamed := old.GetDisplayName() != c.GetScim().GetDisplayName()
	for other, g := range s.byID {
		if renamed && other != id && strings.EqualFold(g.GetScim().GetDisplayName(), c.GetScim().GetDisplayName()) {
			return errGroupTaken
		}
	}

	if c.Add, c.Remove, err = s.compareMembers(members, listOf(doc["members"])); err != nil {
		return err
	}
	switch changes := len(c.GetAdd()) + len(c.GetRemove()); {
	case changes > maxMemberChanges:
		return tooMany.Withf("one request may add and remove at most %d members; send several", maxMemberChanges)
	case changes == 0 && !renamed && old.GetExternalId() == c.GetScim().GetExternalId():
		return s.checkUnchanged(ctx, c)
	}

	err = s.commit(ctx, c.GetName(), c)
	if errors.Is(err, command.NotReady) {
		return s.explainLackOfRoom(c)
	}
	return err
}

// explainLackOfRoom names the member who has reached her limit since compareMembers, or else blames the tenant's limit.
func (s groupStore) explainLackOfRoom(c *command.PutScimGroup) error {
	if _, _, err := s.compareMembers(nil, s.listMembers(c.GetAdd())); err != nil {
		return err
	}
	if s.View.Group(c.GetTenant(), c.GetName()) != nil { // she has already left another group
		return command.Stale
	}
	return invalidValue.Withf("the tenant has %d groups, and no room for another; provision fewer", len(s.View.Groups(c.GetTenant())))
}

// checkUnchanged returns command.Stale if the members on disk may be newer than the group in memory.
func (s groupStore) checkUnchanged(ctx context.Context, c *command.PutScimGroup) error {
	v, err := s.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	if g := v.Group(c.GetTenant(), c.GetName()); g.GetGeneration() != c.GetExpect() {
		return command.Stale
	}
	return nil
}

// compareMembers returns the users who must join and leave a group. It skips members that are not the source's users,
// so that one who was just deleted does not hold up the removals in the same request.
func (s groupStore) compareMembers(current []string, members []any) (add, remove []string, err error) {
	wanted := map[string]bool{}
	for _, member := range members {
		wanted[textOf(objectOf(member)["value"])] = true
	}
	for _, id := range current {
		if !wanted[id] {
			remove = append(remove, id)
		}
		delete(wanted, id)
	}
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		switch u, err := s.findUser(id); {
		case errors.Is(err, errNotFound):
		case err != nil:
			return nil, nil, err
		case u.CountOwnGroups() >= state.MaxGroups:
			return nil, nil, invalidValue.Withf("the user %s (%s) is already in %d groups, which is the limit; take her out of another first",
				u.GetScim().GetUserName(), id, state.MaxGroups)
		default:
			add = append(add, id)
		}
	}
	return add, remove, nil
}

func (s groupStore) remove(ctx context.Context, id string) error {
	g := s.byID[id]
	if g == nil {
		return errNotFound
	}
	if err := s.checkVersion(g.GetGeneration()); err != nil {
		return err
	}
	if err := s.settle(ctx, g.GetName()); err != nil {
		return err
	}
	err := s.commit(ctx, g.GetName(), &command.DeleteGroup{Tenant: g.GetTenant(), Name: g.GetName(), Expect: g.GetGeneration()})
	if !errors.As(err, new(*state.InUseError)) {
		return err
	}
	// A rule needs the group, but its members must lose their access.
	return s.commit(ctx, g.GetName(), &command.PutScimGroup{
		Tenant: g.GetTenant(), Name: g.GetName(), Expect: g.GetGeneration(), Scim: g.GetScim(), Release: true,
	})
}

// commit proposes a change of the named group, and waits until it has reached all members.
func (s groupStore) commit(ctx context.Context, name string, c command.Command) error {
	switch err := s.cfg.Propose.Commit(ctx, c); {
	case err == nil:
		_, err = s.AwaitGroups(ctx, name)
		return err
	case errors.Is(err, command.NotFound): // it may only have been renamed
		return command.Stale
	case errors.Is(err, command.Conflict):
		return errGroupTaken
	default:
		return err
	}
}
