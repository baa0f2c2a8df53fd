package identity

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
)

// A group's name in a rule, or in a registered group such as CORP/staff, stands for one group. LDAP does not make names unique, and
// whoever may create a group in one corner of the directory must not get another's roles by it, nor take them from its members.

// settleGroupNames clears the names of those of an entry's groups that may not be the one that a rule means. A name counts for
// somebody who is in every group that has it, and stays with her while she is in that group. It returns her next User.NamedGroups.
func settleGroupNames(
	ctx context.Context, v *state.View, s *state.UserStore, d *directory.Directory, entry *directory.Entry,
) (named []string, err error) {
	if len(entry.Groups) == 0 {
		return nil, nil
	}
	old, err := v.User(s.GetTenant(), externalUserID(&ExternalUser{Tenant: s.GetTenant(), Store: s.GetId(), ID: entry.ID}))
	if err != nil {
		return nil, err
	}

	var doubtful []*directory.Group
	var names []string
	for i, g := range entry.Groups {
		spellings := namesInUse(v, s, g.Name)
		switch {
		case len(spellings) == 0:
		case slices.Contains(old.GetNamedGroups(), markOf(g)):
			named = append(named, markOf(g))
		default:
			doubtful = append(doubtful, &entry.Groups[i])
			names = append(names, spellings...)
		}
	}

	others, err := d.GroupsNamed(ctx, normalizeNames(names))
	if err != nil {
		return nil, err
	}
	others = slices.DeleteFunc(others, func(other directory.Group) bool {
		return slices.ContainsFunc(entry.Groups, func(own directory.Group) bool { return strings.EqualFold(own.DN, other.DN) })
	})

	isShared := func(g *directory.Group) bool {
		return slices.ContainsFunc(others, func(other directory.Group) bool { return strings.EqualFold(other.Name, g.Name) })
	}
	for _, g := range doubtful {
		if isShared(g) {
			g.Name = ""
		} else if countNamed(entry.Groups, g.Name) == 1 { // of several, she might leave the one that is meant
			named = append(named, markOf(*g))
		}
	}
	slices.Sort(named)
	return named, nil
}

// namesInUse returns the ways in which the store's rules and registered groups spell a group's name.
func namesInUse(v *state.View, s *state.UserStore, name string) (spellings []string) {
	if v.Group(s.GetTenant(), s.GetName()+"/"+name) != nil {
		spellings = append(spellings, name)
	}
	for _, m := range s.GetRoleMapping() {
		if !isDN(m.GetRemote()) && strings.EqualFold(m.GetRemote(), name) {
			spellings = append(spellings, m.GetRemote())
		}
	}
	return spellings
}

func countNamed(groups []directory.Group, name string) (n int) {
	for _, g := range groups {
		if strings.EqualFold(g.Name, name) {
			n++
		}
	}
	return n
}

// markOf returns a group's entry in User.NamedGroups, which may have to hold a thousand.
func markOf(g directory.Group) string {
	sum := sha256.Sum256([]byte(strings.ToLower(g.DN) + "\x00" + strings.ToLower(g.Name)))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// checkGroupNames returns a failed step for each name in use that several groups of the directory have.
func checkGroupNames(ctx context.Context, v *state.View, s *state.UserStore, d *directory.Directory) (steps []directory.Step) {
	var names []string
	for _, m := range s.GetRoleMapping() {
		if !isDN(m.GetRemote()) {
			names = append(names, m.GetRemote())
		}
	}
	for _, g := range v.Groups(s.GetTenant()) {
		if name, ok := strings.CutPrefix(g.GetName(), s.GetName()+"/"); ok {
			names = append(names, name)
		}
	}

	names = normalizeNames(names)
	groups, err := d.GroupsNamed(ctx, names)
	if err != nil {
		return []directory.Step{{Step: "names of groups", Detail: err.Error(), Fix: "let the account search groups by their names"}}
	}
	for _, name := range names {
		var dns []string
		for _, g := range groups {
			if strings.EqualFold(g.Name, name) {
				dns = append(dns, g.DN)
			}
		}
		if dns = normalizeNames(dns); len(dns) > 1 {
			steps = append(steps, directory.Step{
				Step:   fmt.Sprintf("group %s", name),
				Detail: fmt.Sprintf("several groups have this name, so it gives nothing to new members: %s", strings.Join(dns, "; ")),
				Fix:    "name the group by its DN in role_mapping, or narrow group_base or group_filter",
			})
		}
	}
	return steps
}
