package verify

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Kind is the purpose of a JWT, such as access token or ID token. One kind must not be accepted as another
// (RFC 8725 §3.11, §3.12).
type Kind string

// The kinds of JWT. Unknown means that the JWT does not indicate its kind.
const (
	Unknown               Kind = ""
	AccessToken           Kind = "access token"
	IDToken               Kind = "ID token"
	RefreshToken          Kind = "refresh token"
	SecurityEvent         Kind = "security event token" // a logout token, too
	ClientAssertion       Kind = "client assertion"
	AuthorizationGrant    Kind = "authorization grant"
	IDJAG                 Kind = "ID-JAG"
	LoginAssertion        Kind = "login assertion"
	RequestObject         Kind = "request object"
	AuthorizationResponse Kind = "authorization response"
	IntrospectionResponse Kind = "introspection response"
	SoftwareStatement     Kind = "software statement"
	RegistrationToken     Kind = "registration token"
	OtherKind             Kind = "token for another use"
)

// kindsByType maps the typ header, in lower case and without "application/", to a kind.
var kindsByType = map[string]Kind{
	"at+jwt": AccessToken, "logout+jwt": SecurityEvent, "secevent+jwt": SecurityEvent, "client-authentication+jwt": ClientAssertion,
	"authorization-grant+jwt": AuthorizationGrant, "oauth-authz-req+jwt": RequestObject, "token-introspection+jwt": IntrospectionResponse,
	"software-statement+jwt": SoftwareStatement, oauth.TypIDJAG: IDJAG, "login-assertion+jwt": LoginAssertion,
}

// BackendUse is the token_use of the JWT that a gateway signs for a backend. Its typ header is JWT, because the
// libraries of many backends refuse any other.
const BackendUse = "backend"

// kindsByWord maps vendors' names for token types, in lower case and without "_token", to a Kind. They appear
// in the claims typ (Keycloak), token_use (Cognito, Hydra), tokenName (ForgeRock) and token_type.
var kindsByWord = map[string]Kind{
	"bearer": AccessToken, "dpop": AccessToken, "access": AccessToken, "at+jwt": AccessToken,
	"id": IDToken, "serialized-id": IDToken,
	"refresh": RefreshToken, "offline": RefreshToken,
	"logout":                  SecurityEvent,
	"registrationaccesstoken": RegistrationToken, "initialaccesstoken": RegistrationToken,
	// Keycloak's action tokens, which it sends in email links.
	"reset-credentials": OtherKind, "verify-email": OtherKind, "update-email": OtherKind, "execute-actions": OtherKind,
	"idp-verify-account-via-email": OtherKind, "orgivt": OtherKind,
	BackendUse: OtherKind,
}

// claimSet is a bit set that records which claims a JWT contains. It covers only the claims that help to tell
// the kinds of JWT apart, such as access tokens and ID tokens.
type claimSet uint32

const (
	hasScope         claimSet = 1 << iota // scope, scp
	hasClient                             // client_id, cid, appid
	hasParty                              // azp, which ID tokens may have, too
	hasNonce                              // OpenID Connect Core §2
	hasHash                               // at_hash, c_hash, s_hash: only in ID tokens
	hasLogin                              // user and login claims typical of ID tokens
	hasEvents                             // RFC 8417 §2.2
	hasIntrospection                      // token_introspection (RFC 9701 §5)
	hasRequest                            // response_type, code_challenge (RFC 9101 §4)
	hasCode                               // code (JARM §2.3)
	hasSoftware                           // software_id (RFC 7591 §2.3)
	hasMetadata                           // redirect_uris, client_name: of a client
	hasActive                             // active, as in an introspection response (RFC 7662 §2.2)
	hasSubject                            // sub
	ownSubject                            // sub equals iss
	forClient                             // aud contains azp or client_id
	hasAccessMark                         // vendor claims of access tokens: aut (WSO2), azpacr, appidacr (Microsoft)
)

var markerClaims = map[string]claimSet{
	"scope": hasScope, "scp": hasScope, "client_id": hasClient, "cid": hasClient, "appid": hasClient, "azp": hasParty,
	"nonce": hasNonce, "at_hash": hasHash, "c_hash": hasHash, "s_hash": hasHash,
	"auth_time": hasLogin, "sid": hasLogin, "email_verified": hasLogin, "preferred_username": hasLogin,
	"nickname": hasLogin, "updated_at": hasLogin,
	"uti":           hasLogin, // Microsoft: its access tokens name their client
	"response_type": hasRequest, "code_challenge": hasRequest, "code": hasCode,
	"software_id": hasSoftware, "redirect_uris": hasMetadata, "client_name": hasMetadata, "grant_types": hasMetadata,
	"active": hasActive, "sub": hasSubject,
	"amr": hasLogin, "email": hasLogin, "name": hasLogin, "given_name": hasLogin, "family_name": hasLogin,
	"aut": hasAccessMark, "azpacr": hasAccessMark, "appidacr": hasAccessMark,
}

// marks records the claims in a payload that indicate the JWT's kind, such as access token or ID token.
type marks struct {
	stated Kind // by a vendor's claim
	claims claimSet
}

