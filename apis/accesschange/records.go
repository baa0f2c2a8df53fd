package accesschange

import (
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/signup"
)

// confirmRecords adds what needs a yes although it changes no caller's rights at an API.
func (x *comparison) confirmRecords(written []subject) error {
	for _, s := range written {
		var err error
		switch {
		case s.api != "" && s.holder == "":
			err = x.confirmFreedPaths(s.api)
		case s.scope != "":
			x.confirmOpenedScope(s.scope)
			x.confirmEndedScope(s.scope)
		case s.client != "":
			x.confirmEndedSecret(s.client)
		case s.webhook != "":
			err = x.confirmEndedWebhookSecret(s.webhook)
		case s.provider != "":
			x.confirmProvider(s.provider)
		case s == subject{tenant: x.tenant}:
			err = x.confirmSignUp()
		}
		if err != nil {
			return err
		}
	}

	x.confirmEndedTokens(written)
	x.confirmEndedHops(written)
	if slices.ContainsFunc(written, func(s subject) bool { return s.issuer != "" || s.manager != "" }) {
		x.confirmIssuers()
	}
	return nil
}

func (x *comparison) confirmProvider(name string) {
	old, next := x.before.v.IdentityProvider(x.tenant, name), x.after.v.IdentityProvider(x.tenant, name)
	if next != nil && old.GivesRolesByName() && !next.GivesRolesByName() {
		x.confirm(Confirmation{Reason: rolesByNameEnd, Kind: state.BinIdentityProvider, Name: name})
	}
}

func (x *comparison) confirmSignUp() error {
	if !signup.Opens(x.before.tenant.GetSettings().GetSignUp(), x.after.tenant.GetSettings().GetSignUp()) {
		return nil
	}

	apis, err := x.after.v.ListAPIs(x.tenant, "", math.MaxInt32)
	var open []string
	for _, api := range apis {
		if admitsEverybody(api) && api.IsOpenToPartners() {
			open = append(open, api.GetName())
		}
	}
	x.confirm(Confirmation{Reason: signUpOpens, Kind: kindTenant, Name: x.tenant, About: listNames(open)})
	return err
}
