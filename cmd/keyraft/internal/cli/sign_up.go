package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/keyraft/keyraft/internal/signup"
	"github.com/keyraft/keyraft/sdk/admin"
)

var errSignUpNeedsYes = errors.New("this lets strangers sign up, so it was not done; to do it anyway, add --yes")

// reviewSignUp lists a tenant's open APIs if the settings in members open its sign-up, and then fails unless the user agrees.
func (a *api) reviewSignUp(ctx context.Context, tenant string, members map[string]any) error {
	mode, _ := members["sign_up"].(string)
	if !signup.Opens("", mode) {
		return nil
	}

	answer, err := a.send(ctx, admin.GetTenant(tenant))
	if err != nil {
		return err
	}
	var now admin.Tenant
	if err := json.Unmarshal(answer, &now); err != nil {
		return fmt.Errorf("read the tenant: %w", err)
	}
	if !signup.Opens(now.SignUp, mode) {
		return nil
	}

	inTenant := *a
	inTenant.prefix = ""
	if tenant != "default" {
		inTenant.prefix = "/t/" + url.PathEscape(tenant)
	}
	open, err := inTenant.list(ctx, admin.ListAPIs(&admin.ListAPIsParams{Open: true}), 0)
	if err != nil {
		return fmt.Errorf("list the open APIs: %w", err)
	}

	for _, item := range open {
		var found struct{ Name string }
		if err := json.Unmarshal(item, &found); err != nil {
			return fmt.Errorf("read an API: %w", err)
		}
		a.io.warn(fmt.Sprintf("whoever signs up can call the open API %q", found.Name))
	}
	if len(open) == 0 {
		a.io.warn("no API is open to partners, so they get only what you open to them")
	}
	return a.confirmSignUp()
}

func (a *api) confirmSignUp() error {
	if a.lacksYes() {
		return errSignUpNeedsYes
	}
	return new(confirmation).confirm(a.io, "Strangers can then create accounts.")
}
