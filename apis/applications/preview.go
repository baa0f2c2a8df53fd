package applications

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// check validates a request to create or update an application's OAuth client before key manager m is called,
// so bad input leaves no partial client there. What the key present has may stay; it is nil for a new key. check returns the
// effective settings and all errors, joined.
func (s *Service) check(
	v *state.View, dev *Developer, app *state.Application, m *state.KeyManager, present *state.ApplicationKey, in *KeyInput,
) (keymanagers.Settings, error) {
	if managerID(m) != 0 && !present.HasClient() { // a lost client's values are asked for anew
		present = nil
	}
	var presentURIs, presentGrants []string
	if present.GetMapped() {
		presentURIs = present.GetRedirectUris()
	}
	if managerID(m) != 0 && present != nil { // its server may have added some
		presentURIs, presentGrants = present.GetRedirectUris(), present.GetGrantTypes()
		in.Scopes = subtract(in.Scopes, listUnaskedScopes(v, dev, app, present))
	}

	var errs []error
	if err := keymanagers.CheckNameList("grant_types", in.GrantTypes, maxApplicationName); err != nil {
		errs = append(errs, err)
	} else if err := checkTokens("grant_types", in.GrantTypes); err != nil {
		errs = append(errs, err)
	}
	if in.KeyType != Production && in.KeyType != Sandbox {
		errs = append(errs, validation.Errorf("key_type", "%s or %s", Production, Sandbox))
	}
	for _, g := range in.GrantTypes {
		if allowed := m.GetGrantTypes(); len(allowed) > 0 && !slices.Contains(allowed, g) && !slices.Contains(presentGrants, g) {
			errs = append(errs, validation.Errorf("grant_types", "%.64q is not offered by the key manager %q; it has %s", g, m.GetName(), strings.Join(allowed, ", ")))
			break // one error is enough
		}
	}
	if added := subtract(in.GrantTypes, present.GetGrantTypes()); dev.Partner && len(subtract(added, partnerGrants)) > 0 {
		errs = append(errs, validation.Errorf("grant_types", "a partner can choose only %s; ask an administrator for others", strings.Join(partnerGrants, ", ")))
	}
	if allowed := m.GetGrantTypes(); len(in.GrantTypes) == 0 && len(allowed) > 0 && len(subtract(possibleDefaults(in), allowed)) > 0 {
		errs = append(errs, validation.Errorf("grant_types", "name at least one; the key manager %q has %s", m.GetName(), strings.Join(allowed, ", ")))
	}

	redirects := slices.Contains(in.GrantTypes, "authorization_code") || slices.Contains(in.GrantTypes, "implicit")
	if redirects && len(in.RedirectURIs) == 0 {
		errs = append(errs, validation.Errorf("redirect_uris", "browser-based grants need at least one redirect URI"))
	}
	if len(in.RedirectURIs) > keymanagers.MaxList {
		errs = append(errs, validation.Errorf("redirect_uris", "at most %d", keymanagers.MaxList))
	}
	for i, text := range in.RedirectURIs[:min(len(in.RedirectURIs), keymanagers.MaxList)] {
		if slices.Contains(presentURIs, text) {
			continue // some servers allow wildcards, and an administrator mapped the client with them
		}
		if !isRedirectURI(text) {
			errs = append(errs, validation.Errorf(fmt.Sprintf("redirect_uris[%d]", i), "write the whole address, such as https://app.example/callback, without fragment (#), user (@) and wildcard"))
		}
	}

	if format := app.GetAccessTokenFormat(); format != "" && m.GetName() == match.Resident && in.Settings.Get(fieldFormat) == "" {
		settings := keymanagers.Settings{fieldFormat: {format}}
		maps.Copy(settings, in.Settings)
		in.Settings = settings
	}
	settings, err := s.cfg.Registry.ResolveSettings(v, m, in.Settings)

	vendor, _ := s.cfg.Registry.Vendor(m.GetType())
	scopes := scopesOf(&vendor, in.Scopes, settings)
	if err := checkTokens("scopes", scopes); err != nil {
		errs = append(errs, err)
	} else {
		input := &KeyInput{KeyType: in.KeyType, GrantTypes: in.GrantTypes, Scopes: scopes, Settings: settings}
		in.checked = scopes
		if !isAdminOf(dev, m) && changesAudience(vendor.Application, present, settings) { // its scopes were given for the present one
			present = nil
		}

		if err := checkAddedScopes(v, dev, app, m, present, input); err != nil {
			errs = append(errs, err)
		} else if err := checkRoles(v, dev, app, input); err != nil {
			errs = append(errs, err)
		}

		if err := checkPrivileges(v, dev, m, &vendor, scopes, settings); err != nil {
			errs = append(errs, err)
		} else if err := checkAudienceFields(v, dev, app, m, vendor.Application, present, input); err != nil {
			errs = append(errs, err)
		}
	}

	return settings, errors.Join(append(errs, err, checkResources(v, dev, app, m, present, in), checkShareConflict(v, app, present))...)
}

