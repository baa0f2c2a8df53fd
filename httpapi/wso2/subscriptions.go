package wso2

import (
	"cmp"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

// SubscriptionsPath is the subscriptions collection of API Manager's developer portal API.
const SubscriptionsPath = DeveloperPath + "/subscriptions"

type subscriptionLine struct {
	ID            string  `json:"subscriptionId"`
	ApplicationID string  `json:"applicationId"`
	APIID         string  `json:"apiId"`
	API           apiInfo `json:"apiInfo"`
	Throttling    string  `json:"throttlingPolicy"`
	Requested     string  `json:"requestedThrottlingPolicy"`
	Status        string  `json:"status"`

	Application applicationInfo `json:"applicationInfo"`
}

type applicationInfo struct {
	ID   string `json:"applicationId"`
	Name string `json:"name"`
}

// subscriptionBody is what a request may say of a subscription.
type subscriptionBody struct {
	ApplicationID string `json:"applicationId"`
	APIID         string `json:"apiId"`
	Throttling    string `json:"throttlingPolicy"`
	Requested     string `json:"requestedThrottlingPolicy"`
}

func (r *DeveloperRequest) subscriptionOf(s *state.Subscription) subscriptionLine {
	info := applications.DescribeSubscription(r.View, s)
	api, _ := r.View.API(s.GetTenant(), s.GetApi()) // apiId will do
	tier := cmp.Or(api.PlanNameOf(s), unlimitedTier)
	line := subscriptionLine{
		info.ID, info.Application, info.API, apiInfoOf(api), tier, tier, "UNBLOCKED", applicationInfo{info.Application, info.ApplicationName},
	}
	switch {
	case s.State() == state.SubscriptionBlocked:
		line.Status = "BLOCKED"
	case s.State() == state.SubscriptionRequested:
		line.Status = "ON_HOLD"
	case s.State() == state.SubscriptionDeclined:
		line.Status = "REJECTED"
	case s.GetGranted().GetSandboxOnly():
		line.Status = "PROD_ONLY_BLOCKED"
	}
	return line
}

// ListSubscriptions responds with the subscriptions of the application applicationId, to the API apiId, or both. Without an
// application, they are those of all that the developer has.
func ListSubscriptions(r *DeveloperRequest) error {
	application, api := r.Query.Get("applicationId"), r.Query.Get("apiId")
	var found []*state.Subscription
	var err error
	if application == "" && api != "" {
		found, err = r.listSubscribersOf(api)
	} else {
		if _, err := access.ApplicationID("applicationId", application); err != nil {
			return err
		}
		found, err = r.Applications.ListSubscriptions(r.View, r.Developer, application)
	}
	if err != nil {
		return err
	}

	found = slices.DeleteFunc(found, func(s *state.Subscription) bool { return api != "" && s.GetApi() != api })
	return writePage(r, found, func(s *state.Subscription) (subscriptionLine, error) { return r.subscriptionOf(s), nil })
}

// listSubscribersOf returns the subscriptions that the developer's applications have to an API.
func (r *DeveloperRequest) listSubscribersOf(api string) (found []*state.Subscription, err error) {
	const maxName = 255
	if len(api) > maxName {
		return nil, access.InvalidField("apiId", "the id of an API is needed")
	}
	all, err := r.findApplications("")
	for _, app := range all {
		s, err := r.View.Subscription(r.Developer.Tenant, api, app.HolderIn(r.Developer.Tenant))
		if err != nil {
			return nil, err
		}
		if s != nil {
			found = append(found, s)
		}
	}
	return found, err
}

// PutSubscription responds with the subscription in the path if the request leaves it as it is. Only an approver changes its plan.
func PutSubscription(r *DeveloperRequest) error {
	var in subscriptionBody
	if err := decodeKnown(r.RequestCtx, &in); err != nil {
		return err
	}
	s, err := r.Applications.GetSubscription(r.View, r.Developer, httpapi.PathParam(r.RequestCtx, "id"))
	if err != nil {
		return err
	}
	line := r.subscriptionOf(s)
	switch {
	case cmp.Or(in.APIID, line.APIID) != line.APIID, cmp.Or(in.ApplicationID, line.ApplicationID) != line.ApplicationID:
		return access.InvalidField("apiId", "a subscription keeps its API and its application; create another one")
	case cmp.Or(in.Requested, line.Throttling) != line.Throttling, cmp.Or(in.Throttling, line.Throttling) != line.Throttling:
		return &applications.Refused{Code: applications.CodeForbidden, Detail: "only the API's approver picks another tier; ask her"}
	}
	return r.writeJSON(fasthttp.StatusOK, line)
}

// GetSubscription responds with the subscription in the path.
func GetSubscription(r *DeveloperRequest) error {
	s, err := r.Applications.GetSubscription(r.View, r.Developer, httpapi.PathParam(r.RequestCtx, "id"))
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, r.subscriptionOf(s))
}

// Subscribe asks for a subscription that covers all keys. It is ON_HOLD until it is approved. Its throttlingPolicy is
// the API's default plan, whatever the request names, because only an approver picks another.
func Subscribe(r *DeveloperRequest) error {
	in := new(subscriptionBody)
	if err := decodeKnown(r.RequestCtx, in); err != nil {
		return err
	}
	if _, err := access.ApplicationID("applicationId", in.ApplicationID); err != nil {
		return err
	}

	present, err := r.Applications.ListSubscriptions(r.View, r.Developer, in.ApplicationID)
	if err != nil {
		return err
	}
	for _, s := range present { // asking again would widen one for the sandbox
		if s.GetApi() == in.APIID && !s.IsBlock() {
			return subscribedError(r.subscriptionOf(s))
		}
	}

	s, _, err := r.Applications.Subscribe(r.Context, r.View, r.Developer, applications.Request{Application: in.ApplicationID, API: in.APIID})
	if err != nil {
		return err
	}
	line := r.subscriptionOf(s.Subscription)
	if !s.IsNew {
		return subscribedError(line)
	}

	r.Response.Header.Set(fasthttp.HeaderLocation, httpapi.TenantPrefix(r.RequestCtx)+SubscriptionsPath+"/"+line.ID)
	return r.writeJSON(fasthttp.StatusCreated, line)
}

func subscribedError(line subscriptionLine) error {
	return access.ConflictError("subscribed", "", "the application has a subscription to this API already, which is %s", line.Status)
}

// Unsubscribe deletes the subscription in the path. WSO2 answers 200 without a body.
func Unsubscribe(r *DeveloperRequest) error {
	_, err := r.Applications.Unsubscribe(r.Context, r.View, r.Developer, httpapi.PathParam(r.RequestCtx, "id"))
	return err
}
