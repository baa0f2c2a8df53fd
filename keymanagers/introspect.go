package keymanagers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/anybase64"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// ErrNoIntrospection means that Keyraft does not support token introspection for this type of key manager.
var ErrNoIntrospection = errors.New("the connector can't introspect tokens; choose another type, or let its JWTs be validated here")

// accessTokenTypes lists, in lower case, what servers write in the token_type of an access token.
var accessTokenTypes = []string{
	"bearer", "dpop", "pop", // RFC 6750, RFC 9449, RFC 9200
	"access_token", "accesstoken", "access", "urn:ietf:params:oauth:token-type:access_token", "at+jwt", "jwt",
	"urn:pingidentity.com:oauth2:validated_token",
}

// IsRefusal reports whether an error of IntrospectToken means that the server calls the token active, but that its response cannot be
// read or is not about an access token. That is no outage, and core.ReasonOfCheck gives the reason.
func IsRefusal(err error) bool {
	return errors.Is(err, verify.ErrMalformed) || errors.Is(err, verify.ErrType)
}

// IntrospectToken asks the key manager m about a token and applies m's claim rules to the response. active is
// true only for an active access token. claims.JTI is the token's wire.TokenTarget. The claims have the
// revocation targets of the response and, for a JWT, also those of the token itself. See IsRefusal for its errors.
func (r *Registry) IntrospectToken(
	ctx context.Context, v *state.View, m *state.KeyManager, token string,
) (claims *verify.Claims, active bool, err error) {
	claims, _, err = r.introspect(ctx, v, m, token)
	return claims, claims != nil, err
}

// introspect returns the results of readResponse, or no claims if the token is not active.
func (r *Registry) introspect(ctx context.Context, v *state.View, m *state.KeyManager, token string) (*verify.Claims, string, error) {
	connector, err := r.ConnectorFor(v, m)
	if err != nil {
		return nil, "", err
	}
	server, ok := connector.(Introspector)
	if !ok {
		return nil, "", ErrNoIntrospection
	}
	if IsBrokenJWT(token) { // the server might take it, while its own claims and its revocation would not count
		return nil, "", nil
	}
	info, err := askOnce(withPurpose(ctx, forIntrospection), server, m, token)
	if err != nil || !info.Active {
		return nil, "", err
	}
	form := gatewayform.Manager(m, nil, r.VendorReading)
	return readResponse(form.BuildRules().Claims, info.Claims, token)
}

// answersKey is the context key of the introspection responses that one check has got. A check reads each under many settings, and
// some servers allow only a few calls a minute.
type answersKey struct{}

// WithAnswers returns a context, for one goroutine, in which each token is introspected only once for each connection.
func WithAnswers(ctx context.Context) context.Context {
	return context.WithValue(ctx, answersKey{}, map[string]Introspection{})
}

// askOnce introspects a token, unless ctx has the answer.
func askOnce(ctx context.Context, server Introspector, m *state.KeyManager, token string) (Introspection, error) {
	answers, ok := ctx.Value(answersKey{}).(map[string]Introspection)
	if !ok {
		return server.IntrospectToken(ctx, token)
	}

	question, _ := json.Marshal([]any{token, m.GetEndpoints().GetIntrospect(), ConnectionOf(m)})
	key := string(question)
	if _, ok := answers[key]; !ok {
		found, err := server.IntrospectToken(ctx, token)
		if err != nil {
			return Introspection{}, err
		}
		answers[key] = found
	}
	return Introspection{Active: answers[key].Active, Claims: maps.Clone(answers[key].Claims)}, nil
}

// readResponse reads the members of the response by which a server calls a token active. id names the token however it is spelled,
// or is "" if the response has nothing to tell it by. Errors satisfy IsRefusal.
func readResponse(reading *verify.ClaimMapping, response map[string]any, token string) (_ *verify.Claims, id string, _ error) {
	maps.DeleteFunc(response, isUnknown)
	if numberOf(response["exp"]) > verify.MaxDate { // WSO2 writes "never" that way, and max_token_lifetime will refuse it
		response["exp"] = int64(verify.MaxDate)
	}
	keepRestrictions(response, token)

	text, err := json.Marshal(response)
	if err != nil {
		return nil, "", fmt.Errorf("%w: its server's introspection response is not JSON", verify.ErrMalformed)
	}
	claims, err := verify.ParseClaims(string(text))
	if err != nil {
		return nil, "", fmt.Errorf("%w, in its server's introspection response", err)
	}

	tokenType, _ := response["token_type"].(string)
	if tokenType != "" && !slices.Contains(accessTokenTypes, strings.ToLower(tokenType)) {
		return nil, "", fmt.Errorf("%w: its server's introspection response has the token_type of another kind of token", verify.ErrType)
	}
	showsAccess := tokenType != "" || len(claims.Audience) > 0 || claims.StatedKind() == verify.AccessToken
	var own *verify.Claims
	if jwt, err := verify.ParseAnyAlgorithm(token); err == nil {
		own = &jwt.Claims
		showsAccess = showsAccess || own.Kind() == verify.AccessToken
	}

	id = claims.JTI
	if err := reading.ReadIntrospection(claims, own); err != nil {
		return nil, "", err
	}
	if id == "" && own == nil {
		id = deriveTokenID(claims.ClientID, response)
	}
	// Spring calls its refresh tokens active, and says no more of them than their client and their times.
	if !showsAccess && len(reading.AccessTokenMarks) == 0 && strings.TrimSpace(claims.Scope+claims.Subject) == "" {
		return nil, "", fmt.Errorf("%w: its server's introspection response has no token_type, scope, sub or aud", verify.ErrType)
	}

	claims.JTI = wire.TokenTarget(token)
	claims.AddName(verify.KindToken, id)
	claims.AddName(verify.KindToken, wire.OpaqueTarget(token))
	for _, padding := range [...]string{"", "=", "=="} { // many decoders of base64 take each
		claims.AddName(verify.KindToken, wire.OpaqueTarget(strings.TrimRight(token, "=")+padding))
	}
	return claims, id, nil
}

