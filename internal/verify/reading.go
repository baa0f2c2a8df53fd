package verify

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
)

// ClaimMapping reads an external issuer's tokens, and renames their claims. Empty lists of its Reading count as those of
// StandardReading.
type ClaimMapping struct {
	Reading
	Renamed []Rename // a renamed claim disappears under its old name
}

// ErrNoClientClaim means that an access token has none of the claims that name its client. It wraps ErrMalformed.
var ErrNoClientClaim = fmt.Errorf("%w: it has none of its key manager's client_claims", ErrMalformed)

// limiting lists the claims that limit a token's use or name it in a revocation, so a renaming only copies them.
var limiting = []string{"jti", "act", "may_act", "authorization_details", "email_verified"}

// Rename maps the name of an external issuer's claim (Remote) to the name that Keyraft uses (Local).
type Rename struct{ Remote, Local string }

// protected lists the security-relevant claims that claim mapping rules may not overwrite.
var protected = []string{"iss", "aud", "exp", "nbf", "iat", "jti", "cnf", "client_id", "azp", "scope", "act"}

// Check returns an error if a claim rename lacks the old or new name, or would overwrite a protected claim.
func (r *ClaimMapping) Check() error {
	for _, m := range r.Renamed {
		if m.Remote == "" || m.Local == "" || slices.Contains(protected, m.Local) {
			return fmt.Errorf("a claim mapping needs two names, and the second may be none of %s", strings.Join(protected, ", "))
		}
	}
	return nil
}

// ReadAccessToken is Apply for a JWT that is used as an access token. A token that names no recipient gets the default audience.
// Errors wrap ErrType for another kind of token, and otherwise ErrMalformed.
func (r *ClaimMapping) ReadAccessToken(c *Claims) (subject string, err error) {
	stated := c.StatedKind()
	if stated != Unknown && stated != AccessToken {
		return "", fmt.Errorf("%w: %s", ErrType, stated)
	}
	if subject, err = r.Apply(c); err != nil {
		return "", err
	}
	if c.ClientID == "" && c.Kind() == IDToken {
		return "", fmt.Errorf("%w: %s", ErrType, IDToken)
	}
	return subject, r.admit(c, stated == Unknown && c.fitsIDToken(c.Audience))
}

// ReadIntrospection is ReadAccessToken for the response by which a server calls a token active. jwt holds the token's own claims,
// or is nil if it is opaque. c gets the names and marks of both, and the mapped subject.
func (r *ClaimMapping) ReadIntrospection(c, jwt *Claims) error {
	stated := c.StatedKind()
	if jwt != nil && (stated == Unknown || stated == AccessToken) {
		if own := jwt.StatedKind(); own != OtherKind { // some servers have a typ of their own for access tokens
			stated = cmp.Or(own, stated)
		}
	}
	if stated != Unknown && stated != AccessToken {
		return fmt.Errorf("%w: %s", ErrType, stated)
	}
	told := c.Subject
	subject, err := r.forIntrospection(c).Apply(c)
	if err != nil {
		return err
	}
	c.Subject = subject
	c.AddName(KindSubject, told)
	if jwt == nil {
		return r.admit(c, false)
	}
	_, _ = r.Apply(jwt) // the server has accepted the token, so only its names and marks matter
	c.addReadingOf(jwt)
	return r.admit(c, stated == Unknown && c.fitsIDToken(jwt.Audience))
}

// forIntrospection returns the mapping with the members that RFC 7662 §2.2 defines. scope stands in for scp or scopes, but not for
// a claim that says something else, such as roles.
func (r *ClaimMapping) forIntrospection(response *Claims) *ClaimMapping {
	out := ClaimMapping{Reading: r.Or(standard), Renamed: r.Renamed}
	out.ClientClaims = append(slices.Clip(out.ClientClaims), "client_id")
	if first := out.ScopeClaims[0]; (first == "scp" || first == "scopes") && membersOf(response.Raw)[first] == nil {
		out.ScopeClaims = append([]string{"scope"}, out.ScopeClaims[1:]...)
	}
	return &out
}

