package clients

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// maxStatement is the maximum size in bytes of a software statement, which is stored with its client.
	maxStatement = 8 << 10
	// maxStatementIssuers is the maximum number of statement issuers per tenant.
	maxStatementIssuers = 64
	maxSoftwareIDs      = 1024 // per issuer

	statementMember = "software_statement"
)

// StatementIssuer is an issuer whose software statements (RFC 7591 §2.3) a tenant trusts.
type StatementIssuer struct {
	Issuer  string          `json:"issuer"`             // iss, byte for byte
	JWKS    json.RawMessage `json:"jwks,omitempty"`     // its keys, or
	JWKSURI string          `json:"jwks_uri,omitempty"` // where they are fetched from
	// Alg is the required signature algorithm. If empty, each key's algorithm applies.
	Alg string `json:"alg,omitempty"`
	// SoftwareIDs lists the allowed software_id values. Empty allows all.
	SoftwareIDs []string `json:"software_ids,omitempty"`
	// BoundClaims are conditions that the issuer's software statements must meet.
	BoundClaims BoundClaims `json:"bound_claims,omitempty"`
}

// StatementIssuersOf returns the software statement issuers of a registration policy.
func StatementIssuersOf(p *state.RegistrationPolicy) []StatementIssuer {
	out := make([]StatementIssuer, 0, len(p.GetStatementIssuers()))
	for _, i := range p.GetStatementIssuers() {
		out = append(out, StatementIssuer{
			i.GetIssuer(), i.GetJwks(), i.GetJwksUri(), i.GetAlg(), i.GetSoftwareIds(), BoundClaimsOf(i.GetBoundClaims()),
		})
	}
	return out
}

// StatementIssuers validates software statement issuers and converts them to records. The error is a
// *validation.FieldError.
func (r *Registry) StatementIssuers(list []StatementIssuer) ([]*state.StatementIssuer, error) {
	const field = "statement_issuers"
	if len(list) > maxStatementIssuers {
		return nil, fieldErrorf(field, "at most %d", maxStatementIssuers)
	}

	var out []*state.StatementIssuer
	for _, in := range list {
		switch {
		case in.Issuer == "" || !isPlainText(in.Issuer):
			return nil, fieldErrorf(field, "issuer: 1 to %d bytes without control characters, as iss of its statements", maxText)
		case slices.ContainsFunc(out, func(i *state.StatementIssuer) bool { return i.GetIssuer() == in.Issuer }):
			return nil, fieldErrorf(field, "%.128q is listed twice", in.Issuer)
		case in.Alg != "" && !slices.Contains(verify.SupportedAlgs(), in.Alg):
			return nil, fieldErrorf(field, "alg of %.128q: one of %v", in.Issuer, verify.SupportedAlgs())
		case len(in.SoftwareIDs) > maxSoftwareIDs,
			slices.ContainsFunc(in.SoftwareIDs, func(s string) bool { return s == "" || !isPlainText(s) }):
			return nil, fieldErrorf(field, "software_ids of %.128q: at most %d non-empty strings", in.Issuer, maxSoftwareIDs)
		}

		row := &state.StatementIssuer{
			Issuer: in.Issuer, JwksUri: in.JWKSURI, Alg: in.Alg, SoftwareIds: in.SoftwareIDs, BoundClaims: in.BoundClaims.ToRecords(),
		}
		if err := CheckBoundClaims(field, row.GetBoundClaims()); err != nil {
			return nil, err
		}
		var err error
		if row.Jwks, err = r.statementKeys(&in); err != nil {
			return nil, fieldErrorf(field, "%.128q: %v", in.Issuer, err)
		}
		out = append(out, row)
	}
	return out, nil
}

