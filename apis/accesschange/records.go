package accesschange

import (
	"errors"
	"math"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/signup"
	"github.com/keyraft/keyraft/internal/subscription"
)

// confirmRecords adds what needs a yes although it changes no caller's rights at an API.
func (x *comparison) confirmRecords(written []subject) error {
	for _, s := range written {
		var err error
		switch {
		case s.api != "" && s.holder == "":
			err = x.confirmFreedPaths(s.api)
		case s.api == "" && s.holder != "":
			err = x.confirmRoomFor(s.holder)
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

	if err := errors.Join(x.confirmEndedTokens(written), x.confirmEndedHops(written)); err != nil {
		return err
	}
	if slices.ContainsFunc(written, func(s subject) bool { return s.issuer != "" || s.manager != "" }) {
		x.confirmIssuers()
	}
	return nil
}

// confirmRoomFor lists the deleted applications that a new one has pushed out of the bin.
func (x *comparison) confirmRoomFor(holder string) error {
	_, id := subscription.ApplicationIn(holder)
	old, errOld := x.before.v.Application(x.tenant, id)
	app, err := x.after.v.Application(x.tenant, id)
	if old != nil || app.GetOwner() == "" {
		return errors.Join(errOld, err)
	}

	before, errBefore := x.before.v.BinnedApplicationsOf(x.tenant, app.GetOwner())
	after, errAfter := x.after.v.BinnedApplicationsOf(x.tenant, app.GetOwner())
	for _, gone := range before {
		if slices.Contains(after, gone) {
			continue
		}
		e, errEntry := x.before.v.BinEntry(x.tenant, state.BinApplication, gone)
		undeleted, errUndeleted := x.after.v.Application(x.tenant, gone)
		if err := errors.Join(errEntry, errUndeleted); err != nil {
			return err
		}
		if undeleted == nil {
			x.confirm(Confirmation{Reason: purgedForRoom, Kind: state.BinApplication, Name: e.GetName()})
		}
	}
	return errors.Join(errOld, errBefore, errAfter)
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
