package audit

import (
	"encoding/base64"
	"strings"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/subscription"
)

// about names the parties to a change of an application, key or subscription. The changed fields alone would not tell
// a program whom it concerns, and after a deletion it could not ask.
type about struct {
	API             string `json:"api,omitempty"`
	Subscription    string `json:"subscription,omitempty"` // its ID in the admin API
	ClientID        string `json:"client_id,omitempty"`    // of a subscriber that is no application
	Application     string `json:"application,omitempty"`
	ApplicationName string `json:"application_name,omitempty"`
	SharedBy        string `json:"shared_by,omitempty"`
	Owner           string `json:"owner,omitempty"` // a user's name, or "client " and an ID
	OwnerID         string `json:"owner_id,omitempty"`
}

// aboutCommand returns the parties to c, or nothing if it is of another kind.
func aboutCommand(v *state.View, c command.Command) about {
	switch c := c.(type) {
	case *command.PutSubscription:
		s := c.GetSubscription()
		return aboutSubscription(v, s.GetTenant(), s.GetApi(), s.GetHolder())
	case *command.RequestSubscription:
		return aboutSubscription(v, c.GetTenant(), c.GetApi(), subscription.OfApplication("", c.GetApplication()))
	case *command.DeleteSubscription:
		return aboutSubscription(v, c.GetTenant(), c.GetApi(), c.GetHolder())
	case *command.PutApplication:
		return aboutRecord(v, c.GetApplication())
	case *command.DeleteApplication:
		return aboutApplication(v, c.GetTenant(), c.GetId())
	case *command.PutApplicationKey:
		return aboutApplication(v, c.GetKey().GetTenant(), c.GetKey().GetApplication())
	case *command.DeleteApplicationKey:
		return aboutApplication(v, c.GetTenant(), c.GetApplication())
	case *command.RevokeApplicationKey:
		return aboutApplication(v, c.GetTenant(), c.GetApplication())
	case *command.PutAPIKey:
		return aboutApplication(v, c.GetKey().GetTenant(), c.GetKey().GetApplication())
	}
	return about{}
}

func aboutSubscription(v *state.View, tenant, api, holder string) (a about) {
	switch sharedBy, id := subscription.ApplicationIn(holder); {
	case id == "":
		_, a.ClientID = subscription.ClientIn(holder)
	case sharedBy == "":
		a = aboutApplication(v, tenant, id)
	default: // another tenant's people are its own business
		a = about{Application: id, SharedBy: sharedBy}
	}
	a.API = api
	a.Subscription = base64.RawURLEncoding.EncodeToString([]byte(subscription.Name(api, holder)))
	return a
}

func aboutApplication(v *state.View, tenant, id string) about {
	app, _ := v.Application(tenant, id)
	if app == nil {
		return about{Application: id}
	}
	return aboutRecord(v, app)
}

func aboutRecord(v *state.View, app *state.Application) about {
	a := about{Application: app.GetId(), ApplicationName: app.GetName(), Owner: app.GetOwner()}
	if a.Owner != "" && !strings.HasPrefix(a.Owner, "client ") {
		user, _ := v.User(app.GetTenant(), a.Owner) // she may have been deleted
		a.OwnerID = a.Owner
		a.Owner = user.GetUsername()
	}
	return a
}
