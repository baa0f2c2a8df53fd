package match

import (
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// AnyAudience in a gateway's list of audiences accepts a token with any audience.
const AnyAudience = "*"

const onlyAtPrefix = "urn:only-api:"

// OnlyAt returns the audience that limits a token to one API. It allows nothing, so the token needs the API's own audience too.
func OnlyAt(api string) string { return onlyAtPrefix + url.PathEscape(api) }

// IsOnlyAt reports whether an audience is a result of OnlyAt.
func IsOnlyAt(audience string) bool { return strings.HasPrefix(audience, onlyAtPrefix) }

// isLimitedToOther reports whether the token has an audience of OnlyAt, and it is not that of the request's API.
func (c *AudienceCheck) isLimitedToOther() bool {
	for _, audience := range c.Audience {
		if IsOnlyAt(audience) && (c.API == nil || audience != OnlyAt(c.API.Name)) {
			return true
		}
	}
	return false
}

// AudienceCheck holds the values that decide whether a token is meant for an API or a gateway.
type AudienceCheck struct {
	Tenant  string   // the tenant of the request
	API     *API     // nil if the request names no API
	Gateway []string // the gateway's own audiences; may be empty

	Manager  *Manager // the key manager that issued the token
	ClientID string   // the token's client
	Audience []string // the token's aud claim
}

// AcceptsAudience reports whether a token is meant for the API or the gateway (RFC 9068 §4). The API's
// audiences decide if it has any, and otherwise the gateway's audiences. If neither has an audience, only a
// token that is meant for Keyraft or for no particular recipient is accepted. See also OnlyAt.
func (t *Table) AcceptsAudience(c AudienceCheck) bool {
	switch {
	case c.isLimitedToOther():
		return false
	case c.API != nil && c.API.MCP != nil:
		return oauth.ShareAudience(c.Audience, c.API.mcpRoutes().audiences)
	case c.API != nil && len(c.API.Audience) > 0:
		return oauth.ShareAudience(c.API.Audience, c.Audience)
	case len(c.Gateway) > 0:
		return slices.Contains(c.Gateway, AnyAudience) || oauth.ShareAudience(c.Gateway, c.Audience)
	case len(c.Audience) == 0, oauth.ShareAudience(c.Audience, c.Manager.Issuers):
		return true
	case c.Manager.Own:
		return t.namesTenant(c.Manager.Tenant, c.Audience)
	case c.Manager.OwnClientID != "" && slices.Contains(c.Audience, c.Manager.OwnClientID):
		return true
	}
	return !NamesRecipient(c.Audience, c.ClientID) || t.namesTenant(c.Tenant, c.Audience)
}

// NamesRecipient reports whether the audience of another server's token has more than its client and vendors' defaults.
func NamesRecipient(audiences []string, clientID string) bool {
	return oauth.NamesRecipient(audiences, clientID)
}

// namesTenant reports whether audience contains the tenant's issuer or the tenant's default audience.
func (t *Table) namesTenant(tenant string, audience []string) bool {
	own := t.Manager(tenant, Resident)
	if own == nil {
		return false
	}
	return oauth.ShareAudience(audience, own.Issuers) || own.DefaultAudience != "" && oauth.HasAudience(audience, own.DefaultAudience)
}