// statementKeys validates the jwks or jwks_uri of an issuer of software statements (RFC 7591 §2.3). It
// returns the normalized JWKS, or nil for a jwks_uri.
func (r *Registry) statementKeys(in *StatementIssuer) ([]byte, error) {
	byValue := len(in.JWKS) > 0 && string(in.JWKS) != "null"
	switch {
	case byValue == (in.JWKSURI != ""):
		return nil, errors.New("jwks or jwks_uri is needed, and not both")
	case len(in.JWKS) > maxJWKS:
		return nil, fmt.Errorf("jwks: at most %d bytes", maxJWKS)
	case byValue:
		set, err := verify.ImportJWKS(in.JWKS)
		if err != nil {
			return nil, err
		}
		return verify.AppendJWKS(nil, set.Keys), nil
	case r.cfg.OutboundURL == nil:
		return nil, errors.New("jwks_uri: this server does not fetch URLs")
	}
	return nil, r.cfg.OutboundURL(in.JWKSURI)
}

// applyStatement returns the software statement and the request metadata overridden by its claims (RFC 7591
// §2.3). An update without a new statement uses the stored statement.
func (r *Registry) applyStatement(
	ctx context.Context, v *state.View, t *state.Tenant, old *state.Client, members map[string]json.RawMessage,
) (string, map[string]json.RawMessage, error) {
	raw, given := members[statementMember]
	kept := old.GetSoftwareStatement()
	var claims map[string]json.RawMessage
	var err error
	text := kept
	switch {
	case given:
		text, _ = jsonString(raw) // verifyStatement rejects other JSON values
		claims, err = r.verifyStatement(ctx, v, t, raw)
	case kept != "":
		claims, err = parseStoredStatement(kept)
	case t.GetSettings().GetRegistration().GetRequireStatement() && old == nil:
		err = fieldErrorf(statementMember, "registration requires a software statement from an issuer that the operator trusts (RFC 7591 §2.3); send one")
	default:
		return "", members, nil
	}
	if err != nil {
		return "", nil, err
	}
	if given && kept != "" {
		if err := sameSoftware(kept, claims); err != nil {
			return "", nil, err
		}
	}

	all := maps.Clone(members)
	if claims["jwks"] != nil || claims["jwks_uri"] != nil { // one excludes the other
		delete(all, "jwks")
		delete(all, "jwks_uri")
	}
	for _, name := range selfRegistrableFields() {
		if value, ok := claims[name]; ok {
			all[name] = value
		}
	}
	return text, all, nil
}

// verifyStatement verifies a software statement (RFC 8725) and returns its claims. It checks the issuer,
// signature, algorithm, type and software_id, plus aud and times if present. The statement must also have the
// claim values that the tenant requires for that issuer.
func (r *Registry) verifyStatement(
	ctx context.Context, v *state.View, tenant *state.Tenant, raw json.RawMessage,
) (map[string]json.RawMessage, error) {
	invalid, unapproved := oauth.InvalidSoftwareStatement, oauth.UnapprovedSoftwareStatement
	s, ok := jsonString(raw)
	if !ok || len(s) > maxStatement {
		return nil, invalid.Withf("software_statement must be a signed JWT of at most %d bytes", maxStatement)
	}
	t, err := verify.Parse(s)
	if err != nil {
		return nil, invalid.Withf("software_statement is not a supported JWT: %v", err)
	}
	if !matchesKind(&t.Claims, verify.SoftwareStatement) {
		return nil, invalid.With("typ of a software statement must be JWT or missing; this token was issued for another use")
	}
	if t.Claims.Issuer == "" {
		return nil, unapproved.With("software_statement has no iss claim; its issuer must put one in it (RFC 7591 §2.3)")
	}

	list := tenant.GetSettings().GetRegistration().GetStatementIssuers()
	at := slices.IndexFunc(list, func(i *state.StatementIssuer) bool { return i.GetIssuer() == t.Claims.Issuer })
	if at < 0 {
		return nil, unapproved.With("software statements of this issuer are not trusted here; ask the operator, or send the metadata as plain fields")
	}
	signed, err := r.signedBy(ctx, tenant.GetId(), list[at], t)
	if err != nil {
		return nil, err
	}
	if !signed {
		return nil, invalid.With("software_statement is not signed by a key of its issuer, or not with the algorithm of that key")
	}

	issuer, err := r.cfg.Issuer(v, tenant.GetId())
	if err != nil {
		return nil, err
	}
	now := max(r.cfg.Now().Unix(), v.Clock()/1000)
	t.Claims.Expires = cmp.Or(t.Claims.Expires, now+1) // exp is optional
	expect := verify.Expect{Issuer: list[at].GetIssuer(), Now: now, Skew: assertionSkew}
	if t.Claims.Audience != nil {
		expect.Audience = []string{issuer}
	}
	if err := t.Check(expect); err != nil {
		return nil, invalid.Withf("software_statement is not valid: %v", err)
	}

	claims, err := statementClaims(t)
	if err != nil {
		return nil, err
	}
	id, ok := jsonString(claims["software_id"])
	if !ok || id == "" {
		return nil, invalid.With("software_statement does not say which software it is about; its issuer must put software_id in it")
	}
	if ids := list[at].GetSoftwareIds(); len(ids) > 0 && !slices.Contains(ids, id) {
		return nil, unapproved.With("this software may not register here by a statement of this issuer; ask the operator")
	}
	if name := UnmetClaim(list[at].GetBoundClaims(), claims); name != "" {
		return nil, unapproved.Withf("statements of this issuer are trusted here only with certain values of %.100s; ask the operator", name)
	}
	return claims, nil
}

