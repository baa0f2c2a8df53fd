package scim

import (
	"context"
	"errors"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// maxEchoedMembers is the size of a group up to which the answer to a PATCH shows it unasked.
const maxEchoedMembers = 1000

var errGroupChanging = oauth.TemporarilyUnavailable.With("a change of this large group has yet to reach all its members; try again shortly").
	WithStatus(http.StatusServiceUnavailable).WithRetryAfter(5)

// namedMembers returns the IDs of the only users whom a PATCH of a group can add or remove, or nil if it may concern any member.
func (r *Request) namedMembers(body Object) map[string]bool {
	named := map[string]bool{}
	operations := listOf(memberOf(body, "Operations"))
	for _, operation := range operations[:min(len(operations), maxOperations)] {
		changes, _ := Groups.parseOperation(objectOf(operation)) // Kind.patch reports the errors
		for _, c := range changes {
			chain, where, err := Groups.root.parsePath(c.path)
			switch {
			case err != nil || chain[0].name != "members":
			case c.op == opReplace:
				return nil
			case where != nil:
				id := where.required("value")
				if _, err := r.findUser(id); err != nil || c.op != opRemove { // a filter also matches an ID in another case
					return nil
				}
				named[id] = true
			case c.value == nil:
				return nil
			default:
				members, _ := chain[0].normalize(c.value)
				for _, member := range listOf(members) {
					named[textOf(objectOf(member)["value"])] = true
				}
			}
		}
	}
	return named
}

// membersOf returns up to limit members of a group, also those who still have its former name.
func (s groupStore) membersOf(name string, limit int) ([]string, error) {
	tenant := s.Source.GetTenant()
	changes, err := s.View.GroupChangesIn(tenant)
	if err != nil {
		return nil, err
	}
	names := []string{name}
	for _, c := range changes {
		if c.GetNewName() == name { // first, so that a batch between the reads hides nobody
			names = slices.Insert(names, 0, c.GetName())
		}
	}

	var all []string
	for _, name := range names {
		ids, err := s.View.FirstScimUserIDs(tenant, s.Source.GetName(), state.ScimMemberOf(name), limit)
		if err != nil {
			return nil, err
		}
		all = append(all, ids...)
	}
	all = state.SortedIDs(all)
	return all[:min(len(all), limit)], nil
}

// membersAtStake returns the members of a group whom the request may remove, or try to add again.
func (s groupStore) membersAtStake(name string) (members []string, err error) {
	if s.named == nil {
		return s.membersOf(name, math.MaxInt)
	}
	for _, id := range slices.Sorted(maps.Keys(s.named)) {
		u, err := s.findUser(id)
		if err != nil && !errors.Is(err, errNotFound) {
			return nil, err
		}
		if slices.Contains(u.GetGroups(), name) {
			members = append(members, id)
		}
	}
	return members, nil
}

func (s groupStore) listMembers(ids []string) []any {
	members := make([]any, len(ids))
	for i, user := range ids {
		members[i] = Object{"value": user, "type": "User", "$ref": s.locationOf(Users, user)}
	}
	return members
}

// answerPatch leaves out the body for a large group, unless the request selects attributes (RFC 7644 §3.5.2).
func (s groupStore) answerPatch(id string) (Result, error) {
	g := s.byID[id]
	if g == nil || s.Query.attributes != nil || s.Query.excluded != nil {
		return s.Get(Groups, id)
	}
	members, err := s.membersOf(g.GetName(), maxEchoedMembers+1)
	if err != nil {
		return Result{}, err
	}

	result := Result{Location: s.locationOf(Groups, id), Version: versionOf(g.GetGeneration())}
	if len(members) <= maxEchoedMembers {
		result.Body = s.describe(g)
		result.Body["members"] = s.listMembers(members)
	}
	return result, nil
}

// groupNamed returns the group that a user means by one of her names, which may be its former one. It is nil if there is none.
func (r *Request) groupNamed(name string) (*state.Group, error) {
	if g := r.View.Group(r.Source.GetTenant(), name); g != nil {
		return g, nil
	}
	change, err := r.View.GroupChange(r.Source.GetTenant(), name)
	return r.View.Group(r.Source.GetTenant(), change.GetNewName()), err
}

// AwaitGroups waits until the deletions and new names of the tenant's groups have reached all members. If it is given names, it waits only
// for those groups. The leader runs the batches. waited is false if none were left.
func (r *Request) AwaitGroups(ctx context.Context, names ...string) (waited bool, err error) {
	for ; ; waited = true {
		changes, err := r.View.GroupChangesIn(r.Source.GetTenant())
		matters := func(c *state.GroupChange) bool { return len(names) == 0 || slices.ContainsFunc(names, c.Concerns) }
		if err != nil || !slices.ContainsFunc(changes, matters) {
			return waited, err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return true, errGroupChanging
		}
	}
}

// settle is AwaitGroups before a write. It returns command.Stale if it had to wait, since the request's view is old then.
func (s groupStore) settle(ctx context.Context, names ...string) error {
	waited, err := s.AwaitGroups(ctx, names...)
	if err == nil && waited {
		return command.Stale
	}
	return err
}
