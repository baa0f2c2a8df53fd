package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A large tenant grows in blocks. Each block has 100 applications with a key each, 500 users, 5 scopes, and 10 APIs with
// 50 subscribers each. All blocks share 50 roles. It is built through the API alone, so the base build gets the same tenant.
const (
	blockApplications   = 100
	usersPerApplication = 5
	applicationsPerAPI  = 10
	subscriptionsPerApp = 5
	subscribersPerAPI   = applicationsPerAPI * subscriptionsPerApp
	apisPerScope        = 2
	tenantRoles         = 50
)

const (
	usersPath         = "/admin/v1/users"
	rolesPath         = "/admin/v1/roles"
	scopesPath        = "/admin/v1/scopes"
	apisPath          = "/admin/v1/apis"
	subscriptionsPath = "/admin/v1/subscriptions"
	applicationsPath  = "/devportal/v1/applications"
)

// object is the JSON body of a request.
type object = map[string]any

// largeTenant is the default tenant of a node, with many records.
type largeTenant struct {
	*runningServer
	connections  int
	users        []string // IDs
	applications []string // IDs
	extras       int      // see newName
}

func roleName(n int) string  { return fmt.Sprintf("role-%02d", n%tenantRoles) }
func scopeName(n int) string { return fmt.Sprintf("scope-%04d", n) }
func apiName(n int) string   { return fmt.Sprintf("api-%04d", n) }

// rolesOfScope returns the two roles of which the scope with this number needs one.
func rolesOfScope(n int) []string { return []string{roleName(n), roleName(n + 1)} }

// firstAPIOf returns the number of the first of the consecutive APIs to which an application subscribes.
func firstAPIOf(application int) int { return application / subscribersPerAPI * subscriptionsPerApp }

// scopeOf returns the number of the scope that an application's key names.
func scopeOf(application int) int { return firstAPIOf(application) / apisPerScope }

// roleOfUser returns a user's only role. Every fifth user owns an application, and has a role for its scope.
func roleOfUser(user int) string {
	if user%usersPerApplication == 0 {
		return roleName(scopeOf(user / usersPerApplication))
	}
	return roleName(user / usersPerApplication)
}

// largeTenant returns the tenant with as many applications as the flag -applications says, and builds it on first use.
func (s *testbed) largeTenant(ctx context.Context) (*largeTenant, error) {
	return s.tenantWith(ctx, int(s.o.sized(uint64(s.o.applications))))
}

// tenantWith returns the testbed's large tenant, after adding whole blocks until it has at least that many applications.
func (s *testbed) tenantWith(ctx context.Context, applications int) (*largeTenant, error) {
	if s.tenant == nil {
		v, err := s.startNode(ctx, "keyraft-large-tenant")
		if err != nil {
			return nil, err
		}
		t := &largeTenant{runningServer: v, connections: s.o.connections}
		err = t.inParallel(ctx, 0, tenantRoles, func(ctx context.Context, n int) error { return t.createRole(ctx, roleName(n)) })
		if err != nil {
			return nil, err
		}
		s.tenant = t
	}
	size := (max(applications, 1) + blockApplications - 1) / blockApplications * blockApplications
	if size <= len(s.tenant.applications) {
		return s.tenant, nil
	}
	begun := time.Now()
	if err := s.tenant.growTo(ctx, size); err != nil {
		return nil, err
	}
	fmt.Fprintf(os.Stderr, "  the tenant has %d applications after %s\n", size, time.Since(begun).Round(time.Second))
	return s.tenant, awaitIdle(ctx, 1500*time.Millisecond, s.tenant.runningServer) // the job that indexes the audit log runs every second
}

// growTo adds the records for applications up to size. Scopes and APIs come first, since older builds read all clients for each.
func (t *largeTenant) growTo(ctx context.Context, size int) error {
	had := len(t.applications)
	t.users = append(t.users, make([]string, (size-had)*usersPerApplication)...)
	t.applications = append(t.applications, make([]string, size-had)...)

	for _, records := range []struct {
		perBlock int
		create   func(ctx context.Context, n int) error
	}{
		{blockApplications / applicationsPerAPI / apisPerScope, func(ctx context.Context, n int) error {
			return t.send(ctx, http.MethodPost, scopesPath, object{"name": scopeName(n), "roles": rolesOfScope(n)})
		}},
		{blockApplications / applicationsPerAPI, func(ctx context.Context, n int) error {
			return t.createAPI(ctx, apiName(n), scopeName(n/apisPerScope))
		}},
		{blockApplications * usersPerApplication, func(ctx context.Context, n int) (err error) {
			user := object{"username": fmt.Sprintf("person-%06d", n), "roles": []string{roleOfUser(n)}}
			t.users[n], err = t.create(ctx, usersPath, user)
			return err
		}},
		{blockApplications, func(ctx context.Context, n int) (err error) {
			t.applications[n], err = t.createApplication(ctx, fmt.Sprintf("Application %d", n), n)
			return err
		}},
	} {
		from, to := had/blockApplications*records.perBlock, size/blockApplications*records.perBlock
		if err := t.inParallel(ctx, from, to, records.create); err != nil {
			return err
		}
	}
	return nil
}

