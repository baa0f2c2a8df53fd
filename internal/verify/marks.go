package verify

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// Reading says how another server's tokens are read. A claim's name may be a path into nested claims, such as
// realm_access.roles.
//
// A mark is either the name of a claim, which must be present and not empty, or has the form claim=value. The value may
// begin or end with *, which stands for any text.
type Reading struct {
	// ClientClaims name the client. The first that is present counts.
	ClientClaims []string `json:"client_claims,omitempty"`
	// UserClaims hold the names by which a user can be revoked. sub and SubjectClaim always count.
	UserClaims []string `json:"user_claims,omitempty"`
	// SubjectClaim holds the subject that backends get. Without it, that is sub or else username.
	SubjectClaim string `json:"subject_claim,omitempty"`
	// ScopeClaims hold the scopes, each as a string or a list. All of them count.
	ScopeClaims []string `json:"scope_claims,omitempty"`
	// UserMarks show a user's token, unless it is a client's own.
	UserMarks []string `json:"user_marks,omitempty"`
	// ClientMarks show that a client has got the token for itself. So does a subject that is the client (RFC 9068 §2.2).
	ClientMarks []string `json:"client_marks,omitempty"`
	// AccessTokenMarks, if there are any, show an access token, and a token without one is refused.
	AccessTokenMarks []string `json:"access_token_marks,omitempty"`
	// DefaultAudience is the audience of the tokens that name no recipient; see oauth.NamesRecipient.
	DefaultAudience []string `json:"default_audience,omitempty"`
	// FixedTokenLifetime is how many seconds the tokens without iat live, so that their age follows from exp. 0 means unknown.
	FixedTokenLifetime int64 `json:"fixed_token_lifetime,omitempty"`
}

// standard follows RFC 9068, RFC 7662 and OpenID Connect. Some servers give a client's own token a subject and the claims of a login,
// so it also has the client marks of these.
var standard = Reading{
	ClientClaims: []string{"client_id", "azp"},
	UserClaims:   []string{"sub", "preferred_username", "username", "email"},
	ScopeClaims:  []string{"scope"},
	UserMarks:    []string{"auth_time", "amr", "sid"},
	ClientMarks: []string{
		"grant_type=client_credentials", "sub=(age!*", // OpenAM
		"gty=client-credentials", "gty=client_credentials", // Auth0
		"aut=APPLICATION",                                    // WSO2
		"idtyp=app",                                          // Entra ID
		"preferred_username=service-account-*", "clientHost", // Keycloak
	},
}

// Or returns r with each empty list of claims or marks taken from defaults. The result shares their lists.
func (r Reading) Or(defaults Reading) Reading {
	fill := func(list *[]string, otherwise []string) {
		if len(*list) == 0 {
			*list = otherwise
		}
	}
	fill(&r.ClientClaims, defaults.ClientClaims)
	fill(&r.UserClaims, defaults.UserClaims)
	fill(&r.ScopeClaims, defaults.ScopeClaims)
	fill(&r.UserMarks, defaults.UserMarks)
	fill(&r.ClientMarks, defaults.ClientMarks)
	fill(&r.AccessTokenMarks, defaults.AccessTokenMarks)
	return r
}

// StandardReading returns how the tokens of a server that follows RFC 9068 and RFC 7662 are read. Do not change its lists.
func StandardReading() Reading { return standard }

// members holds the claims of a token by their names.
type members = map[string]json.RawMessage

// membersOf splits a JSON object into its members. It returns nil for any other text.
func membersOf(payload string) members {
	var names [32]string
	s, text, all := scanner{text: payload, names: names[:0]}, []byte(payload), make(members, 24)
	ok := s.readObject(func(name string) bool {
		s.skipSpace()
		start := s.at
		ok := s.skipValue()
		all[name] = text[start:s.at:s.at]
		return ok
	})
	if !ok {
		return nil
	}
	return all
}

// hasMark reports whether the claims have one of the marks.
func hasMark(all members, marks []string) bool {
	return slices.ContainsFunc(marks, func(mark string) bool {
		name, pattern, hasValue := strings.Cut(mark, "=")
		raw := oauth.FindClaim(all, name)
		if !hasValue {
			return !slices.Contains([]string{"", "null", `""`, "[]"}, string(raw))
		}
		var list []json.RawMessage
		if len(raw) == 0 || raw[0] != '[' || json.Unmarshal(raw, &list) != nil {
			return fitsPattern(raw, pattern)
		}
		return slices.ContainsFunc(list, func(item json.RawMessage) bool { return fitsPattern(item, pattern) })
	})
}

// fitsPattern compares a claim with the value of a mark. It compares numbers and booleans as JSON text.
func fitsPattern(raw json.RawMessage, pattern string) bool {
	if len(raw) == 0 || raw[0] == 'n' {
		return false
	}
	text := string(raw)
	if raw[0] == '"' {
		text = textOf(raw)
	}
	pattern, isOpenAtStart := strings.CutPrefix(pattern, "*")
	pattern, isOpenAtEnd := strings.CutSuffix(pattern, "*")
	switch {
	case isOpenAtStart && isOpenAtEnd:
		return strings.Contains(text, pattern)
	case isOpenAtStart:
		return strings.HasSuffix(text, pattern)
	case isOpenAtEnd:
		return strings.HasPrefix(text, pattern)
	}
	return text == pattern
}