// fitsIDToken reports whether a JWT with this audience has the form of an ID token (OpenID Connect Core §2): it is about a user,
// is addressed to its own client, and grants nothing. Cloud Foundry UAA writes the scope openid into its ID tokens.
func (c *Claims) fitsIDToken(audience []string) bool {
	grantsNothing := c.Scope == "" || c.Scope == "openid" && len(audience) == 1
	return grantsNothing && !c.ForClient && slices.Contains(audience, c.ClientID)
}

// admit refuses claims that Apply has read unless they are those of an access token with a client.
func (r *ClaimMapping) admit(c *Claims, fitsIDToken bool) error {
	switch needsMark := len(r.AccessTokenMarks) > 0; {
	case needsMark && !c.hasAccessMark:
		return fmt.Errorf("%w: it has none of its key manager's access_token_marks", ErrType)
	case !needsMark && fitsIDToken:
		return fmt.Errorf("%w: like an ID token, it is addressed to its own client and has no scope of an API", ErrType)
	case c.ClientID == "":
		return ErrNoClientClaim
	}
	if len(r.DefaultAudience) > 0 && !oauth.NamesRecipient(c.Audience, c.ClientID) {
		c.Audience = slices.Concat(c.Audience, r.DefaultAudience) // an API may have a vendor's default as its audience
	}
	return nil
}

// Apply reads the claims of a verified token of any kind, and returns the mapped subject. Claims.Subject keeps the issuer's
// value. Every name that the token has for its client and its user becomes a target of revocations (see ForEachTarget), even if
// Apply fails. Errors wrap ErrMalformed.
func (r *ClaimMapping) Apply(c *Claims) (subject string, err error) {
	all := membersOf(c.Raw)
	if all == nil {
		return "", fmt.Errorf("%w: payload: not an object", ErrMalformed)
	}

	reading := r.Or(standard)
	if c.JTI != "" { // a notice may have passed it off as an opaque token
		c.AddName(KindToken, outside.Hashed(c.JTI))
	}
	c.JTI = c.TokenID()
	c.LoginAt = DateOf(all["auth_time"])
	if c.IssuedAt == 0 && c.Expires != 0 && r.FixedTokenLifetime != 0 {
		c.IssuedAt = max(1, c.Expires-r.FixedTokenLifetime)
	}

	subject = cmp.Or(c.Subject, textOf(all["username"])) // RFC 7662 §2.2
	if r.SubjectClaim != "" {
		subject = cmp.Or(nameIn(all, r.SubjectClaim), subject)
	}
	if c.ClientID, err = reading.readClientID(all); err == nil {
		c.Scope, err = reading.readScope(c, all)
	}

	reading.addNames(c, all)
	c.hasAccessMark = hasMark(all, r.AccessTokenMarks)
	c.hasUserMark = hasMark(all, reading.UserMarks)
	c.ForClient = c.NamesClient(c.Subject) || c.NamesClient(subject) || hasMark(all, reading.ClientMarks)
	c.ForUser = subject != "" && c.hasUserMark && !c.ForClient
	if err != nil {
		return "", err
	}
	return r.renameClaims(c, all, subject)
}

// NamesClient reports whether name is one of the names that the token has for its client.
func (c *Claims) NamesClient(name string) bool { return name != "" && c.hasTarget(KindClient, name) }

// nameIn returns the text of a claim, or "" if it is an address that its issuer calls unverified.
func nameIn(all members, claim string) string {
	name := textOf(oauth.FindClaim(all, claim))
	if name == "" || oauth.StatusOfEmail(all, claim) == oauth.EmailUnverified {
		return ""
	}
	return name
}

// textOf returns a JSON string, a whole number or the only string of a list as text, and otherwise "".
func textOf(raw json.RawMessage) string {
	var list []string
	switch {
	case len(raw) == 0:
	case len(bytes.Trim(raw, "0123456789")) == 0:
		return string(raw)
	case raw[0] == '"' && bytes.IndexByte(raw, '\\') < 0:
		return string(raw[1 : len(raw)-1])
	case raw[0] == '"':
		var text string
		_ = json.Unmarshal(raw, &text) // it has been parsed before
		return text
	case json.Unmarshal(raw, &list) == nil && len(list) == 1:
		return list[0]
	}
	return ""
}

