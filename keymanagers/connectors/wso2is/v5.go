package wso2is

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
)

// Vendor5 returns the name, settings and constructor of the WSO2 Identity Server 5 and 6 connector.
func Vendor5() keymanagers.Vendor {
	return keymanagers.Vendor{
		Type:        "wso2is",
		DisplayName: "WSO2 Identity Server 5 and 6",
		Connection: []keymanagers.Field{
			{Name: "Username", Label: "User", Kind: "text", Required: true, Help: "An administrator of the tenant, as admin or admin@example.com"},
			{Name: "Password", Label: "Password", Kind: "text", Required: true, Secret: true},
			{
				Name: "km_admin_as_app_owner", Label: "This user owns the clients", Kind: "flag", Default: []string{"true"},
				Help: "Otherwise the server decides; it refuses owners that it doesn't know",
			},
			{
				Name: "enable_application_scopes", Label: "Send the scopes of each application", Kind: "flag",
				Default: []string{"false"}, Help: "Needs a server that knows application_scopes",
			},
		},
		Application: applicationFields("pkceMandatory", "pkceSupportPlain", "bypassClientCredentials"),
		Prototype:   (*connector5)(nil),
		New:         newConnector5,
	}
}

// connector5 manages clients and scopes of WSO2 Identity Server 5 or 6. It is safe for concurrent use.
type connector5 struct {
	connector
	scopes string // .../api/identity/oauth2/v1.0/scopes
}

// The optional interfaces that connector5 implements in addition to oidc.Standard.
var (
	_ keymanagers.SecretRotator  = (*connector5)(nil)
	_ keymanagers.ScopeRegistrar = (*connector5)(nil)
	_ keymanagers.Prober         = (*connector5)(nil)
)

// serverPattern finds the server in a registration URL. API Manager is also used with the server's general one.
var serverPattern = regexp.MustCompile(`^(.+?)/(?:keymanager-operations|api/identity|oauth2/dcr)/`)

// newConnector5 returns a WSO2 connector. It derives the server's base URL from cfg.Endpoints.Register.
func newConnector5(cfg keymanagers.Config) (keymanagers.Connector, error) {
	base := serverPattern.FindStringSubmatch(cfg.Endpoints.Register)
	if base == nil {
		return nil, validation.Errorf("endpoints.register", "it must be https://HOST:9443/keymanager-operations/dcr/register, with /t/TENANT after the host for another tenant than carbon.super")
	}
	adapt := func(m oidc.Metadata) {
		adaptRequest(m)
		if cfg.Settings.Get("km_admin_as_app_owner") != "false" {
			m["ext_application_owner"] = cfg.Settings.Get("Username")
		}
		if scope := m.GetString("scope"); scope != "" && cfg.Settings.Get("enable_application_scopes") == "true" {
			m["application_scopes"] = strings.Fields(scope)
		}
		delete(m, "scope")
	}
	return &connector5{
		connector: newConnector(cfg, Vendor5().Application, adapt),
		scopes:    cmp.Or(cfg.Endpoints.Scopes, base[1]+"/api/identity/oauth2/v1.0/scopes"),
	}, nil
}

// Create registers the client with an ID derived from its name.
func (c *connector5) Create(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	return c.create(ctx, want, c)
}

// RotateSecret has the server generate a new secret. The old secret becomes invalid immediately.
func (c *connector5) RotateSecret(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	return c.RegenerateSecret(ctx, client, "/regenerate-consumer-secret")
}