// StatedKind returns the kind of token, such as access or ID token, that a JWT declares in its typ header or
// its claims. It returns Unknown if the JWT declares none.
func (c *Claims) StatedKind() Kind {
	if kind := kindOfType(c.Type); kind != Unknown {
		return kind
	}
	return marksOf(c).kind()
}

// Kind returns what kind of JWT this is, such as an access token or an ID token (OpenID Connect Core §2). If
// the JWT does not declare its kind, Kind guesses from the claims: a scope, for example, suggests an access
// token. It returns Unknown if it cannot tell.
func (c *Claims) Kind() Kind {
	if kind := kindOfType(c.Type); kind != Unknown {
		return kind
	}
	m := marksOf(c)
	switch stated := m.kind(); {
	case stated != Unknown:
		return stated
	case m.claims&ownSubject != 0:
		return ClientAssertion
	case m.claims&forClient != 0 && m.claims&(hasLogin|hasNonce) != 0 && m.claims&(hasScope|hasAccessMark|hasActive) == 0:
		return IDToken
	case m.claims&(hasScope|hasClient) != 0:
		return AccessToken
	case m.claims&hasLogin != 0 && m.claims&(hasParty|hasActive) == 0:
		return IDToken
	}
	return Unknown
}

// IsIDJAG reports whether the typ header marks the JWT as an Identity Assertion JWT Authorization Grant.
func (c *Claims) IsIDJAG() bool { return kindOfType(c.Type) == IDJAG }

// IsLoginAssertion reports whether the typ header marks the JWT as an identity provider's assertion of a login.
func (c *Claims) IsLoginAssertion() bool { return kindOfType(c.Type) == LoginAssertion }

// GrantsAccess reports whether the claims look like those of an access token. They do if they have a scope,
// or a client ID that is not in the audience (an ID token's audience includes its client).
func (c *Claims) GrantsAccess() bool {
	return c.Scope != "" || c.ClientID != "" && !slices.Contains(c.Audience, c.ClientID)
}

// kindOfType returns the kind for a typ header. The generic values "", JWT and JOSE (RFC 7515 §4.1.9, allowed
// by SPIFFE) yield Unknown.
func kindOfType(typ string) Kind {
	typ = strings.TrimPrefix(strings.ToLower(typ), "application/")
	if typ == "" || typ == "jwt" || typ == "jose" {
		return Unknown
	}
	if kind, ok := kindsByType[typ]; ok {
		return kind
	}
	return OtherKind
}

// kind infers a JWT's kind, such as ID token or request object, from which claims its payload contains. It
// returns Unknown if the claims do not clearly indicate one kind.
func (m marks) kind() Kind {
	has := func(c claimSet) bool { return m.claims&c != 0 }
	switch {
	case m.stated != Unknown:
		return m.stated
	case has(hasEvents):
		return SecurityEvent
	case has(hasIntrospection):
		return IntrospectionResponse
	case has(hasRequest):
		return RequestObject
	case has(hasCode) && !has(hasSubject):
		return AuthorizationResponse
	case has(hasSoftware) && (has(hasMetadata) || !has(hasSubject|hasClient)):
		return SoftwareStatement
	case has(hasHash), has(hasNonce) && !has(hasScope|hasClient|ownSubject|hasActive):
		return IDToken
	}
	return Unknown
}

// marksOf scans a validated JWT payload for claims, such as token_use or events, that show what kind of token
// it is (access token, ID token and so on).
func marksOf(c *Claims) (m marks) {
	var names [32]string
	s := scanner{text: c.Raw, names: names[:0]}
	if c.Subject != "" && c.Subject == c.Issuer {
		m.claims |= ownSubject
	}

	s.readObject(func(name string) bool {
		next := s.peek()
		mark := markerClaims[name]
		if next == 'n' { // a null claim must not make another kind of token pass as an access token
			mark &^= hasScope | hasClient | hasAccessMark | hasActive | hasSubject | hasParty
		}
		m.claims |= mark

		switch name {
		case "typ", "token_use", "tokenName", "token_type":
			if next == '"' { // other types are unrelated custom claims
				word, ok := s.readString()
				m.recordKind(name, word)
				return ok
			}
		case "azp", "client_id":
			if next == '"' {
				client, ok := s.readString()
				if slices.Contains(c.Audience, client) {
					m.claims |= forClient
				}
				return ok
			}
		case "events":
			if next == '{' {
				m.claims |= hasEvents
			}
		case "token_introspection":
			if next == '{' {
				m.claims |= hasIntrospection
			}
		}
		return s.skipValue()
	})
	return m
}

// recordKind records which kind of token a JWT says it is, given one claim's name and value (word), such as
// token_use=id. If claims disagree, any other kind wins over AccessToken. token_type=Bearer is ignored,
// because not only access tokens have it.
func (m *marks) recordKind(name, word string) {
	kind := kindsByWord[strings.TrimSuffix(strings.ToLower(word), "_token")]
	provesNothing := kind == AccessToken && (m.stated != Unknown || name == "token_type")
	if kind == Unknown || provesNothing {
		return
	}
	m.stated = kind
}
