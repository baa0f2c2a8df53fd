package oauth

import "strings"

// TemplateAdvice is the error text for an issuer that IsIssuerTemplate.
const TemplateAdvice = "it has a placeholder, so no token has this iss; at Microsoft Entra ID, use the URL with your tenant's ID " +
	"in place of common or organizations"

// IsIssuerTemplate reports whether issuer is the pattern that Microsoft's endpoints for all tenants publish.
func IsIssuerTemplate(issuer string) bool {
	return strings.Contains(strings.ToLower(issuer), "{tenantid}")
}
