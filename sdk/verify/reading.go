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
)

// ClaimMapping describes where an external issuer's tokens hold the client and the scopes, and which claims
// to rename. The zero value reads azp or client_id, and scope.
type ClaimMapping struct {
	ClientID string   // claim with the client id; falls back to client_id
	Scope    string   // claim with the scopes: a string or an array
	Renamed  []Rename // a renamed claim disappears under its old name
	Further  FurtherClaims
}

// FurtherClaims lists the claims in which a vendor's tokens also name their client, subject and scopes.
type FurtherClaims struct {
	Client  []string `json:"client,omitempty"`  // the first one names the client if ClaimMapping.ClientID is missing
	Subject []string `json:"subject,omitempty"` // only for revocations
	Scope   []string `json:"scope,omitempty"`
	// NeedsClient means that every access token of the vendor names its client, so any other token is refused.
	NeedsClient bool `json:"needs_client,omitempty"`
}

// UnknownClient is the revocation target of a third party's token that names no client. The token may belong to
// any client of its issuer, so the revocation of each of them must also apply to this target.
const UnknownClient = "*"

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

// Apply applies the mapping to the claims of a verified token and returns the mapped subject. Claims.Subject
// keeps the issuer's value. Every name that the token has for its client and subject becomes a target of
// revocations (see ForEachTarget), even if Apply fails. Errors wrap ErrMalformed.
func (r *ClaimMapping) Apply(c *Claims) (subject string, err error) {
	var all map[string]json.RawMessage
	if err := json.Unmarshal([]byte(c.Raw), &all); err != nil {
		return "", fmt.Errorf("%w: payload: not an object", ErrMalformed)
	}
	c.JTI = c.TokenID()
	c.ClientID, err = r.readClientID(all)
	r.addNames(c, all)
	if err != nil {
		return "", err
	}
	if r.Scope != "" && r.Scope != "scope" {
		if c.Scope, err = scopesOf(all[r.Scope]); err != nil {
			return "", err
		}
	}
	// An ID token may list roles too. They must not make it look like an access token.
	if (r.Further.NeedsClient || len(r.Further.Scope) > 0) && c.Kind() != IDToken {
		if r.Further.NeedsClient && c.ClientID == "" {
			return "", fmt.Errorf("%w: no claim names the client", ErrMalformed)
		}
		for _, name := range r.Further.Scope {
			more, _ := scopesOf(all[name]) // a claim of another form grants nothing
			c.Scope = strings.TrimSpace(c.Scope + " " + more)
		}
	}
	return r.renameClaims(c, all)
}

func (r *ClaimMapping) clientClaims() []string {
	return slices.Concat([]string{cmp.Or(r.ClientID, "azp")}, r.Further.Client, []string{"client_id"})
}

func (r *ClaimMapping) readClientID(all map[string]json.RawMessage) (id string, err error) {
	for _, name := range r.clientClaims() {
		if raw, ok := all[name]; ok && json.Unmarshal(raw, &id) != nil {
			return "", fmt.Errorf("%w: the claim that names the client is not a string", ErrMalformed)
		}
		if id != "" {
			break
		}
	}
	return id, nil
}

// addNames makes all names of the token's client, subject and session targets of revocations.
func (r *ClaimMapping) addNames(c *Claims, all map[string]json.RawMessage) {
	add := func(kind string, claims []string) (found bool) {
		for _, name := range claims {
			var value string
			if raw, ok := all[name]; ok && json.Unmarshal(raw, &value) == nil && value != "" {
				c.AddName(kind, value)
				found = true
			}
		}
		return found
	}
	add(KindSubject, r.Further.Subject)
	add(KindSession, []string{"sid"})
	if add(KindClient, append(r.clientClaims(), "azp")) {
		return
	}
	clients := []string{UnknownClient}
	if len(c.Audience) > 0 && c.Kind() == IDToken { // OpenID Connect Core §2
		clients = c.Audience
	}
	for _, client := range clients {
		c.AddName(KindClient, client)
	}
}

// AddName makes a revocation of target also apply to a third party's token. An empty target adds nothing.
func (c *Claims) AddName(kind, target string) {
	if target != "" && !c.hasTarget(kind, target) {
		c.DerivedFrom = append(slices.Clip(c.DerivedFrom), kind+":"+target) // copies of c may share the list
	}
}

// AddNamesOf adds the revocation targets of another description of the same token, such as the JWT that an
// introspection response is about. Apply must have read both.
func (c *Claims) AddNamesOf(other *Claims) {
	unknown := c.hasTarget(KindClient, UnknownClient) && other.hasTarget(KindClient, UnknownClient)
	ForEachTarget(other, func(kind, target string) bool {
		c.AddName(kind, target)
		return true
	})
	if !unknown {
		c.DerivedFrom = slices.DeleteFunc(slices.Clone(c.DerivedFrom), func(s string) bool { return s == KindClient+":"+UnknownClient })
	}
}

// TokenID returns the target by which a third party's JWT is revoked: its jti, or else a hash of its payload.
// The signature is left out, because anyone can turn an ECDSA signature into another valid one.
func (c *Claims) TokenID() string {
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
		return text, nil
	}
	var names []string
	if json.Unmarshal(raw, &names) != nil || slices.ContainsFunc(names, func(s string) bool { return s == "" || strings.Contains(s, " ") }) {
		return "", fmt.Errorf("%w: the claim with the scopes is neither a string nor a list of names", ErrMalformed)
	}
	return strings.Join(names, " "), nil
}

func (r *ClaimMapping) renameClaims(c *Claims, all map[string]json.RawMessage) (subject string, err error) {
	if len(r.Renamed) == 0 {
		return c.Subject, nil
	}
	values := make(map[string]json.RawMessage, len(r.Renamed))
	for _, m := range r.Renamed {
		renamesEmail := m.Remote == "email" && m.Local != "email"
		if raw, ok := all[m.Remote]; ok && (!renamesEmail || verifiedAddress(all)) {
			values[m.Local] = raw
		}
	}
	for _, m := range r.Renamed {
		delete(all, m.Remote)
	}
	maps.Copy(all, values)
	subject = c.Subject // a mapping that gives sub another name must not leave the token without a subject
	if raw, ok := all["sub"]; ok && json.Unmarshal(raw, &subject) != nil {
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

// verifiedAddress reports whether the email_verified claim is true or missing (OpenID Connect Core §5.7).
// Claim mapping uses it to avoid copying an unverified address into a claim that APIs might trust.
func verifiedAddress(all map[string]json.RawMessage) bool {
	flag, ok := all["email_verified"]
	return !ok || strings.Trim(string(flag), `"`) == "true"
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
