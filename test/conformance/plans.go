package main

// clientKind says which clients a plan needs.
type clientKind int

const (
	staticClients  clientKind = iota // created by an administrator, with secrets
	dynamicClients                   // registered by the suite (RFC 7591)
	fapiClients                      // created by an administrator, with keys and certificates
	cibaClients                      // like fapiClients, for CIBA
)

// plan is one certification plan with its variant.
type plan struct {
	id      string // short name; also the suite's alias and the folder of the logs
	title   string
	name    string // the suite's name of the plan
	clients clientKind
	variant map[string]string
}

func allPlans() []plan {
	static := map[string]string{"server_metadata": "discovery", "client_registration": "static_client"}
	code := map[string]string{"response_type": "code"}
	logout := map[string]string{"response_type": "code", "client_registration": "dynamic_client"}
	oidc := func(id, title, name string, clients clientKind, variant map[string]string) plan {
		return plan{id, title, "oidcc-" + name + "-certification-test-plan", clients, variant}
	}

	return []plan{
		oidc("config", "Config", "config", staticClients, nil),
		oidc("third-party", "Third-party initiated login", "3rdparty-init-login", dynamicClients, code),
		oidc("logout", "RP-initiated logout", "rp-initiated-logout", dynamicClients, logout),
		oidc("logout-front", "Front-channel logout", "frontchannel-rp-initiated-logout", dynamicClients, logout),
		oidc("logout-back", "Back-channel logout", "backchannel-rp-initiated-logout", dynamicClients, logout),
		oidc("session", "Session management", "session-management", dynamicClients, logout),
		oidc("dynamic", "Dynamic", "dynamic", dynamicClients, code),
		oidc("basic", "Basic", "basic", staticClients, static),
		oidc("implicit", "Implicit", "implicit", staticClients, static),
		oidc("hybrid", "Hybrid", "hybrid", staticClients, static),
		oidc("post-basic", "Form post, basic", "formpost-basic", staticClients, static),
		oidc("post-implicit", "Form post, implicit", "formpost-implicit", staticClients, static),
		oidc("post-hybrid", "Form post, hybrid", "formpost-hybrid", staticClients, static),
		fapiPlan("fapi2-dpop", "FAPI 2.0 security profile, `private_key_jwt` and DPoP", "private_key_jwt", "dpop"),
		fapiPlan("fapi2-mtls", "FAPI 2.0 security profile, mTLS", "mtls", "mtls"),
		signingPlan("signing-dpop", "FAPI 2.0 message signing, `private_key_jwt` and DPoP", "private_key_jwt", "dpop"),
		signingPlan("signing-mtls", "FAPI 2.0 message signing, mTLS", "mtls", "mtls"),
		cibaPlan("ciba-key", "FAPI-CIBA, poll mode, `private_key_jwt`", "private_key_jwt"),
		cibaPlan("ciba-mtls", "FAPI-CIBA, poll mode, mTLS", "mtls"),
	}
}

func fapiPlan(id, title, auth, binding string) plan {
	return plan{id, title, "fapi2-security-profile-final-test-plan", fapiClients, map[string]string{
		"client_auth_type": auth, "sender_constrain": binding, "openid": "openid_connect", "fapi_profile": "plain_fapi",
		"authorization_request_type": "simple",
	}}
}

func signingPlan(id, title, auth, binding string) plan {
	p := fapiPlan(id, title, auth, binding)
	p.name = "fapi2-message-signing-final-test-plan"
	p.variant["fapi_request_method"] = "signed_non_repudiation"
	p.variant["fapi_response_mode"] = "jarm"
	return p
}

func cibaPlan(id, title, auth string) plan {
	return plan{id, title, "fapi-ciba-id1-test-plan", cibaClients, map[string]string{
		"client_auth_type": auth, "fapi_ciba_profile": "plain_fapi", "ciba_mode": "poll", "client_registration": "static_client",
	}}
}
