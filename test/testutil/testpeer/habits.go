package testpeer

import (
	"net/http"
	"time"
)

// Habits is how a vendor's OpenID provider treats refresh tokens with its default settings.
type Habits struct {
	Name                     string
	AuthorizePath, TokenPath string
	ListsOffline             bool // offline_access is among its scopes_supported
	Gives                    Giving
	TokenIdle                time.Duration // after which an unused token ends; 0: never
	TokenMax                 time.Duration // after which a token ends, however often it is used; 0: never
	// SessionIdle, if set, ends the session and with it the tokens without offline_access. Responses then have refresh_expires_in, and
	// offline_access in a first login ends the session at once.
	SessionIdle, SessionMax time.Duration
	Rotates                 bool // a token works once
	Renews                  bool // a refresh brings a new token, and the old one goes on
	OnePerUser              bool // a new login ends the user's earlier token
	RevokesAll              bool // revoking one token ends all of the user's
	HasNoRevocation         bool
	HasNoGroups             bool
	GroupsInUserinfo        bool          // and not in the ID token
	Backdates               time.Duration // iat

	Invalid, Disabled, Deleted Refusal // its answers to a refresh
}

// Giving says which logins get a refresh token.
type Giving int

// The ways of giving.
const (
	Always       Giving = iota
	ForScope            // with offline_access
	ForConsent          // with offline_access and prompt=consent (OpenID Connect Core §11)
	AtFirstLogin        // with access_type=offline, at the user's first login or with prompt=consent
)

// Refusal is an error response of a token endpoint.
type Refusal struct {
	Status            int
	Code, Description string
}

func invalidGrant(description string) Refusal {
	return Refusal{http.StatusBadRequest, "invalid_grant", description}
}

const day = 24 * time.Hour

// The vendors. Keycloak and oidc-provider follow their source, and the suite signals runs the same stories against the real ones. The
// others follow their documentation, and the errors that their users have published.
var (
	Keycloak = Habits{
		Name: "Keycloak", AuthorizePath: "/protocol/openid-connect/auth", TokenPath: "/protocol/openid-connect/token", ListsOffline: true,
		TokenIdle: 30 * day, SessionIdle: 30 * time.Minute, SessionMax: 10 * time.Hour,
		Invalid: invalidGrant("Token is not active"), Disabled: invalidGrant("User disabled"), Deleted: invalidGrant("Session not active"),
	}
	OIDCProvider = Habits{
		Name: "oidc-provider", AuthorizePath: "/auth", TokenPath: "/token", ListsOffline: true, Gives: ForConsent, TokenIdle: 14 * day,
		HasNoRevocation: true,
		Invalid:         invalidGrant("grant request is invalid"),
	}
	Entra = Habits{
		Name: "Entra ID", AuthorizePath: "/oauth2/v2.0/authorize", TokenPath: "/oauth2/v2.0/token", ListsOffline: true, Gives: ForScope,
		TokenIdle: 90 * day, Renews: true, HasNoRevocation: true, Backdates: 5 * time.Minute,
		Invalid:  invalidGrant("AADSTS700082: The refresh token has expired due to inactivity."),
		Disabled: invalidGrant("AADSTS50057: The user account is disabled."),
		Deleted:  invalidGrant("AADSTS500341: The user account has been deleted from the directory."),
	}
	// Okta is the authorization server of an organization. A custom one ends a token after seven idle days.
	Okta = Habits{
		Name: "Okta", AuthorizePath: "/oauth2/v1/authorize", TokenPath: "/oauth2/v1/token", ListsOffline: true, Gives: ForScope,
		TokenMax: 90 * day, GroupsInUserinfo: true, Invalid: invalidGrant("The refresh token is invalid or expired."),
	}
	Google = Habits{
		Name: "Google", AuthorizePath: "/o/oauth2/v2/auth", TokenPath: "/token", Gives: AtFirstLogin, TokenIdle: 180 * day,
		RevokesAll: true, HasNoGroups: true,
		Invalid: invalidGrant("Token has been expired or revoked."), Deleted: invalidGrant("Account has been deleted"),
	}
	WSO2 = Habits{
		Name: "WSO2 Identity Server", AuthorizePath: "/oauth2/authorize", TokenPath: "/oauth2/token", TokenMax: day,
		Invalid: invalidGrant("Refresh token is expired."),
	}
	Dex = Habits{
		Name: "Dex", AuthorizePath: "/auth", TokenPath: "/token", ListsOffline: true, Gives: ForScope, Rotates: true, OnePerUser: true,
		HasNoRevocation: true,
		Invalid:         Refusal{http.StatusBadRequest, "invalid_request", "Refresh token is invalid or has already been claimed by another client."},
		// Its connector fails for a user whom it no longer finds.
		Disabled: Refusal{http.StatusInternalServerError, "invalid_request", ""},
		Deleted:  Refusal{http.StatusInternalServerError, "invalid_request", ""},
	}
)
