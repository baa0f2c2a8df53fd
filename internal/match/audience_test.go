package match_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/match"
)

func TestWhomATokenIsMeantFor(t *testing.T) {
	t.Parallel()
	const issuer, other, orders, mcp = "https://sts.example", "https://other.example", "https://orders.example", "https://mcp.example/mcp"
	own, corp := resident("t", issuer), thirdPartyManager("t", "corp", "https://corp.example")
	own.DefaultAudience = "home"
	corp.OwnClientID = "keyraft"
	table := mustBuildTable(t, []match.Manager{own, corp}, []match.API{
		{Tenant: "t", Name: "plain"}, {Tenant: "t", Name: "orders", Audience: []string{"https://ORDERS.example:443/"}},
		{Tenant: "t", Name: "mcp", Audience: []string{mcp}, MCP: &match.MCPServer{}},
	})
	for _, tt := range []struct {
		name              string
		manager           *match.Manager
		api, gateway, aud string // the last two are lists with spaces
		want              bool
	}{
		{"an API takes its audience in any spelling", &own, "orders", "", orders, true},
		{"it takes no other", &own, "orders", "", other, false},
		{"it takes no token for the issuer", &own, "orders", "", issuer, false},
		{"it takes no token without an audience", &corp, "orders", "", "", false},
		{"it takes no token for our client at another server", &corp, "orders", "", "keyraft", false},
		{"the gateway's audience does not replace the API's", &corp, "orders", "* " + other, other, false},
		{"an MCP server takes its address with a slash too", &own, "mcp", "", mcp + "/", true},

		{"an API without an audience has the gateway's", &corp, "plain", other, other + "/", true},
		{"it then takes no other", &corp, "plain", other, orders, false},
		{"it then takes no token without one", &corp, "plain", other, "", false},
		{"a gateway's star takes any audience", &corp, "plain", "*", orders, true},
		{"it takes a token without one too", &corp, "plain", "*", "", true},

		{"if neither has one, our token for the issuer passes", &own, "plain", "", issuer, true},
		{"so does one for the tenant's default audience", &own, "plain", "", "home", true},
		{"our token for another API does not", &own, "plain", "", orders, false},
		{"nor does it if no API is named", &own, "", "", orders, false},
		{"a vendor's default means nothing in our tokens", &own, "plain", "", "account", false},

		{"another server's token passes without an audience", &corp, "plain", "", "", true},
		{"it passes with Keycloak's default", &corp, "plain", "", "account", true},
		{"it passes with Okta's default", &corp, "plain", "", "api://default", true},
		{"it passes if it names its own client", &corp, "plain", "", "web", true},
		{"it passes if it does so as Entra does", &corp, "plain", "", "api://web", true},
		{"it passes if it names our issuer among others", &corp, "plain", "", other + " " + issuer, true},
		{"it passes if it names our client there among others", &corp, "plain", "", "keyraft billing account", true},
		{"a client with a similar name is not ours", &corp, "plain", "", "keyraft-2", false},
		{"it does not pass for another client", &corp, "plain", "", "billing", false},
		{"nor for another of Entra's applications", &corp, "plain", "", "api://billing", false},
		{"a default does not outweigh another recipient", &corp, "plain", "", "account " + other, false},
	} {
		check := match.AudienceCheck{
			Tenant: "t", API: table.API("t", tt.api), Gateway: strings.Fields(tt.gateway),
			Manager: tt.manager, ClientID: "web", Audience: strings.Fields(tt.aud),
		}
		assert.Equal(t, tt.want, table.AcceptsAudience(check), tt.name)
	}
}
