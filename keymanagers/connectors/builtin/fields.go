package builtin

import (
	"cmp"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// Names of the OAuth client settings that an application can set. They follow WSO2 where possible, so
// existing scripts keep working. Each lifetime also has an alias, such as access_token_lifetime.
const (
	clientTokenLife = "application_access_token_expiry_time"
	userTokenLife   = "user_access_token_expiry_time"
	refreshLife     = "refresh_token_expiry_time"
	idTokenLife     = "id_token_expiry_time"
	requirePKCE     = "pkceMandatory"
	plainPKCE       = "pkceSupportPlain"
	public          = "bypassClientCredentials"

	method       = "token_endpoint_auth_method"
	jwksURI      = "jwks_uri"
	jwks         = "jwks"
	format       = "access_token_format"
	reuse        = "token_reuse"
	afterLogout  = "post_logout_redirect_uris"
	requestedAud = "resources"
)

// offeredMethods returns the methods of authentication that a key can choose. An administrator sets others at the client.
func offeredMethods() []string {
	return []string{
		string(oauth.AuthSecretBasic), string(oauth.AuthSecretPost), string(oauth.AuthSecretJWT),
		string(oauth.AuthPrivateKeyJWT), string(oauth.AuthNone),
	}
}

func applicationFields() []keymanagers.Field {
	life := func(name, alias, label string) keymanagers.Field {
		return keymanagers.Field{
			Name: name, Also: alias, Label: label, Kind: keymanagers.KindNumber, Unit: "seconds", Help: "If empty, the tenant's setting applies",
		}
	}
	flag := func(name, label, help string) keymanagers.Field {
		return keymanagers.Field{Name: name, Label: label, Kind: keymanagers.KindFlag, Help: help}
	}

	return []keymanagers.Field{
		life(clientTokenLife, "access_token_lifetime", "Lifetime of the application's own tokens"),
		life(userTokenLife, "user_access_token_lifetime", "Lifetime of users' access tokens"),
		life(refreshLife, "refresh_token_lifetime", "Lifetime of refresh tokens"),
		life(idTokenLife, "id_token_lifetime", "Lifetime of ID tokens"),
		flag(requirePKCE, "Require PKCE", "Logins need a code_challenge (RFC 7636); public clients always do"),
		flag(plainPKCE, "Allow plain PKCE", "For old clients without S256, if the tenant has WSO2 compatibility"),
		flag(public, "Public client", "For applications that can't keep a secret: mobile, desktop and browser ones"),
		{
			Name: method, Label: "Client authentication", Kind: keymanagers.KindSelect, Values: offeredMethods(),
			Help: "How the application authenticates; default: with its secret",
		},
		{Name: jwksURI, Label: "Key set URL", Kind: keymanagers.KindURL, Help: "The application's public keys, for private_key_jwt"},
		{Name: jwks, Label: "Key set", Kind: keymanagers.KindText, Help: "The public keys as JSON, for applications without a key set URL"},
		{Name: format, Label: "Access token format", Kind: keymanagers.KindSelect, Values: []string{"jwt", "opaque"}},
		flag(reuse, "Reuse tokens", "For applications that ask for a token at every call: client credentials requests get the same token for half of its life"),
		{Name: afterLogout, Label: "Post-logout redirect URIs", Kind: keymanagers.KindText, Multiple: true},
		{
			Name: requestedAud, Label: "APIs that tokens may be for", Kind: keymanagers.KindText, Multiple: true,
			Help: "Resource indicators (RFC 8707)",
		},
	}
}

// defaultSettings returns the values that apply to the OAuth client settings that a developer omitted from
// input. Default token lifetimes come from the tenant. URL settings have no default.
func (cfg Config) defaultSettings(v *state.View, tenant string, input keymanagers.Settings) keymanagers.Settings {
	life := func(name string) int64 {
		n, _ := strconv.ParseInt(input.Get(name), 10, 64) // already validated, or empty
		if n == clients.NeverExpires {
			return state.Never
		}
		return n
	}
	t := v.Tenant(tenant)
	own, user, refresh, id := cfg.Lifetimes(t, &state.Client{
		AccessTokenLifetime: life(clientTokenLife), UserAccessTokenLifetime: life(userTokenLife),
		RefreshTokenLifetime: life(refreshLife), IdTokenLifetime: life(idTokenLife)})
	out := fixedDefaults()
	if input.Get(public) == "true" {
		out[method] = []string{string(oauth.AuthNone)}
	}
	for name, n := range map[string]int64{clientTokenLife: own, userTokenLife: user, refreshLife: refresh, idTokenLife: id} {
		if n >= state.Never {
			n = clients.NeverExpires
		}
		out[name] = []string{strconv.FormatInt(n, 10)}
	}
	return out
}

// describe copies the grant types, redirect URIs, scopes and other settings of c into the client registration
// reg. Settings that c omits revert to their defaults.
func describe(reg *clients.Registration, c keymanagers.Client) error {
	s := c.Settings
	reg.GrantTypes = c.GrantTypes
	reg.RedirectURIs = c.RedirectURIs
	reg.Scope = strings.Join(c.Scopes, " ")
	reg.ClientName = cmp.Or(c.Title, reg.ClientName)

	for name, at := range map[string]**clients.Seconds{
		clientTokenLife: &reg.AccessTokenLifetime, userTokenLife: &reg.UserTokenLifetime,
		refreshLife: &reg.RefreshLifetime, idTokenLife: &reg.IDTokenLifetime,
	} {
		*at = nil
		if n, err := strconv.ParseInt(s.Get(name), 10, 64); err == nil {
			*at = new(clients.Seconds(n))
		}
	}

	reg.RequirePKCE = s.Get(requirePKCE) == "true"
	reg.PlainPKCE = s.Get(plainPKCE) == "true"
	if s.Get(method) != "" || slices.Contains(offeredMethods(), reg.AuthMethod) {
		reg.AuthMethod = s.Get(method)
	}
	if s.Get(public) == "true" {
		if reg.AuthMethod != "" && reg.AuthMethod != string(oauth.AuthNone) {
			return validation.Errorf("additional_properties."+public, "a public client does not authenticate; leave %s out", method)
		}
		reg.AuthMethod = string(oauth.AuthNone)
	}

	reg.JWKSURI = s.Get(jwksURI)
	reg.JWKS = nil
	reg.AccessTokenFormat = s.Get(format)
	reg.TokenReuse = s.Get(reuse) == "true"
	if text := s.Get(jwks); text != "" {
		if !json.Valid([]byte(text)) {
			return validation.Errorf("additional_properties."+jwks, "a JWK set is expected (RFC 7517 §5)")
		}
		reg.JWKS = json.RawMessage(text)
	}

	reg.PostLogoutRedirectURIs = s[afterLogout]
	reg.Resources = s[requestedAud]
	reg.DropInapplicable()
	return nil
}

// renameErrorField changes the field in a registration error to the name that the developer used.
func renameErrorField(err error) error {
	if fieldErr, ok := errors.AsType[*validation.FieldError](err); ok {
		return &validation.FieldError{Field: fieldOf(fieldErr.Field), Detail: fieldErr.Detail, Rule: fieldErr.Rule}
	}
	return err
}

// fieldOf translates the name of a client registration field to the name that developers use when they
// request credentials for an application. For example, "scope" becomes "scopes".
func fieldOf(member string) string {
	name, _, _ := strings.Cut(member, "[")
	switch name {
	case "grant_types", "redirect_uris":
		return member
	case "scope":
		return "scopes"
	}
	for _, f := range applicationFields() {
		if f.Also == name {
			name = f.Name
		}
	}
	return "additional_properties." + name
}

// Current returns a client as its key shows it. Of the settings with their default, it has those that the key has named.
func Current(c *state.Client, named keymanagers.Settings) keymanagers.Client {
	out := toClient(clients.FromClient(c))
	defaults := fixedDefaults()
	if named[public] != nil && c.GetAuthMethod() == string(oauth.AuthNone) {
		out.Settings[public], defaults[method] = []string{"true"}, out.Settings[method]
	}
	for name, value := range defaults {
		switch {
		case named[name] != nil && out.Settings[name] == nil:
			out.Settings[name] = value
		case named[name] == nil && slices.Equal(out.Settings[name], value):
			delete(out.Settings, name)
		}
	}
	if !slices.Contains(offeredMethods(), c.GetAuthMethod()) {
		delete(out.Settings, method)
	}
	return out
}

func fixedDefaults() keymanagers.Settings {
	return keymanagers.Settings{
		requirePKCE: {"false"}, plainPKCE: {"false"}, public: {"false"}, method: {string(oauth.AuthSecretBasic)}, format: {"jwt"},
		reuse: {"false"},
	}
}

// settingsOf converts a client registration to connector settings.
func settingsOf(reg *clients.Registration) keymanagers.Settings {
	out := keymanagers.Settings{}
	put := func(name string, values ...string) {
		if len(values) > 0 && values[0] != "" {
			out[name] = values
		}
	}

	for name, life := range map[string]*clients.Seconds{
		clientTokenLife: reg.AccessTokenLifetime, userTokenLife: reg.UserTokenLifetime,
		refreshLife: reg.RefreshLifetime, idTokenLife: reg.IDTokenLifetime,
	} {
		if life != nil {
			put(name, strconv.FormatInt(int64(*life), 10))
		}
	}

	if reg.RequirePKCE {
		put(requirePKCE, "true")
	}
	if reg.PlainPKCE {
		put(plainPKCE, "true")
	}
	if reg.TokenReuse {
		put(reuse, "true")
	}

	put(method, reg.AuthMethod)
	put(jwksURI, reg.JWKSURI)
	put(jwks, string(reg.JWKS))
	put(format, reg.AccessTokenFormat)
	put(afterLogout, reg.PostLogoutRedirectURIs...)
	put(requestedAud, reg.Resources...)
	return out
}
