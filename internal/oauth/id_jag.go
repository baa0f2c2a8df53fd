package oauth

// Names of the Identity Assertion JWT Authorization Grant (draft-ietf-oauth-identity-assertion-authz-grant).
const (
	// TypeIDJAG is the requested_token_type and issued_token_type of an ID-JAG.
	TypeIDJAG TokenType = "urn:ietf:params:oauth:token-type:id-jag"
	// TypIDJAG is the typ header of an ID-JAG.
	TypIDJAG = "oauth-id-jag+jwt"
	// ProfileIDJAG announces in authorization_grant_profiles_supported that a server accepts ID-JAGs.
	ProfileIDJAG = "urn:ietf:params:oauth:grant-profile:id-jag"
)
