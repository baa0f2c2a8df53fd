package oauth

import (
	"slices"
	"strings"
)

// NamesRecipient reports whether the audience of another server's token has more than its client and vendors' defaults.
func NamesRecipient(audiences []string, clientID string) bool {
	return slices.ContainsFunc(audiences, func(audience string) bool { return !namesClient(audience, clientID) && !isVendorDefault(audience) })
}

// namesClient reports whether audience names the token's own client. Microsoft Entra ID can write the client
// ID as the URI api://ID.
func namesClient(audience, clientID string) bool {
	return audience == clientID || clientID != "" && strings.TrimPrefix(audience, "api://") == clientID
}

// isVendorDefault reports whether audience is the default aud value of Keycloak, Okta, UAA or WSO2 API Manager.
func isVendorDefault(audience string) bool {
	switch audience {
	case "account", // Keycloak
		"openid",                         // Cloud Foundry UAA
		"api://default",                  // Okta
		"http://org.wso2.apimgt/gateway": // WSO2 API Manager
		return true
	}
	return false
}
