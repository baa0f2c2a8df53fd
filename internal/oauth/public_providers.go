package oauth

// publicProviders lists OpenID providers at which anybody can have an account, and which sharedIssuers lacks, or describes by the
// claims of their jobs.
var publicProviders = []SharedIssuer{
	{"GitLab.com", []string{"https://gitlab.com"}, []OwnerClaim{
		{"groups_direct", "", "acme"}, {"groups", "", ""}, {"email", "", ""}, {"sub", "", ""},
	}},
	{"Slack", []string{"https://slack.com"}, []OwnerClaim{{"https://slack.com/team_id", "", "TEAM_ID"}, {"email", "", ""}, {"sub", "", ""}}},
	{"Salesforce", []string{"https://login.salesforce.com"}, []OwnerClaim{{"organization_id", "", "ORG_ID"}, {"sub", "", ""}}},
	{"LinkedIn", []string{"https://www.linkedin.com"}, []OwnerClaim{{"email", "", "*@acme.com"}, {"sub", "", ""}}},
	{"Yahoo", []string{"https://api.login.yahoo.com"}, []OwnerClaim{{"email", "", "*@acme.com"}, {"sub", "", ""}}},
	{"Facebook", []string{"https://www.facebook.com"}, []OwnerClaim{{"sub", "", "SUBJECT"}}},
}

// PublicProviderOf is SharedIssuerOf for an issuer at which people sign in.
func PublicProviderOf(issuer string) (*SharedIssuer, bool) {
	if provider, ok := findIssuer(publicProviders, issuer); ok {
		return provider, true
	}
	return SharedIssuerOf(issuer)
}