const derivedPrefix = "response-"

// IsSharedID reports whether an ID from FindTokenID also names the other tokens that the client got for the same user in the same second.
func IsSharedID(id string) bool { return strings.HasPrefix(id, derivedPrefix) }

// deriveTokenID returns an ID for an opaque token whose introspection response has no jti, or "" if that has no date either. A server
// may take a token in several spellings, so the ID is made of what the holder cannot change. It leaves out the scopes, and exp if
// there is an iat, since some servers work these out anew for each response.
func deriveTokenID(client string, response map[string]any) string {
	first := func(name, other string) any {
		if response[name] != nil {
			return response[name]
		}
		return response[other]
	}
	date := first("iat", "exp")
	if date == nil {
		return ""
	}
	text, _ := json.Marshal([]any{client, first("sub", "username"), date}) // they have come from JSON
	return derivedPrefix + outside.Hashed(string(text))
}

// numberOf returns the value of a JSON number, or NaN.
func numberOf(value any) float64 {
	text, _ := json.Marshal(value)
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return math.NaN()
	}
	return n
}

// FindTokenID returns the ID that an opaque token of m has in every spelling, and its client. Both are "" unless m calls the token
// active within a second. id is also "" if m says too little about it.
func (r *Registry) FindTokenID(ctx context.Context, v *state.View, m *state.KeyManager, token string) (id, client string) {
	ctx, cancel := context.WithTimeout(withPurpose(ctx, forDiagnosis), time.Second)
	defer cancel()
	claims, id, _ := r.introspect(ctx, v, m, token)
	if claims == nil {
		return "", ""
	}
	return id, claims.ClientID
}

// IsBrokenJWT reports whether we cannot read token as a JWT, although a lenient decoder would find the header and the claims of one.
func IsBrokenJWT(token string) bool {
	parts := strings.FieldsFunc(token, func(c rune) bool { return c == '.' })
	if _, err := verify.ParseAnyAlgorithm(token); err == nil || len(parts) < 2 {
		return false
	}

	decode := func(part string) (object map[string]json.RawMessage) {
		if plain, err := anybase64.Decode(notBase64.ReplaceAllString(part, "")); err == nil {
			_ = json.Unmarshal(plain, &object) // what is no object stays nil
		}
		return object
	}
	return decode(parts[0])["alg"] != nil && decode(parts[1]) != nil
}

var notBase64 = lazyregexp.New(`[^\w+/-]`)

// isUnknown reports whether a member of an introspection response says nothing. Some servers write every member that they know, and
// leave the unknown values null, empty or 0.
func isUnknown(name string, value any) bool {
	encode := func() string { text, _ := json.Marshal(value); return string(text) }
	isZero := func() bool { return math.Abs(numberOf(value)) < 1 } // dates count in whole seconds
	switch name {
	case "iss", "sub", "jti", "client_id", "scope":
		return value == nil || value == ""
	case "aud":
		return value == nil || value == "" || encode() == "[]"
	case "nbf", "iat":
		return value == nil || value == "" || isZero()
	case "exp": // an empty text is malformed here and in cnf, since the token would lose a limit
		return value == nil || isZero()
	case "cnf":
		return value == nil
	}
	return false
}

// keepRestrictions adds to an introspection response what limits the token, but the server has not repeated.
func keepRestrictions(response map[string]any, token string) {
	var own map[string]json.RawMessage
	if jwt, err := verify.ParseAnyAlgorithm(token); err == nil && json.Unmarshal([]byte(jwt.Claims.Raw), &own) == nil {
		for _, name := range [...]string{"iss", "aud", "cnf", "exp", "nbf", "iat"} {
			if own[name] != nil && (response[name] == nil || name == "iss") { // its own issuer may have revocations
				response[name] = own[name]
			}
		}
		// Of two dates, the stricter one counts. A later exp would outlast the token's revocation, and a later iat would escape one.
		for name, stricter := range map[string]int{"exp": -1, "iat": -1, "nbf": +1} {
			told, _ := json.Marshal(response[name])
			if date := verify.DateOf(own[name]); date != 0 && cmp.Compare(date, verify.DateOf(told)) == stricter {
				response[name] = own[name]
			}
		}
		if oauth.StatusOfEmail(own, "email") == oauth.EmailUnverified && response["email_verified"] == nil {
			response["email_verified"] = false
		}
	}

	if kind, _ := response["token_type"].(string); strings.EqualFold(kind, "dpop") && response["cnf"] == nil {
		response["cnf"] = map[string]any{"jkt": "unknown"} // no proof fits it
	}
}