// DateOf returns a NumericDate in Unix seconds, or 0 for any other value.
func DateOf(raw json.RawMessage) (seconds int64) {
	if s := (scanner{text: string(raw)}); len(raw) > 0 {
		s.readDate(&seconds)
	}
	return seconds
}

func (r *Reading) readClientID(all members) (string, error) {
	for _, name := range r.ClientClaims {
		raw := oauth.FindClaim(all, name)
		textual := len(raw) == 0 || raw[0] == '"' || raw[0] == 'n'
		if !textual && name != "aud" { // an audience of one is as good as a string
			return "", fmt.Errorf("%w: the claim that names the client is not a string", ErrMalformed)
		}
		if id := textOf(raw); id != "" {
			return id, nil
		}
	}
	return "", nil
}

// readScope joins the scopes of all ScopeClaims. A further claim grants nothing if it has another form, or in an ID token, which
// may list roles too.
func (r *Reading) readScope(c *Claims, all members) (scope string, err error) {
	if first := r.ScopeClaims[0]; first == "scope" {
		scope = dropSplittable(c.Scope)
	} else if scope, err = scopesOf(oauth.FindClaim(all, first)); err != nil {
		return "", err
	}
	for _, name := range r.ScopeClaims[1:] {
		if more, _ := scopesOf(oauth.FindClaim(all, name)); more != "" && c.Kind() != IDToken {
			scope = strings.TrimSpace(scope + " " + more)
		}
	}
	return scope, nil
}

// addNames makes all names of the token's client, user and session targets of revocations.
func (r *Reading) addNames(c *Claims, all members) {
	addUser := func(claim string) {
		name := textOf(oauth.FindClaim(all, claim)) // also an unverified address, which can only end the tokens of whoever claims it
		c.AddName(KindSubject, name)
		// People and events spell names and addresses as they like. Any other sub is case-sensitive (RFC 7519 §4.1.2).
		if lower := strings.ToLower(name); lower != name && (claim != "sub" || strings.Contains(name, "@")) {
			c.AddName(KindSubject, lower)
		}
	}
	addUser("sub")
	if r.SubjectClaim != "" {
		addUser(r.SubjectClaim)
	}
	for _, claim := range r.UserClaims {
		addUser(claim)
	}
	c.AddName(KindSession, textOf(all["sid"]))
	for _, claim := range r.ClientClaims {
		c.AddName(KindClient, textOf(oauth.FindClaim(all, claim)))
	}
	c.AddName(KindKeyManager, outside.AllTokens)
	c.addSessionsOfUser()
}

// addSessionsOfUser lets the end of any of her sessions reach a user's token that names none. It replaces earlier such targets.
func (c *Claims) addSessionsOfUser() {
	ofUser := func(source string) bool { return strings.HasPrefix(source, KindSession+":"+outside.SessionsOf("")) }
	if slices.ContainsFunc(c.DerivedFrom, ofUser) {
		c.DerivedFrom = slices.DeleteFunc(slices.Clone(c.DerivedFrom), ofUser)
	}

	var subjects []string
	var namesSession bool
	ForEachTarget(c, func(kind, target string) bool {
		if namesSession = kind == KindSession; kind == KindSubject {
			subjects = append(subjects, target)
		}
		return !namesSession
	})
	if !namesSession {
		for _, subject := range subjects {
			c.AddName(KindSession, outside.SessionsOf(subject))
		}
	}
}

// AddName makes a revocation of target also apply to a third party's token. An empty target adds nothing.
func (c *Claims) AddName(kind, target string) {
	if target != "" && !c.hasTarget(kind, target) {
		c.DerivedFrom = append(slices.Clip(c.DerivedFrom), kind+":"+target) // copies of c may share the list
	}
}

