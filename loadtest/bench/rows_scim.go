package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	scimMemberRow = "scim_one_member"
	scimGrowthRow = "scim_growth"
	scimGroupRow  = "scim_huge_group"

	largeGroupMembers = 10_000
	hugeGroupMembers  = 100_000

	scimUsersPath  = "/scim/v2/Users"
	scimGroupsPath = "/scim/v2/Groups"
)

func scimComparisons() []comparison {
	return []comparison{
		{scimMemberRow, scimMemberRow, "cpu_us", "µs CPU"},
		{scimGrowthRow + "_fill", scimGrowthRow, "fill", "times"},
		{scimGrowthRow + "_pages", scimGrowthRow, "pages", "times"},
		{scimGroupRow + "_renamed", scimGroupRow, "rename_wait_ms", "ms"},
		{scimGroupRow + "_deleted", scimGroupRow, "delete_wait_ms", "ms"},
	}
}

func (s *testbed) scimSetups() []rowSetup {
	return []rowSetup{{scimMemberRow, s.prepareOneMember}, {scimGrowthRow, s.prepareSCIMGrowth}, {scimGroupRow, s.prepareHugeGroup}}
}

// scimSource provisions a tenant of its own.
type scimSource struct {
	proc.API
	node   *runningServer
	users  []string // IDs
	groups int      // see newGroupName
}

// newSCIMSource returns a source with that many users.
func (s *testbed) newSCIMSource(ctx context.Context, users uint64) (*scimSource, error) {
	v, err := s.defaultNode(ctx)
	if err != nil {
		return nil, err
	}
	tenant, err := v.addTenant(ctx)
	if err != nil {
		return nil, err
	}

	source := &scimSource{API: v.api, node: v, users: make([]string, s.o.sized(users))}
	source.Base += "/t/" + tenant
	var created struct{ Token string }
	if err := source.Write(ctx, http.MethodPost, "/admin/v1/scim-sources", object{"name": "hr"}, nil); err != nil {
		return nil, err
	}
	if err := source.Write(ctx, http.MethodPost, "/admin/v1/scim-sources/hr/token", nil, &created); err != nil {
		return nil, err
	}
	source.Token = created.Token

	err = inParallel(ctx, s.o.connections, 0, len(source.users), func(ctx context.Context, n int) error {
		var user struct{ ID string }
		err := source.Write(ctx, http.MethodPost, scimUsersPath, object{"userName": listedUser(uint64(n))}, &user)
		source.users[n] = user.ID
		return err
	})
	if err != nil {
		return nil, err
	}
	return source, source.awaitIdle(ctx)
}

func (s *scimSource) awaitIdle(ctx context.Context) error {
	return awaitIdle(ctx, 1500*time.Millisecond, s.node) // the job that indexes the audit log runs every second
}

func (s *scimSource) newGroupName() string {
	s.groups++
	return fmt.Sprint("group-", s.groups)
}

func patchOf(op, path string, value any) object {
	return object{"Operations": []object{{"op": op, "path": path, "value": value}}}
}

func membersOf(ids ...string) (members []object) {
	for _, id := range ids {
		members = append(members, object{"value": id})
	}
	return members
}

// fillGroup creates a group, adds all users with atOnce in each request, and returns the group's path.
func (s *scimSource) fillGroup(ctx context.Context, atOnce int) (string, error) {
	var group struct{ ID string }
	if err := s.Write(ctx, http.MethodPost, scimGroupsPath, object{"displayName": s.newGroupName()}, &group); err != nil {
		return "", err
	}
	path := scimGroupsPath + "/" + group.ID
	for ids := range slices.Chunk(s.users, atOnce) {
		if err := s.Write(ctx, http.MethodPatch, path, patchOf("add", "members", membersOf(ids...)), nil); err != nil {
			return "", err
		}
	}
	return path, nil
}

// checkMembers fails unless the group at path has all users.
func (s *scimSource) checkMembers(ctx context.Context, path string) error {
	var group struct{ Members []struct{} }
	if err := s.Write(ctx, http.MethodGet, path, nil, &group); err != nil {
		return err
	}
	if len(group.Members) != len(s.users) {
		return fmt.Errorf("the group has %d members instead of %d", len(group.Members), len(s.users))
	}
	return nil
}

