package gatewayapi

import (
	"cmp"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/wso2"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/subscription"
)

// handleNames handles POST /gateway/v1/names. A POST keeps the IDs of users out of the logs of proxies.
func (a *api) handleNames(c *fasthttp.RequestCtx, v *state.View, gw *caller) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	tenant, user, holder := form.Get("tenant"), form.Get("user"), form.Get("holder")
	if !gw.servesTenant(tenant) || !wso2.Enabled(v, tenant) {
		return access.NotFound("this gateway serves no such tenant with wso2_compatibility")
	}
	if len(user) > wire.MaxCallerBytes || len(holder) > wire.MaxCallerBytes {
		return badRequest("user", "send the subject of a token, and the holder of a subscriber")
	}

	names, complete, err := findNames(v, tenant, user, holder)
	if err != nil {
		return err
	}
	if !complete { // another node may just have created them
		if v, err = a.View(httpapi.Context(c), state.Linearizable); err != nil {
			return errBehind
		}
		if names, _, err = findNames(v, tenant, user, holder); err != nil {
			return err
		}
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, names)
}

// findNames reads the names of a user and of the application in holder. Either may be "". isComplete is false if one does not exist.
func findNames(v *state.View, tenant, subject, holder string) (names wire.Names, isComplete bool, err error) {
	isComplete = true
	if subject != "" {
		user, err := v.UserBySubject(tenant, subject)
		if err != nil {
			return names, false, err
		}
		isComplete = user != nil
		if user.GetId() == subject { // a pairwise subject is to hide her
			names.User = user.GetUsername()
		}
	}

	sharedBy, id := subscription.ApplicationIn(holder)
	if id == "" {
		return names, isComplete, nil
	}
	app, err := v.Application(cmp.Or(sharedBy, tenant), id)
	if app == nil {
		return names, false, err
	}
	err = describeApplication(v, tenant, sharedBy, app, &names)
	return names, isComplete, err
}

// describeApplication adds an application to names. Of one that another tenant shares, only the name is known here.
func describeApplication(v *state.View, tenant, sharedBy string, app *state.Application, names *wire.Names) error {
	if sharedBy != "" {
		if slices.Contains(app.ActiveShares(), tenant) {
			names.Application = app.GetName()
		}
		return nil
	}
	names.Application = app.GetName()
	names.Attributes = map[string]string{}
	for _, attribute := range app.GetAttributes() {
		names.Attributes[attribute.GetName()] = attribute.GetValue()
	}
	owner, err := v.User(tenant, app.GetOwner()) // nil if a client or the administrators own it
	names.Owner = owner.GetUsername()
	return err
}