// addReadingOf adds to an introspection response what Apply has read in the JWT that it is about.
func (c *Claims) addReadingOf(jwt *Claims) {
	c.LoginAt = cmp.Or(min(jwt.LoginAt, c.LoginAt), jwt.LoginAt, c.LoginAt) // the earlier of those that are known
	c.ClientID = cmp.Or(c.ClientID, jwt.ClientID)
	ForEachTarget(jwt, func(kind, target string) bool {
		if kind != KindKeyManager {
			c.AddName(kind, target)
		}
		return true
	})
	c.addSessionsOfUser()
	c.hasAccessMark = c.hasAccessMark || jwt.hasAccessMark
	c.ForClient = c.ForClient || jwt.ForClient || c.NamesClient(c.Subject)
	c.hasUserMark = c.hasUserMark || jwt.hasUserMark
	c.ForUser = c.Subject != "" && c.hasUserMark && !c.ForClient
}

// TokenID returns the target by which a third party's JWT is revoked: its jti, or else a hash of its payload.
// The signature is left out, because anyone can turn an ECDSA signature into another valid one.
func (c *Claims) TokenID() string {
	const maxTarget = 1024 // bytes that a revocation can name
	if len(c.JTI) > maxTarget {
		return outside.Hashed(c.JTI)
	}
	if c.JTI != "" {
		return c.JTI
	}
	sum := sha256.Sum256([]byte(c.Raw))
	return "payload-" + base64.RawURLEncoding.EncodeToString(sum[:])
}

// scopesOf converts a scope claim, a JSON string or an array of names, to a space-separated string.
func scopesOf(raw json.RawMessage) (string, error) {
	if len(raw) == 0 {
		return "", nil
	}
	var text string
	if json.Unmarshal(raw, &text) == nil {
		return dropSplittable(text), nil
	}
	var names []string
	if json.Unmarshal(raw, &names) != nil || slices.ContainsFunc(names, func(s string) bool { return s == "" || strings.Contains(s, " ") }) {
		return "", fmt.Errorf("%w: the claim with the scopes is neither a string nor a list of names", ErrMalformed)
	}
	return dropSplittable(strings.Join(names, " ")), nil
}

// dropSplittable removes the scopes that have another kind of space in their name, which a later reader may take for two.
func dropSplittable(scope string) string {
	isOtherSpace := func(r rune) bool { return r != ' ' && unicode.IsSpace(r) }
	if !strings.ContainsFunc(scope, isOtherSpace) {
		return scope
	}
	names := slices.DeleteFunc(strings.Split(scope, " "), func(name string) bool { return strings.ContainsFunc(name, isOtherSpace) })
	return strings.Join(names, " ")
}

func (r *ClaimMapping) renameClaims(c *Claims, all members, subject string) (string, error) {
	if len(r.Renamed) == 0 {
		return subject, nil
	}

	values := make(map[string]json.RawMessage, len(r.Renamed))
	for _, m := range r.Renamed {
		keepsName := m.Remote == "email" && m.Local == "email"
		hidesDoubt := !keepsName && oauth.StatusOfEmail(all, m.Remote) == oauth.EmailUnverified
		if raw := oauth.FindClaim(all, m.Remote); raw != nil && !hidesDoubt {
			values[m.Local] = raw
		}
	}

	for _, m := range r.Renamed {
		if !slices.Contains(limiting, m.Remote) {
			delete(all, m.Remote)
		}
	}
	maps.Copy(all, values)
	if raw, ok := values["sub"]; ok && json.Unmarshal(raw, &subject) != nil {
		return "", fmt.Errorf("%w: the claim that is mapped to sub is not a string", ErrMalformed)
	}

	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(all); err != nil {
		return "", fmt.Errorf("%w: payload: %w", ErrMalformed, err)
	}
	c.Raw = strings.TrimSpace(b.String())
	return subject, nil
}

// ParseClaims parses claims from plain JSON, such as an introspection response. Every error wraps
// ErrMalformed.
func ParseClaims(payload string) (*Claims, error) {
	c := &Claims{}
	var names [32]string
	s := scanner{text: payload, names: names[:0]}
	if !s.readDocument(func() bool { return s.readClaims(c) }) {
		return nil, fmt.Errorf("%w: %s", ErrMalformed, s.why)
	}
	c.Raw = payload
	return c, nil
}
