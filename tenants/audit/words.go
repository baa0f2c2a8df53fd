package audit

import (
	"cmp"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// closerVerb returns what people call c, if that is more than creating, updating or deleting a record. before is the stored record or nil.
func closerVerb(c command.Command, before proto.Message) string {
	if deletion, ok := c.(interface{ GetPurge() bool }); ok && deletion.GetPurge() {
		return "purge"
	}

	switch c := c.(type) {
	case *command.PutClient:
		if old, ok := before.(*state.Client); ok && !old.IsApproved() && c.GetClient().IsApproved() {
			return "approve"
		}
	case *command.PutSubscription:
		old, _ := before.(*state.Subscription)
		return verbOfDecision(old, c.GetSubscription())
	case *command.DeleteSubscription:
		if old, _ := before.(*state.Subscription); old.IsBlock() && old.Terms() == nil { // it was nothing but a block
			return "unblock"
		}
	}
	return ""
}

func verbOfDecision(old, next *state.Subscription) string {
	grants := !proto.Equal(old.GetGranted(), next.GetGranted())
	answers := old.GetGranted() == nil && grants || !proto.Equal(old.GetAsked(), next.GetAsked())
	switch {
	case next.IsBlock() && !old.IsBlock():
		return "block"
	case old.IsBlock() && !next.IsBlock():
		return "unblock"
	case !old.IsWaiting() || !answers:
		return ""
	case grants:
		return "approve"
	}
	return "decline"
}

// nameOfTarget returns the name of what c changes, or "". record is what c writes, and before is the stored record or nil.
func nameOfTarget(v *state.View, c command.Command, record protoreflect.Message, before proto.Message) string {
	switch c := c.(type) {
	case *command.PutUser, *command.DeleteUser: // the target is her username, and the log outlives her
		return ""
	case *command.DeleteTenantToken:
		return nameOfAdminToken(v, c.GetTenant(), c.GetId())
	case *command.Revoke:
		return nameOfRevoked(v, c)
	case *command.PutSubscription, *command.DeleteSubscription: // the target is the API
		api, _ := v.API(stringField(record, "tenant"), stringField(record, "api")) // its name does as well
		return api.GetTitle()
	}

	for _, field := range []protoreflect.Name{"title", "display_name", "name"} {
		name := stringField(record, field)
		if before != nil {
			name = cmp.Or(name, stringField(before.ProtoReflect(), field))
		}
		if name != "" {
			return name
		}
	}
	return ""
}

func nameOfAdminToken(v *state.View, tenant, id string) (name string) {
	if tenant != "" {
		token, _ := v.TenantToken(tenant, id) // the command fails if there is none
		return token.GetName()
	}
	v.AdminTokens(func(_ [32]byte, token *state.AdminToken) {
		if token.GetTenant() == "" && token.GetId() == id {
			name = token.GetName()
		}
	})
	return name
}

func nameOfRevoked(v *state.View, c *command.Revoke) string {
	switch {
	case c.GetKeyManager() != "":
	case c.GetTargetKind() == "client":
		return v.Client(c.GetTenant(), c.GetTarget()).GetName()
	case c.GetTargetKind() == "application":
		app, _ := v.Application(c.GetTenant(), c.GetTarget()) // it may have been deleted
		return app.GetName()
	}
	return ""
}
