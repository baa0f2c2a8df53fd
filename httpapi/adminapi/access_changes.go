package adminapi

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

const (
	// tryParam makes a write answer with who would lose or gain an API and with what needs a yes, and change nothing.
	tryParam = "dry_run"
	// listParam makes a real write add that list to its answer.
	listParam = "access_changes"
)

// requireOption returns refusal unless the request has the option of c. A dry run goes on, and lists c.
func (r *request) requireOption(c accesschange.Confirmation, refusal error) error {
	if isGiven, err := r.boolParam(c.Option); isGiven || err != nil {
		return err
	}
	if r.trial == nil {
		return refusal
	}

	c.Tenant = r.tenant
	r.trial.Confirm(c)
	return nil
}

type accessAnswer struct {
	Changes *accesschange.Report `json:"access_changes"`
}

// compare is accesschange.Find for a caller. Developers take turns, so that they can keep at most one core busy with it.
func (d *DryRuns) compare(
	ctx context.Context, before, after *state.View, writes *accesschange.Writes, caller *access.Caller, tenant string,
) (*accesschange.Report, error) {
	if !caller.IsAdmin() {
		d.developersTurn.Lock()
		defer d.developersTurn.Unlock()
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	reader := accesschange.Reader{Tenant: tenant, Owner: caller.AsOwner(), IsAdmin: caller.IsAdmin()}
	return accesschange.Find(ctx, before, after, writes, reader, d.Callers.Now())
}

// findAccessChanges returns who has lost or gained an API in a dry run so far.
func (d *DryRuns) findAccessChanges(ctx context.Context, run *dryRun, caller *access.Caller) (*accesschange.Report, error) {
	return d.compare(ctx, run.Original, run.View(), run.Writes, caller, run.tenant)
}

func (a *api) getAccessChanges(r *request) error {
	run := a.DryRuns.find(httpapi.PathParam(r.RequestCtx, "id"), r.caller)
	if run == nil || run.tenant != r.tenant {
		r.SetConnectionClose() // a load balancer may lead the next connection to the right node
		return errNoDryRun
	}
	changes, err := a.DryRuns.findAccessChanges(r.ctx, run, r.caller)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, accessAnswer{changes})
}

// try serves a request with tryParam in a dry run of its own.
func (d *DryRuns) try(c *fasthttp.RequestCtx, route *httpapi.Route) error {
	args := c.QueryArgs()
	if values := args.PeekMulti(tryParam); len(values) > 1 || string(values[0]) != "true" {
		return invalidField(tryParam, "true, or leave it out to make the change")
	}
	args.Del(tryParam)
	args.Del(listParam)

	caller, _, err := d.admitCaller(c)
	if err != nil {
		return err
	}

	ctx := httpapi.Context(c)
	run, err := d.start(ctx, httpapi.TenantID(c), caller)
	if err != nil {
		return err
	}
	defer d.end(run.tenant, run.id)

	if err := run.serve(c, route); err != nil {
		return err
	}

	changes, err := d.findAccessChanges(ctx, run, caller)
	c.Response.Header.Del(fasthttp.HeaderETag)
	c.Response.Header.Del(fasthttp.HeaderLocation)
	c.Response.ResetBody()
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, accessAnswer{changes})
}

// withAccessChanges adds listParam to an endpoint whose write can change who may call an API.
func (a *api) withAccessChanges(e endpoint) endpoint {
	if !e.changesAccess {
		return e
	}

	write := e.serve
	e.query = append(slices.Clip(e.query), listParam)
	e.serve = func(r *request) error {
		switch isWanted, err := r.boolParam(listParam); {
		case err != nil:
			return err
		case !isWanted:
			return write(r)
		}

		changes, err := a.observeAccess(r, func() error { return write(r) })
		if changes == nil {
			return err
		}

		members, status := map[string]json.RawMessage{}, r.Response.StatusCode()
		if status == fasthttp.StatusNoContent {
			status = fasthttp.StatusOK
		} else if err := json.Unmarshal(r.Response.Body(), &members); err != nil {
			return err
		}
		if members[listParam], err = json.Marshal(changes); err != nil {
			return err
		}

		r.Response.ResetBody()
		return r.writeJSON(status, members)
	}
	return e
}

type writesKey struct{}

// noteWrites returns a propose that tells observeAccess about its commands.
func noteWrites(propose command.Propose) command.Propose {
	return func(ctx context.Context, c command.Command) (command.Result, error) {
		if writes, ok := ctx.Value(writesKey{}).(*accesschange.Writes); ok {
			writes.Note(c)
		}
		return propose(ctx, c)
	}
}

// observeAccess returns the error of write, or who has lost or gained an API by the commands that it has proposed with r.ctx.
// Both are nil if that cannot be told, which must not make a write fail.
func (a *api) observeAccess(r *request, write func() error) (*accesschange.Report, error) {
	before, snapshot := a.freezeState(r.ctx)
	if before == nil {
		return nil, write()
	}
	defer func() { _ = snapshot.Close() }() // only read
	writes := new(accesschange.Writes)
	r.ctx = context.WithValue(r.ctx, writesKey{}, writes)
	if err := write(); err != nil {
		return nil, err
	}
	var changes *accesschange.Report
	if a.refreshView(r) == nil {
		changes, _ = a.DryRuns.compare(r.ctx, before, r.view, writes, r.caller, r.tenant)
	}
	return changes, nil
}

// freezeState returns a view that later writes do not reach, and the snapshot to close. Both are nil within a dry run.
func (a *api) freezeState(ctx context.Context) (*state.View, io.Closer) {
	for ctx.Err() == nil {
		v, err := a.View(ctx, state.Local)
		if err != nil {
			break
		}
		frozen, snapshot, err := v.Fork()
		if err != nil {
			break
		}
		if frozen != nil {
			return frozen, snapshot
		}
		time.Sleep(time.Millisecond) // the store is ahead of the view
	}
	return nil, nil
}