// readUsers reads all users, in pages of 100.
func (s *scimSource) readUsers(ctx context.Context) error {
	for read := 0; read < len(s.users); {
		var page struct{ Resources []struct{} }
		if err := s.Call(ctx, http.MethodGet, fmt.Sprint(scimUsersPath, "?count=100&startIndex=", read+1), nil, &page); err != nil {
			return err
		}
		if len(page.Resources) == 0 {
			return fmt.Errorf("the pages end after %d of %d users", read, len(s.users))
		}
		read += len(page.Resources)
	}
	return nil
}

// prepareOneMember is the setup for removing one member of a large group and adding her again.
func (s *testbed) prepareOneMember(ctx context.Context) (runner, error) {
	source, err := s.newSCIMSource(ctx, largeGroupMembers)
	if err != nil {
		return nil, err
	}
	path, err := source.fillGroup(ctx, largeGroupMembers)
	if err != nil {
		return nil, err
	}

	return func(ctx context.Context) (loadgen.Metrics, error) {
		ids := source.users[:20]
		cpu, _, err := measureCPU(func() (err error) {
			for _, id := range ids {
				err = errors.Join(err,
					source.Call(ctx, http.MethodPatch, path, patchOf("remove", fmt.Sprintf("members[value eq %q]", id), nil), nil),
					source.Call(ctx, http.MethodPatch, path, patchOf("add", "members", membersOf(id)), nil))
			}
			return err
		}, source.node.proc.PID())
		err = errors.Join(err, source.checkMembers(ctx, path), source.awaitIdle(ctx))
		return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds()) / float64(2*len(ids))}, err
	}, source.awaitIdle(ctx)
}

// prepareSCIMGrowth divides the CPU time for a source by that for one with a tenth of its users.
func (s *testbed) prepareSCIMGrowth(ctx context.Context) (runner, error) {
	small, err := s.newSCIMSource(ctx, largeGroupMembers/10)
	if err != nil {
		return nil, err
	}
	large, err := s.newSCIMSource(ctx, largeGroupMembers)

	measure := func(ctx context.Context, source *scimSource) (fill, pages time.Duration, err error) {
		pid, path := source.node.proc.PID(), ""
		pages, _, errPages := measureCPU(func() error { return source.readUsers(ctx) }, pid)
		fill, _, errFill := measureCPU(func() (err error) {
			path, err = source.fillGroup(ctx, 100)
			return err
		}, pid)
		if err := errors.Join(errPages, errFill); err != nil {
			return 0, 0, err
		}
		return fill, pages, errors.Join(
			source.checkMembers(ctx, path), source.Write(ctx, http.MethodDelete, path, nil, nil), source.awaitIdle(ctx))
	}
	return func(ctx context.Context) (loadgen.Metrics, error) {
		smallFill, smallPages, errSmall := measure(ctx, small)
		largeFill, largePages, errLarge := measure(ctx, large)
		m := loadgen.Metrics{"fill": largeFill.Seconds() / smallFill.Seconds(), "pages": largePages.Seconds() / smallPages.Seconds()}
		return m, errors.Join(errSmall, errLarge)
	}, err
}

// prepareHugeGroup is the setup for the longest wait of another tenant's write while a group is renamed, and then deleted.
func (s *testbed) prepareHugeGroup(ctx context.Context) (runner, error) {
	source, err := s.newSCIMSource(ctx, hugeGroupMembers)
	if err != nil {
		return nil, err
	}
	source.HTTP = new(*source.HTTP)
	source.HTTP.Timeout = 0 // ctx ends a request that hangs
	writer, err := source.node.register(ctx, opaqueClient("bystander"))

	return func(ctx context.Context) (loadgen.Metrics, error) {
		ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
		defer cancel()
		path, err := source.fillGroup(ctx, largeGroupMembers)
		if err := errors.Join(err, source.awaitIdle(ctx)); err != nil {
			return nil, err
		}

		renamed, err := source.node.measureLongestWait(ctx, writer, func() error {
			return source.Write(ctx, http.MethodPatch, path+"?attributes=id", patchOf("replace", "displayName", source.newGroupName()), nil)
		})
		if err := errors.Join(err, source.checkMembers(ctx, path), source.awaitIdle(ctx)); err != nil {
			return nil, err
		}

		deleted, err := source.node.measureLongestWait(ctx, writer, func() error {
			err := source.Write(ctx, http.MethodDelete, path, nil, nil)
			if proc.StatusOf(err) == http.StatusNotFound { // the first attempt has timed out, but has deleted it
				return nil
			}
			return err
		})
		return loadgen.Metrics{"rename_wait_ms": renamed, "delete_wait_ms": deleted}, errors.Join(err, source.awaitIdle(ctx))
	}, err
}
