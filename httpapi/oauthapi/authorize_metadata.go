package oauthapi

import (
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/internal/oauth"
)

// PagesMetadata describes the browser endpoints for discovery: their paths relative to a tenant's issuer, and
// their languages.
type PagesMetadata struct {
	AuthorizePath, LogoutPath, CheckSessionPath string
	Locales                                     []string
}

// authorizeMetadata holds the discovery fields for authorization requests and logout: RFC 8414 §2, RFC 9126
// §5, RFC 9207 §3, OpenID Connect Discovery §3, RP-Initiated Logout §2.1, Front-Channel Logout §3,
// Back-Channel Logout §2.1, Session Management §3.3.
type authorizeMetadata struct {
	Authorize           string   `json:"authorization_endpoint"`
	PAR                 string   `json:"pushed_authorization_request_endpoint"`
	BackchannelLogout   bool     `json:"backchannel_logout_supported"`
	BackchannelSession  bool     `json:"backchannel_logout_session_supported"`
	FrontchannelLogout  bool     `json:"frontchannel_logout_supported"`
	FrontchannelSession bool     `json:"frontchannel_logout_session_supported"`
	RequirePAR          bool     `json:"require_pushed_authorization_requests"` // tenant-wide; a client can also require it
	RequireObjects      bool     `json:"require_signed_request_object"`         // likewise (RFC 9101 §10.5)
	EndSession          string   `json:"end_session_endpoint"`
	CheckSession        string   `json:"check_session_iframe,omitempty"`
	ResponseTypes       []string `json:"response_types_supported"`
	ResponseModes       []string `json:"response_modes_supported"`
	Challenges          []string `json:"code_challenge_methods_supported"`
	IssuerInResponse    bool     `json:"authorization_response_iss_parameter_supported"`
	ClientDocuments     bool     `json:"client_id_metadata_document_supported,omitempty"`
	Prompts             []string `json:"prompt_values_supported"`
	ACRValues           []string `json:"acr_values_supported"`
	ClaimTypes          []string `json:"claim_types_supported"`
	Locales             []string `json:"ui_locales_supported"`
	RequestObjects      bool     `json:"request_parameter_supported"`
	RequestObjectAlgs   []string `json:"request_object_signing_alg_values_supported"`
	ResponseAlgs        []string `json:"authorization_signing_alg_values_supported"`
	DetailsTypes        []string `json:"authorization_details_types_supported,omitempty"`
}

func newAuthorizeMetadata(issuer string, tenant *state.Tenant, p PagesMetadata) authorizeMetadata {
	m := authorizeMetadata{
		Authorize: oauth.EndpointURL(issuer, p.AuthorizePath), PAR: oauth.EndpointURL(issuer, PARPath),
		EndSession: oauth.EndpointURL(issuer, p.LogoutPath), ResponseTypes: authorize.ResponseTypes(tenant),
		RequestObjects: true, RequestObjectAlgs: clients.AssertionAlgs(), ResponseAlgs: tenant.AllowedAlgs(),
		RequirePAR: tenant.GetSettings().GetRequirePar(), RequireObjects: tenant.GetSettings().GetRequireRequestObject(),
		DetailsTypes:  tenant.GetSettings().GetDetailsTypes(),
		ResponseModes: authorize.ResponseModes(), Challenges: []string{"S256"}, IssuerInResponse: true,
		Prompts: authorize.PromptValues(), ACRValues: []string{authorize.ACRPassword, authorize.ACRFactors},
		ClaimTypes: []string{"normal"}, BackchannelLogout: true, BackchannelSession: true,
		FrontchannelLogout: true, FrontchannelSession: true, Locales: p.Locales,
	}
	m.ClientDocuments = len(tenant.GetSettings().GetDocumentHosts()) > 0
	if tenant.GetSettings().GetSessionManagement() {
		m.CheckSession = oauth.EndpointURL(issuer, p.CheckSessionPath)
	}
	return m
}