func (t *largeTenant) createRole(ctx context.Context, name string) error {
	return t.send(ctx, http.MethodPost, rolesPath, object{"name": name})
}

// restoreRole creates a deleted role again, and gives it back to its holders.
func (t *largeTenant) restoreRole(ctx context.Context, name string) error {
	if err := t.createRole(ctx, name); err != nil {
		return err
	}
	return t.inParallel(ctx, 0, len(t.users), func(ctx context.Context, n int) error {
		if roleOfUser(n) != name {
			return nil
		}
		return t.send(ctx, http.MethodPatch, usersPath+"/"+t.users[n], object{"roles": []string{name}})
	})
}

func (t *largeTenant) createAPI(ctx context.Context, name, scope string) error {
	return t.send(ctx, http.MethodPost, apisPath, object{
		"name": name, "context": "/" + name, "audience": []string{"https://" + name + ".example.com"},
		"operations": []object{{"method": "GET", "path": "/items", "scopes": []string{scope}}},
	})
}

// createApplication creates an application with the owner, subscriptions and key of the one with this number, and returns its ID.
func (t *largeTenant) createApplication(ctx context.Context, name string, n int) (string, error) {
	id, err := t.create(ctx, applicationsPath, object{"name": name, "owner": t.ownerOf(n)})
	for i := 0; i < subscriptionsPerApp && err == nil; i++ {
		_, err = t.subscribe(ctx, apiName(firstAPIOf(n)+i), id)
	}
	if err != nil {
		return "", err
	}
	return id, t.send(ctx, http.MethodPost, applicationsPath+"/"+id+"/keys", object{
		"key_manager": "resident", "key_type": "PRODUCTION",
		"grant_types": []string{"client_credentials"}, "scopes": []string{scopeName(scopeOf(n))},
	})
}

func (t *largeTenant) ownerOf(application int) string {
	return t.users[application*usersPerApplication]
}

// subscribe creates an active subscription and returns its path.
func (t *largeTenant) subscribe(ctx context.Context, api, application string) (string, error) {
	id, err := t.create(ctx, subscriptionsPath, object{"api": api, "application": application, "state": "active"})
	return subscriptionsPath + "/" + url.PathEscape(id), err
}

// createSubscribedAPI creates a further API with 50 subscribers, and returns its name.
func (t *largeTenant) createSubscribedAPI(ctx context.Context) (string, error) {
	name := t.newName()
	if err := t.createAPI(ctx, name, scopeName(0)); err != nil {
		return "", err
	}
	return name, t.inParallel(ctx, 0, subscribersPerAPI, func(ctx context.Context, n int) error {
		_, err := t.subscribe(ctx, name, t.applications[n])
		return err
	})
}

// newName returns a name that no record has had.
func (t *largeTenant) newName() string {
	t.extras++
	return fmt.Sprintf("extra-%d", t.extras)
}

// create posts a record and returns its ID.
func (t *largeTenant) create(ctx context.Context, path string, record object) (string, error) {
	var created struct{ ID string }
	if err := t.api.Call(ctx, http.MethodPost, path, record, &created); err != nil {
		return "", fmt.Errorf("POST %s: %w", path, err)
	}
	return created.ID, nil
}

// send sends a request that must succeed. body may be nil.
func (t *largeTenant) send(ctx context.Context, method, path string, body any) error {
	if err := t.api.Call(ctx, method, path, body, nil); err != nil {
		return fmt.Errorf("%s %s: %w", method, path, err)
	}
	return nil
}

func (t *largeTenant) inParallel(ctx context.Context, from, to int, do func(ctx context.Context, n int) error) error {
	return inParallel(ctx, t.connections, from, to, do)
}

// inParallel calls do for from <= n < to on many goroutines, so that the writes share their disk syncs. It stops at the first error.
func inParallel(ctx context.Context, workers, from, to int, do func(ctx context.Context, n int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var taken atomic.Int64
	var wg sync.WaitGroup
	for range workers {
		wg.Go(func() {
			for n := from + int(taken.Add(1)) - 1; n < to && ctx.Err() == nil; n = from + int(taken.Add(1)) - 1 {
				if err := do(ctx, n); err != nil {
					fail(err)
				}
			}
		})
	}
	wg.Wait()
	return context.Cause(ctx)
}

// An act is measured at least minRepeats times, and up to maxRepeats while there is time.
const minRepeats, maxRepeats = 3, 15

// measureAct returns the median of the server's CPU time for an act. The median leaves out the node's background work, which now
// and then takes longer than a cheap act.
func (t *largeTenant) measureAct(ctx context.Context, a tenantAct, long time.Duration) (time.Duration, error) {
	var times []time.Duration
	for end := time.Now().Add(long); len(times) < minRepeats || len(times) < maxRepeats && time.Now().Before(end); {
		do, undo, err := a.prepare(ctx, t)
		if err != nil {
			return 0, err
		}
		cpu, _, err := measureCPU(do, t.proc.PID())
		if err != nil {
			return 0, err
		}
		if undo != nil {
			if err := undo(); err != nil {
				return 0, err
			}
		}
		times = append(times, cpu)
	}

	slices.Sort(times)
	return times[len(times)/2], nil
}
