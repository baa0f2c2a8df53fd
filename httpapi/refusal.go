package httpapi

import (
	"cmp"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// reportRefusal passes a refused request to Config.Refused. All refusals come through here.
func (s *Server) reportRefusal(c *fasthttp.RequestCtx, r *request, status int) {
	x, route := &r.deadline, r.match.route
	probe := route != nil && route.Class == Ops && status == fasthttp.StatusServiceUnavailable
	// These two errors are ordinary steps of their protocols.
	if probe || errors.Is(x.notes.Err, oauth.AuthorizationPending) || errors.Is(x.notes.Err, oauth.UseDPoPNonce) {
		return
	}

	record := &refusals.Record{
		RequestID: string(r.id[:r.idLen]), Client: x.notes.Client, User: x.notes.User,
		Method: methodName(c.Request.Header.Method()), Route: r.routePattern(), Status: status, Remote: ClientIP(c),
	}
	if r.match.tenant != nil || route != nil && route.Tenanted {
		record.Tenant = cmp.Or(string(r.match.tenant), defaultTenant)
	}

	explain := describeError(record, x.notes.Err)
	r.span.SetText("keyraft.reason", record.Error)
	if record.Error == string(oauth.InvalidToken) && x.notes.Token != "" {
		record.Cause = x.notes.Token
		explain = oauth.Textf("%s", x.notes.Token).Filter
	}

	mayNameClient := route != nil && (route.Class == OAuth || route.Class == Page)
	if mayNameClient && s.cfg.NameClient != nil && requestOf(c) != nil {
		s.cfg.NameClient(c, record)
	}
	if x.caller != record.Client {
		record.Caller = x.caller
	}
	record.IsMistake = route != nil && route.Class == Admin && x.caller != "" && isMistake(status)
	byOutsider := x.caller != "" && x.callerTenant != record.Tenant

	s.keepKnown(c, r, record, explain)
	s.cfg.Refused(record, byOutsider)
}

// isMistake reports whether a status tells an authenticated caller to correct the request or to sign in again, and
// not that it lacks a permission or that the node has a problem.
func isMistake(status int) bool {
	return status < fasthttp.StatusInternalServerError && status != fasthttp.StatusForbidden && status != fasthttp.StatusTooManyRequests
}

// keepKnown takes the caller's unknown values out of a record.
func (s *Server) keepKnown(c *fasthttp.RequestCtx, r *request, record *refusals.Record, explain explainer) {
	isKnown := func(value string) bool { return s.cfg.IsKnown != nil && s.cfg.IsKnown(record, value) }
	if record.Grant != "" && !isKnown(record.Grant) {
		record.Grant = hidden
	}

	// Shedding load must stay cheap, and its answers quote nothing.
	if record.Status != fasthttp.StatusTooManyRequests && record.Status != fasthttp.StatusServiceUnavailable {
		sent := collectSent(c, r, isKnown)
		record.Cause = cmp.Or(explain(sent.hideInserted), record.Error)
		record.Detail = sent.hideInMessage(record.Detail)
	}
	record.Tenant = s.tenantForLog(record.Tenant)
}

// tenantForLog hides the name of a tenant that does not exist.
func (s *Server) tenantForLog(id string) string {
	if id == "" || s.cfg.HasTenant == nil || s.cfg.HasTenant(id) {
		return id
	}
	return hidden
}

// explainer returns the cause of a refusal, and passes what was inserted into it through filter.
type explainer func(filter func(inserted string) string) string

func (p *problem) explain(filter func(string) string) string {
	switch {
	case p.field == "":
		return p.text.Filter(filter)
	case isPlainWord(p.field):
		return p.field + ": " + p.text.Filter(filter)
	}
	return filter(p.field) + ": " + p.text.Filter(filter) // it may be a member that the caller has made up
}

// describeError fills in the error code, the cause and the detail of a record.
func describeError(record *refusals.Record, err error) (explain explainer) {
	var answer error
	if p, ok := errors.AsType[*problem](err); ok {
		record.Error = p.code
		record.Cause = p.detailWithField()
		answer = p
		explain = p.explain
	} else if e, ok := errors.AsType[*oauth.Error](err); ok {
		record.Error = string(e.Code())
		record.Cause = cmp.Or(e.Cause(), e.Description(), string(e.Code()))
		answer = e
		explain = e.Explain
	} else {
		record.Cause = err.Error()
		return oauth.Textf("%s", err).Filter
	}
	if record.Status >= fasthttp.StatusInternalServerError || errors.Is(answer, oauth.TemporarilyUnavailable) {
		// What is left without the answer is the error that has led to it.
		if rest := strings.Trim(strings.ReplaceAll(err.Error(), answer.Error(), ""), ": \n"); !strings.Contains(record.Cause, rest) {
			record.Detail = rest
		}
	}
	return explain
}
