package devapi

import (
	"context"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/validation"
)

const subscriptionsPath = "/devportal/v1/subscriptions"

func (a *api) subscriptionEndpoints() []endpoint {
	ofDeletion := []string{"wait", "timeout", "all_versions"}
	return []endpoint{
		{method: "GET", path: subscriptionsPath, query: []string{"application"}, joinsDryRun: true, serve: a.listSubscriptions},
		{method: "POST", path: subscriptionsPath, waitsForGateways: true, joinsDryRun: true, serve: a.subscribe},
		{method: "GET", path: subscriptionsPath + "/{id}", cost: httpapi.Cheap, joinsDryRun: true, serve: a.getSubscription},
		{
			method: "GET", path: subscriptionsPath + "/{id}/usage", query: []string{"by", "key_type"}, cost: httpapi.Lengthy,
			serve: a.getSubscriptionUsage,
		},
		{
			method: "GET", path: applicationPath + "/open-api-usage", query: []string{"api", "by", "key_type"}, cost: httpapi.Lengthy,
			serve: a.listOpenAPIUsage,
		},
		{
			method: "DELETE", path: subscriptionsPath + "/{id}", query: ofDeletion, waitsForGateways: true, joinsDryRun: true, canBeTried: true,
			serve: a.unsubscribe,
		},
	}
}

func (r *request) subscriptionID() string { return httpapi.PathParam(r.RequestCtx, "id") }

func (a *api) listSubscriptions(r *request) error {
	application, err := access.ApplicationID("application", r.query.Get("application"))
	if err != nil {
		return err
	}
	found, err := a.Applications.ListSubscriptions(r.view, r.developer, application)
	if err != nil {
		return err
	}
	p := access.Page[applications.SubscriptionInfo]{Items: []applications.SubscriptionInfo{}}
	for _, s := range found {
		p.Items = append(p.Items, applications.DescribeSubscription(r.view, s))
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (a *api) getSubscription(r *request) error {
	s, err := a.Applications.GetSubscription(r.view, r.developer, r.subscriptionID())
	if err != nil {
		return err
	}
	info := applications.DescribeSubscription(r.view, s)
	info.Warnings = applications.WarnOfPlainToken(r.view, s)
	return r.writeJSON(fasthttp.StatusOK, info)
}

func (a *api) getSubscriptionUsage(r *request) error {
	s, err := a.Applications.GetSubscription(r.view, r.developer, r.subscriptionID())
	if err != nil {
		return err
	}
	q, err := counts.ParseQuery(s.GetTenant(), s.GetApi(), s.GetHolder(), r.query.Get)
	if err != nil {
		return err
	}
	usage, err := a.Counts.Read(r.ctx, q)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, usage.SubscriptionUsage)
}

// listOpenAPIUsage lists what an application has used of the open APIs that it calls without a subscription.
func (a *api) listOpenAPIUsage(r *request) error {
	app, err := a.Applications.Get(r.view, r.developer, httpapi.PathParam(r.RequestCtx, "id"))
	if err != nil {
		return err
	}
	q, err := counts.ParseQuery(r.developer.Tenant, r.query.Get("api"), app.HolderIn(r.developer.Tenant), r.query.Get)
	if err != nil {
		return err
	}
	found, err := a.Counts.ReadAtOpenAPIs(r.ctx, r.view, q)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, access.Page[counts.OpenAPIUsage]{Items: found})
}

// subscribe answers 201 for a new subscription, and 200 if the application had one.
func (a *api) subscribe(r *request) error {
	var in applications.Request
	if err := httpapi.DecodeJSON(r.RequestCtx, &in); err != nil {
		return err
	}
	if _, err := access.ApplicationID("application", in.Application); err != nil {
		return err
	}
	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the gateways
	defer cancel()
	s, result, err := a.Applications.Subscribe(ctx, r.view, r.developer, in)
	if err != nil {
		return err
	}
	if s.IsActive() && result.Seq != 0 {
		a.awaitReceipt(r, result, start, deliveryTimeout)
	}
	info, status := applications.DescribeSubscription(r.view, s.Subscription), fasthttp.StatusOK
	if after, err := a.View(r.ctx, state.Stale); err == nil { // it includes the write
		info.Warnings = applications.WarnOfPlainToken(after, s.Subscription)
	}
	if s.IsNew {
		status = fasthttp.StatusCreated
		r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(subscriptionsPath+"/"+info.ID))
	}
	return r.writeJSON(status, info)
}

func (a *api) unsubscribe(r *request) error {
	timeout, err := access.ReceiptTimeout(r.query)
	if err != nil {
		return err
	}
	leave := a.Applications.Unsubscribe
	switch r.query.Get("all_versions") {
	case "", "false":
	case "true":
		leave = a.Applications.LeaveAllVersions
	default:
		return validation.Errorf("all_versions", "true or false")
	}

	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout))
	defer cancel()
	result, err := leave(ctx, r.view, r.developer, r.subscriptionID())
	if err != nil || timeout == 0 {
		return httpapi.NoContentOr(r.RequestCtx, err)
	}
	return r.writeJSON(fasthttp.StatusOK, a.awaitReceipt(r, result, start, timeout))
}