// signedBy reports whether the software statement t (RFC 7591 §2.3) is signed with a key of issuer i.
func (r *Registry) signedBy(ctx context.Context, tenant string, i *state.StatementIssuer, t *verify.Token) (bool, error) {
	var set *verify.KeySet
	var err error
	switch {
	case len(i.GetJwks()) > 0:
		set, err = r.keys.ParseCached(i.GetJwks())
	case r.cfg.Remote == nil:
		err = verify.ErrNoSet
	default:
		set, err = r.cfg.Remote.GetKeySet(ctx, tenant, i.GetJwksUri(), t.Header.KeyID)
	}
	if errors.Is(err, verify.ErrNoSet) {
		return false, oauth.TemporarilyUnavailable.With("the keys of the software statement's issuer are unavailable; try again in a minute").WithRetryAfter(30)
	}
	if err != nil {
		return false, err
	}
	_, err = set.Verify(t, i.GetAlg())
	return err == nil && (i.GetAlg() == "" || verify.SameAlg(i.GetAlg(), t.Header.Alg)), nil
}

// statementClaims returns the raw claims of a software statement.
func statementClaims(t *verify.Token) (map[string]json.RawMessage, error) {
	var claims map[string]json.RawMessage
	if err := json.Unmarshal([]byte(t.Claims.Raw), &claims); err != nil {
		return nil, oauth.InvalidSoftwareStatement.With("the claims of software_statement are not a JSON object")
	}
	return claims, nil
}

// parseStoredStatement returns the claims of a software statement that was verified at registration.
func parseStoredStatement(s string) (map[string]json.RawMessage, error) {
	t, err := verify.Parse(s)
	if err != nil {
		return nil, fmt.Errorf("parse the stored software statement: %w", err)
	}
	return statementClaims(t)
}

// sameSoftware checks that a new statement has the same iss and software_id as the stored statement.
func sameSoftware(kept string, claims map[string]json.RawMessage) error {
	before, err := parseStoredStatement(kept)
	if err != nil {
		return err
	}
	for _, name := range []string{"iss", "software_id"} {
		a, _ := jsonString(before[name])
		if b, _ := jsonString(claims[name]); a != b {
			return oauth.UnapprovedSoftwareStatement.Withf("%s differs from the statement that this client registered with; register the other software as a new client", name)
		}
	}
	return nil
}