// possibleDefaults returns the grant types that a server may give a client that asks for none.
func possibleDefaults(in *KeyInput) []string {
	if len(in.RedirectURIs) == 0 {
		return []string{"client_credentials"}
	}
	return []string{"client_credentials", "authorization_code", "refresh_token"}
}

// isRedirectURI reports whether text is an absolute URI without user, fragment or pattern.
func isRedirectURI(text string) bool {
	u, err := url.Parse(text)
	if err != nil || len(text) > keymanagers.MaxSetting || strings.ContainsAny(text, noURI) {
		return false
	}
	return u.Scheme != "" && u.Fragment == "" && u.User == nil
}

// noURI lists the characters forbidden in a redirect URI (RFC 3986 §2), plus the wildcard. Some servers store
// URIs as one string or pattern, where these characters could inject more URIs.
const noURI = "* \t\r\n\"<>\\^`{|}"

// checkShareConflict checks that app's OAuth client can be created again under its old client ID. It returns
// an error if a tenant that app is shared with now has another client with that ID.
func checkShareConflict(v *state.View, app *state.Application, k *state.ApplicationKey) error {
	if k == nil || k.GetKeyManagerId() != 0 {
		return nil
	}
	for _, tenant := range app.ActiveShares() {
		if c := v.Client(tenant, k.GetConsumerKey()); c != nil && c.GetSharedBy() != app.GetTenant() {
			return &Refused{CodeConflict, fmt.Sprintf("the tenant %s, which shares the application, has a client of its own under this client ID; end that share, or delete the key and get a new one", tenant)}
		}
	}
	return nil
}

// Preview is the result of a dry run of creating or updating an application's OAuth client.
type Preview struct {
	Problems []*validation.FieldError `json:"problems"` // empty if the request would be sent to the key manager
	Warnings []*validation.FieldError `json:"warnings"` // settings that are allowed but risky
}

// PreviewKey validates a request to create or update an application's OAuth client, and changes nothing. It
// does not call an external key manager, so the real request may still be rejected there.
func (s *Service) PreviewKey(ctx context.Context, v *state.View, dev *Developer, application string, in *KeyInput) (*Preview, error) {
	app, m, err := s.loadAppAndManager(v, dev, application, in.KeyManager)
	if err != nil {
		return nil, err
	}
	connector, err := s.cfg.Registry.ConnectorFor(v, m)
	if err != nil {
		return nil, err
	}
	keys, err := v.ApplicationKeys(app.GetTenant(), app.GetId())
	if err != nil {
		return nil, err
	}

	present := keyOf(keys, m, in.KeyType)
	p := &Preview{Problems: []*validation.FieldError{}, Warnings: []*validation.FieldError{}}
	settings, checkErr := s.check(v, dev, app, m, present, in)
	if knows, ok := connector.(keymanagers.Previewer); ok { // the connector's messages are more specific, so they come first
		want := keymanagers.Client{
			ID: present.GetConsumerKey(), Title: app.GetName(), Application: app.GetId(),
			GrantTypes: in.GrantTypes, RedirectURIs: in.RedirectURIs, Scopes: in.Scopes, Settings: settings,
		}
		if err := p.add(knows.PreviewClient(ctx, want)); err != nil {
			return nil, err
		}
	}
	if err := p.add(checkErr); err != nil {
		return nil, err
	}

	for _, risk := range oauth.GrantRisks(in.GrantTypes) {
		p.Warnings = append(p.Warnings, &validation.FieldError{Field: "grant_types", Detail: risk})
	}
	for i, uri := range in.RedirectURIs[:min(len(in.RedirectURIs), keymanagers.MaxList)] {
		if risk := oauth.RedirectRisk(uri); risk != "" {
			p.Warnings = append(p.Warnings, &validation.FieldError{Field: fmt.Sprintf("redirect_uris[%d]", i), Detail: risk})
		}
	}
	return p, nil
}

// add records the field errors joined in err in p.Problems, one per field. It returns any other error.
func (p *Preview) add(err error) error {
	all, ok := err.(interface{ Unwrap() []error })
	if !ok {
		return err
	}
	for _, err := range all.Unwrap() {
		var field *validation.FieldError
		if !errors.As(err, &field) {
			return err
		}
		if !slices.ContainsFunc(p.Problems, func(known *validation.FieldError) bool { return known.Field == field.Field }) {
			p.Problems = append(p.Problems, field)
		}
	}
	return nil
}
