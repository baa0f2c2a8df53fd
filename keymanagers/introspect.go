package keymanagers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/anybase64"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
	"github.com/keyraft/keyraft/sdk/verify"
)

// ErrNoIntrospection means that Keyraft does not support token introspection for this type of key manager.
var ErrNoIntrospection = errors.New("the connector can't introspect tokens; choose another type, or let its JWTs be validated here")

// accessTokenTypes lists, in lower case, what servers write in the token_type of an access token.
var accessTokenTypes = []string{
	"bearer", "dpop", "pop", // RFC 6750, RFC 9449, RFC 9200
	"access_token", "accesstoken", "access", "urn:ietf:params:oauth:token-type:access_token", "at+jwt", "jwt",
	"urn:pingidentity.com:oauth2:validated_token",
}

// namesOfScope lists what JWTs call the claim that an introspection response calls scope (RFC 7662 §2.2). Any other claim, such as
// one with roles, says something else.
var namesOfScope = []string{"", "scope", "scp", "scopes"}

// IntrospectToken asks the key manager m about a token and applies m's claim rules to the response. active is
// true only for an active access token. claims.JTI is the token's wire.TokenTarget. The claims have the
// revocation targets of the response and, for a JWT, also those of the token itself.
func (r *Registry) IntrospectToken(
	ctx context.Context, v *state.View, m *state.KeyManager, token string,
) (claims *verify.Claims, active bool, err error) {
	connector, err := r.ConnectorFor(v, m)
	if err != nil {
		return nil, false, err
	}
	server, ok := connector.(Introspector)
	if !ok {
		return nil, false, ErrNoIntrospection
	}
	if IsBrokenJWT(token) { // the server might take it, while its own claims and its revocation would not count
		return nil, false, nil
	}
	info, err := server.IntrospectToken(ctx, token)
	if err != nil || !info.Active {
		return nil, false, err
	}
	maps.DeleteFunc(info.Claims, isUnknown)
	keepRestrictions(info.Claims, token)
	text, err := json.Marshal(info.Claims)
	if err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrBadResponse, err)
	}
	if claims, err = verify.ParseClaims(string(text)); err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrBadResponse, err)
	}
	kind := claims.StatedKind()
	if kind != verify.Unknown && kind != verify.AccessToken {
		return nil, false, nil // some servers call their ID and refresh tokens active, too
	}
	form := PublishedManager(m, nil, r.ClaimsOf)
	reading := form.BuildRules().Claims
	if _, exists := info.Claims[reading.Scope]; !exists && slices.Contains(namesOfScope, reading.Scope) {
		reading.Scope = ""
	}
	toldID, toldSubject := claims.JTI, claims.Subject
	if claims.Subject, err = reading.Apply(claims); err != nil {
		return nil, false, fmt.Errorf("%w: %w", ErrBadResponse, err)
	}
	claims.JTI = wire.TokenTarget(token)
	claims.AddName(verify.KindSubject, toldSubject)
	claims.AddName(verify.KindToken, toldID)
	claims.AddName(verify.KindToken, wire.OpaqueTarget(token))
	for _, padding := range [...]string{"", "=", "=="} { // many decoders of base64 take each
		claims.AddName(verify.KindToken, wire.OpaqueTarget(strings.TrimRight(token, "=")+padding))
	}
	// Spring calls its refresh tokens active, and says no more of them than their client and their times.
	tokenType, _ := info.Claims["token_type"].(string)
	if tokenType != "" && !slices.Contains(accessTokenTypes, strings.ToLower(tokenType)) {
		return nil, false, nil
	}
	showsAccess := kind == verify.AccessToken || strings.TrimSpace(tokenType+claims.Scope+claims.Subject) != "" || len(claims.Audience) > 0
	if jwt, err := verify.ParseAnyAlgorithm(token); err == nil {
		showsAccess = showsAccess || jwt.Claims.Kind() == verify.AccessToken
		if isWrongKind(&jwt.Claims, claims) {
			return nil, false, nil
		}
		_, _ = reading.Apply(&jwt.Claims) // the server has accepted the token, so only its names matter
		claims.AddNamesOf(&jwt.Claims)
		isGuessed := info.Claims["client_id"] == nil && slices.Contains(claims.Audience, claims.ClientID)
		if claims.ClientID == "" || isGuessed { // or else a sandbox key would count as production
			claims.ClientID = cmp.Or(jwt.Claims.ClientID, claims.ClientID)
		}
		if claims.ClientID == "" { // even if the JWT looks like an ID token, whose audience would be its client
			claims.AddName(verify.KindKeyManager, outside.NoClient)
		}
	}
	if !showsAccess {
		return nil, false, nil
	}
	return claims, true, nil
}

// FindTokenID returns the jti that m has for an opaque token, if any. isActive is false unless m says so within a second.
func (r *Registry) FindTokenID(ctx context.Context, v *state.View, m *state.KeyManager, token string) (id string, isActive bool) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var told struct{ JTI string }
	claims, isActive, _ := r.IntrospectToken(ctx, v, m, token)
	if isActive {
		_ = json.Unmarshal([]byte(claims.Raw), &told) // IntrospectToken has written it
	}
	return told.JTI, isActive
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

var notBase64 = regexp.MustCompile(`[^\w+/-]`)

// isUnknown reports whether a member of an introspection response says nothing. Some servers write every member that they know, and
// leave the unknown values null, empty or 0.
func isUnknown(name string, value any) bool {
	encode := func() string { text, _ := json.Marshal(value); return string(text) }
	isZero := func() bool { // dates count in whole seconds
		n, err := strconv.ParseFloat(encode(), 64)
		return err == nil && math.Abs(n) < 1
	}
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

// isWrongKind reports whether a JWT that passed introspection is not an access token but, say, an ID token.
// It returns false for unknown types, because some servers use their own typ for access tokens.
func isWrongKind(jwt, response *verify.Claims) bool {
	kind := jwt.Kind()
	if kind == verify.Unknown || kind == verify.AccessToken || kind == verify.OtherKind {
		return false
	}
	merged := verify.Claims{Scope: response.Scope, ClientID: response.ClientID, Audience: jwt.Audience}
	return jwt.StatedKind() == kind || !merged.GrantsAccess()
}
