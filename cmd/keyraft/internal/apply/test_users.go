package apply

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
)

// Users are no configuration, so only a node for development takes them from files. They need their roles and groups, and so come
// after the plan.

const usersPath = "/admin/v1/users"

var userKind = &kind{name: kindUser, noun: "user", path: usersPath, key: "username"}

func (f *Folder) addTestUser(d *document) {
	d.kind = userKind
	switch {
	case d.name == "":
		f.problems.add(d.locate(""), "name: the name of the user is needed")
	case !tenantID.MatchString(d.tenant):
		f.problems.add(d.locate(""), "%v", errTenantID)
	case d.spec["username"] != nil:
		f.problems.add(d.locate("username"), "username: the name at the top of the document sets this member; leave it out of spec")
	case slices.ContainsFunc(f.users, func(other *document) bool { return other.target == d.target }):
		f.problems.add(d.locate(""), "%s is described twice; keep one of the two", d.target)
	}
	f.users = append(f.users, d)
}

// RefuseTestUsers returns Problems if the files describe a user.
func (f *Folder) RefuseTestUsers() error {
	var problems Problems
	for _, d := range f.users {
		problems.add(d.locate(""), "kind: files describe users only for 'keyraft server --dev --apply'; keep test users in a file "+
			"outside this folder, and create real ones with 'keyraft user create'")
	}
	return problems.orNil()
}

// PutTestUsers creates the users that the files describe, or makes them equal to their documents. The error is of type Problems if
// the server refuses one.
func (f *Folder) PutTestUsers(ctx context.Context, call Caller) error {
	c := &cluster{call: call}
	return runTogether(len(f.users), nil, func(i int) error {
		d := f.users[i]
		err := c.putUser(ctx, d)
		if refusal, ok := errors.AsType[*Refusal](err); ok {
			return Problems{fmt.Sprintf("%s: cannot create %s: %v", d.locate(refusal.Field), d.target, err)}
		}
		return err
	}, nil)
}

func (c *cluster) putUser(ctx context.Context, d *document) error {
	if err := c.checkMemberships(ctx, d); err != nil {
		return err
	}

	body := maps.Clone(d.spec)
	body["username"] = d.name
	r := Request{Method: http.MethodPost, Path: d.kind.collectionPath(d.tenant), Body: body}

	var found struct{ Items []struct{ ID string } }
	if err := c.get(ctx, r.Path+"?username="+url.QueryEscape(d.name), &found); err != nil {
		return err
	}
	if len(found.Items) > 0 {
		r.Method = http.MethodPut
		r.Path += "/" + url.PathEscape(found.Items[0].ID)
	}

	_, err := c.call(ctx, r)
	return err
}

// checkMemberships refuses a role or group that does not exist. The admin API takes any name, so a typo would only show in a failed test.
func (c *cluster) checkMemberships(ctx context.Context, d *document) error {
	for _, r := range []reference{{"roles", kindRole}, {"groups", kindGroup}} {
		for _, name := range r.namesIn(d.spec) {
			k := findKind(r.kind)
			err := c.get(ctx, k.collectionPath(d.tenant)+"/"+encodeName(name), new(object))
			if hasStatus(err, http.StatusNotFound) {
				text := fmt.Sprintf("%s: there is no %s %s; correct the name, or describe it", r.path, k.noun, formatValue(name))
				return &Refusal{Status: http.StatusBadRequest, Field: r.path, Text: text}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// AwaitsUsers reports whether the plan leaves something undone because its owner does not exist.
func (p *Plan) AwaitsUsers() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.awaitsUser })
}
