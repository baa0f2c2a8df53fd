package main

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keyraft/keyraft/internal/loadgen"
)

// tenantAct is something that an administrator does in a large tenant.
type tenantAct struct {
	row string
	// prepare creates what the act needs. Only do is measured. undo, unless nil, leaves the tenant as it was.
	prepare func(ctx context.Context, t *largeTenant) (do, undo func() error, err error)
}

// request returns a function that sends one request.
func (t *largeTenant) request(ctx context.Context, method, path string, body any) func() error {
	return func() error { return t.send(ctx, method, path, body) }
}

// patchAndUndo returns an act that changes a record, and then changes it back.
func patchAndUndo(row string, pathIn func(*largeTenant) string, change, back object) tenantAct {
	return tenantAct{row, func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
		return t.request(ctx, http.MethodPatch, pathIn(t), change), t.request(ctx, http.MethodPatch, pathIn(t), back), nil
	}}
}

func createScopeAct(row string, roles ...string) tenantAct {
	return tenantAct{row, func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
		name := t.newName()
		return t.request(ctx, http.MethodPost, scopesPath, object{"name": name, "roles": append([]string{}, roles...)}), nil, nil
	}}
}

// stateMachineActs returns the acts whose work is done while the log is applied, so that all other writes wait for them.
func stateMachineActs() []tenantAct {
	firstOwner := func(t *largeTenant) string { return usersPath + "/" + t.ownerOf(0) }
	firstScope := func(*largeTenant) string { return scopesPath + "/" + scopeName(0) }
	otherAPI := apiName(subscriptionsPerApp) // the first application has no subscription to it

	return []tenantAct{
		{"delete_api", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			name, err := t.createSubscribedAPI(ctx)
			return t.request(ctx, http.MethodDelete, apisPath+"/"+name, nil), nil, err
		}},
		{"change_audience", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			change := object{"audience": []string{"https://" + t.newName() + ".example.com"}}
			return t.request(ctx, http.MethodPatch, apisPath+"/"+apiName(1), change), nil, nil
		}},
		{"delete_application", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			id, err := t.createApplication(ctx, t.newName(), 0)
			return t.request(ctx, http.MethodDelete, applicationsPath+"/"+id, nil), nil, err
		}},
		patchAndUndo("disable_user", firstOwner, object{"enabled": false}, object{"enabled": true}),
		patchAndUndo("take_role", firstOwner, object{"roles": []string{}}, object{"roles": []string{roleOfUser(0)}}),
		{"block_subscription", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			path, err := t.subscribe(ctx, otherAPI, t.applications[0])
			return t.request(ctx, http.MethodPatch, path, object{"state": "blocked"}), t.request(ctx, http.MethodDelete, path, nil), err
		}},
		{"delete_subscription", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			path, err := t.subscribe(ctx, otherAPI, t.applications[0])
			return t.request(ctx, http.MethodDelete, path, nil), nil, err
		}},
		createScopeAct("create_scope"),
		createScopeAct("create_scope_with_role", roleName(tenantRoles-1)),
		{"delete_role", func(ctx context.Context, t *largeTenant) (do, undo func() error, err error) {
			undo = func() error { return t.restoreRole(ctx, roleName(0)) }
			return t.request(ctx, http.MethodDelete, rolesPath+"/"+roleName(0)+"?force=true", nil), undo, nil
		}},
		patchAndUndo("narrow_scope", firstScope, object{"roles": rolesOfScope(0)[1:]}, object{"roles": rolesOfScope(0)}),
	}
}

// plottedActs lists the acts that the performance page draws.
var plottedActs = []struct{ row, title string }{
	{"delete_api", "delete an API"}, {"delete_application", "delete an application"}, {"disable_user", "disable a user"},
	{"create_scope_with_role", "create a scope with a role"}, {"narrow_scope", "narrow a scope"}, {"delete_role", "delete a role"},
}

// measureActsBySize returns the microseconds of CPU time for each act, while the tenant grows to 20,000 applications.
func (s *testbed) measureActsBySize(ctx context.Context) (points []point, err error) {
	for _, size := range []uint64{1000, 2500, 5000, 10_000, 20_000} {
		t, err := s.tenantWith(ctx, int(s.o.sized(size)))
		if err != nil {
			return nil, err
		}
		p := point{N: len(t.applications), Figures: loadgen.Metrics{}}
		for _, act := range stateMachineActs() {
			cpu, err := t.measureAct(ctx, act, s.o.long)
			if err != nil {
				return nil, fmt.Errorf("%s with %d applications: %w", act.row, p.N, err)
			}
			p.Figures[act.row] = float64(cpu.Microseconds())
		}
		points = append(points, p)
	}
	return points, nil
}

// actSetups returns the benchmarks that share the large tenant.
func (s *testbed) actSetups() (setups []rowSetup) {
	for _, act := range stateMachineActs() {
		setups = append(setups, rowSetup{"large_tenant_" + act.row, s.prepareAct(act)})
	}
	return append(setups, s.tenantReadSetups()...)
}

func (s *testbed) prepareAct(act tenantAct) func(context.Context) (runner, error) {
	return func(ctx context.Context) (runner, error) {
		t, err := s.largeTenant(ctx)
		return func(ctx context.Context) (loadgen.Metrics, error) {
			cpu, err := t.measureAct(ctx, act, s.o.long)
			return loadgen.Metrics{"cpu_us": float64(cpu.Microseconds())}, err
		}, err
	}
}
