package keymanagers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
)

const (
	// CheckTimeout is the longest time that a check takes.
	CheckTimeout = lifeTime + cleanUpTime + 5*time.Second
	lifeTime     = 55 * time.Second // for all steps but the deletion
	cleanUpTime  = 25 * time.Second
	// maxSkew is the largest clock difference to a key manager that a check accepts, allowing for network
	// delay.
	maxSkew = 30 * time.Second
	// expiryWarning is how long before its expiry a check warns about a certificate.
	expiryWarning = 14 * 24 * time.Hour
)

// Finding is the readable result of one step in a key manager's check. Fix suggests a remedy.
// A step with both OK and Fix has not failed, but is untested or needs attention.
type Finding struct {
	Step   string `json:"step"`
	OK     bool   `json:"ok"`
	Works  string `json:"works,omitempty"` // for a step in a key's life: WorksYes, WorksNo or WorksUntested
	Detail string `json:"detail"`
	Fix    string `json:"fix,omitempty"`
	// Settings is a merge patch of the key manager (RFC 7396) with which the check has seen the step succeed.
	Settings map[string]any `json:"settings,omitempty"`
	// Command saves Settings, or follows Fix, in a POSIX shell. Variables such as "$SCOPE" stand for what only the administrator knows.
	Command string `json:"command,omitempty"`

	change patch // for Command, if the check could not try it
}

// Values of Finding.Works.
const (
	WorksYes      = "yes"
	WorksNo       = "no"
	WorksUntested = "untested"
)

// ErrNotTested is the result of a probe that has found no fault, but could not prove that the call works.
var ErrNotTested = errors.New("this cannot be tested without changing something")

// CheckRequest says how to check a key manager. The first three fields are required.
type CheckRequest struct {
	Tenant string // of the caller, which differs from that of a global key manager
	Now    time.Time
	Judge  Judge
	// IsGuest means that the caller does not administer the key manager, and gets no more there than a developer.
	IsGuest bool

	// CreateScopes, if set, creates those of Scopes that the server lacks and may have. It is not called for a guest.
	CreateScopes func(ctx context.Context, connector Connector) error

	// ClientID and ClientSecret name a client to use instead of a new one. It is neither changed nor deleted.
	ClientID     string
	ClientSecret seal.Secret
	// UserClientID names the client of a user's tokens, if that is another one. A public client has no UserClientSecret.
	UserClientID     string
	UserClientSecret seal.Secret

	Scopes   []string // to ask for; by default one that the server seems to have
	Audience []string // of the API to call; by default that of one which takes the key manager
	Settings Settings // the vendor's application fields

	// Token, IDToken and RefreshToken are a user's. They are neither used up nor revoked. Token may also be a machine's.
	Token, IDToken, RefreshToken seal.Secret
	// Ticket comes from BeginSignIn, and takes their place. RedirectedTo is where the user's browser has ended, or "" to give up.
	Ticket, RedirectedTo seal.Secret
}

func (in *CheckRequest) validate() error {
	switch {
	case (in.ClientID == "") != (in.ClientSecret == ""):
		return validation.Errorf("client_secret", "give both the ID and the secret of a client, or neither")
	case len(in.ClientID) > maxURL || !isPlainText(in.ClientID):
		return validation.Errorf("client_id", "at most %d bytes without control characters", maxURL)
	case in.UserClientID == "" && in.UserClientSecret != "":
		return validation.Errorf("user_client_id", "give the ID of the client that has this secret")
	case len(in.UserClientID) > maxURL || !isPlainText(in.UserClientID):
		return validation.Errorf("user_client_id", "at most %d bytes without control characters", maxURL)
	case max(len(in.Token), len(in.IDToken), len(in.RefreshToken)) > verify.MaxSize:
		return validation.Errorf("token", "gateways take at most %d bytes", verify.MaxSize)
	case in.Token == "" && in.IDToken+in.RefreshToken != "":
		return validation.Errorf("token", "give her access token too, which the others are compared with")
	case in.Token != "" && in.Ticket != "":
		return validation.Errorf("token", "either sign a user in, or give her tokens")
	case in.Ticket == "" && in.RedirectedTo != "", max(len(in.Ticket), len(in.RedirectedTo)) > maxTicket:
		return validation.Errorf("ticket", "send the ticket of the sign-in, and an address of at most %d bytes", maxTicket)
	case slices.ContainsFunc(in.Scopes, func(scope string) bool { return !oauth.ValidScope(scope) }):
		return validation.Errorf("scopes", "names of printable ASCII without spaces, quotes and backslashes")
	}
	return CheckNameList("scopes", in.Scopes, maxIssuer)
}

// report collects the results of the steps of a key manager's connection test.
type report []Finding

// last returns the latest finding, which is valid until the next one is added.
func (r *report) last() *Finding { return &(*r)[len(*r)-1] }

func (r *report) addOK(step, format string, args ...any) {
	*r = append(*r, Finding{Step: step, OK: true, Detail: fmt.Sprintf(format, args...)})
}

func (r *report) addProblem(step, fix, format string, args ...any) {
	*r = append(*r, Finding{Step: step, Detail: fmt.Sprintf(format, args...), Fix: fix})
}

// addNote adds a step that has not failed, but that the administrator should look at. Only such steps have
// both OK and Fix.
func (r *report) addNote(step, fix, format string, args ...any) {
	*r = append(*r, Finding{Step: step, OK: true, Detail: fmt.Sprintf(format, args...), Fix: fix})
}

// Check tests the discovery document, signing keys, clock and credentials of the key manager m, and then lives one
// key's life there, with calls to an API by a machine and by a user. It deletes the clients that it or BeginSignIn has created, even
// after ctx has ended, or names them in a finding. For another server, the first finding is the verdict. It saves nothing, and takes
// at most CheckTimeout. A wrong request gives a *validation.FieldError.
func (r *Registry) Check(ctx context.Context, v *state.View, m *state.KeyManager, in CheckRequest) ([]Finding, error) {
	if err := in.validate(); err != nil {
		return nil, err
	}

	out := &report{}
	if m.GetName() == match.Resident {
		if m.GetIssuer() == "" {
			out.addProblem("issuer", "set the issuer of this cluster", "the tenant has no issuer yet")
		} else {
			out.addOK("issuer", "it is this server; its tokens name %s", m.GetIssuer())
		}
		return *out, nil
	}

	ctx, cancel := context.WithTimeout(withAnswers(withPurpose(ctx, forDiagnosis)), lifeTime)
	defer cancel()
	l, err := r.newLife(v, m, in, out)

	if err != nil {
		return nil, err
	}
	if m.GetDisabled() {
		out.addProblem(stepEnabled, "enable it", "none of its tokens is accepted")
		out.last().change = patch{"enabled": true}
	}

	client, err := r.ClientFor(v, m)
	if err != nil {
		out.addProblem("certificate", "send client_key again", "%v", err)
		return l.conclude(), nil
	}

	seen, doc := checkDiscovery(ctx, out, client, m)
	seen = checkKeySet(ctx, out, client, m, seen, in.Now)
	checkServer(out, seen, in.Now)
	r.checkProduct(out, m)
	checkPatterns(out, m)

	if doc != nil {
		l.published = *doc
	}
	l.live(ctx)
	return l.conclude(), nil
}

// checkPatterns adds a note to the report that m's custom token patterns must match the whole token. This
// differs from WSO2, where a pattern may match any part.
func checkPatterns(out *report, m *state.KeyManager) {
	for _, h := range m.GetTokenHandling() {
		if h.GetKind() == HandlingCustom {
			out.addOK("token_handling", "a token belongs to this key manager only if all of it matches %s, not just a part", h.GetValue())
		}
	}
}

// getDocument fetches a document by the same rules as discovery and the refresh of keys.
func getDocument(ctx context.Context, client *outbound.Client, url string, limit int64) (*outbound.Response, error) {
	resp, err := client.GetDocument(ctx, outbound.JSON, url, limit, outbound.Access{})
	return resp, outbound.Explain(url, err)
}

// checkDiscovery reports in out whether m's settings match the server's current discovery document. It
// returns the HTTP response and the document for further checks, or nil where there is none.
func checkDiscovery(ctx context.Context, out *report, client *outbound.Client, m *state.KeyManager) (*outbound.Response, *metadata) {
	const step = "discovery"
	if m.GetWellKnownUrl() == "" {
		out.addNote(step, "set well_known_url to have the issuer and the endpoints verified", "no well_known_url is set, so nothing is compared")
		return nil, nil
	}

	resp, err := getDocument(ctx, client, m.GetWellKnownUrl(), maxMetadata)
	if err != nil {
		out.addProblem(step, "look at well_known_url, and whether this server may reach it", "%v", err)
		return nil, nil
	}
	doc, err := decodeMetadata(resp.Body)
	if err != nil {
		out.addProblem(step, "look at well_known_url", "%v", outbound.Explain(m.GetWellKnownUrl(), err))
		return resp, nil
	}
	addOtherDocument(ctx, client, doc, m.GetWellKnownUrl(), false)
	out.addOK(step, "%s answers", m.GetWellKnownUrl())

	known := false
	for _, issuer := range m.AllIssuers() {
		known = known || issuer == doc.Issuer
	}
	if known {
		out.addOK("issuer", "its issuer is %q", toPrintable(doc.Issuer))
	} else {
		out.addProblem("issuer", "set issuer to exactly the published value", "its issuer is %q, but %q is configured: its tokens would be refused", toPrintable(doc.Issuer), m.GetIssuer())
		out.last().change = patch{"issuer": toPrintable(doc.Issuer)}
	}
	if other := doc.AccessTokenIssuer; other != "" && !slices.Contains(m.AllIssuers(), other) {
		out.addProblem("issuer", "add it to further_issuers", "its access tokens have the issuer %q, so they would be refused", toPrintable(other))
		out.last().change = patch{"further_issuers": union(m.GetFurtherIssuers(), []string{toPrintable(other)})}
	}

	checkEndpointsAgainst(out, m, doc)
	return resp, doc
}

// checkEndpointsAgainst reports the endpoints of m that differ from the published ones. It proposes no patch, because
// new addresses can be saved only together with the secrets.
func checkEndpointsAgainst(out *report, m *state.KeyManager, doc *metadata) {
	plain, other := *doc, *cmp.Or(doc.other, doc)
	other.MutualTLS = doc.MutualTLS
	doc.useMutualTLS(m.GetTls())
	other.useMutualTLS(m.GetTls())

	e := m.GetEndpoints()
	var aliases []string
	moved := patch{}
	for _, at := range [...]struct{ name, local, remote, alternative, plain string }{
		{"token", e.GetToken(), doc.Token, other.Token, plain.Token},
		{"introspect", e.GetIntrospect(), doc.Introspect, other.Introspect, plain.Introspect},
		{"revoke", e.GetRevoke(), doc.Revoke, other.Revoke, plain.Revoke},
		{"register", e.GetRegister(), doc.Register, other.Register, plain.Register},
		{"jwks", e.GetJwks(), doc.JWKS, other.JWKS, plain.JWKS},
	} {
		switch {
		case at.remote == "" || slices.Contains([]string{"", at.remote, at.alternative}, at.local):
		case at.remote == at.plain:
			moved[at.name] = toPrintable(at.remote)
		default:
			aliases = append(aliases, "endpoints."+at.name+"="+toPrintable(at.remote))
			if at.name == "token" || at.name == "revoke" {
				aliases = append(aliases, "endpoints.display_"+at.name+"="+toPrintable(at.plain))
			}
		}
	}

	if len(moved) > 0 {
		out.addProblem("endpoints", "save the published ones, unless the difference is intended",
			"the server names other URLs for %s", listNames(moved))
		out.last().change = patch{"endpoints": moved}
	}
	if len(aliases) > 0 {
		out.addProblem("endpoints", "set "+strings.Join(aliases, ", ")+", and send client_key and the connection's secrets with that",
			"the server has other URLs for a client with a certificate (RFC 8705 §5)")
	}
}

// toPrintable truncates text from a remote server and replaces everything except printable ASCII with "?".
func toPrintable(s string) string {
	return strings.Map(func(c rune) rune {
		if c < ' ' || c > '~' {
			return '?'
		}
		return c
	}, s[:min(len(s), maxIssuer)])
}

// checkKeySet adds to the report `out` whether there are usable keys to verify the tokens of key manager m.
// It returns the latest HTTP response from m's server, for later checks to inspect. That is the JWKS response
// if there is one, or else the earlier response `seen`.
func checkKeySet(
	ctx context.Context, out *report, client *outbound.Client, m *state.KeyManager, seen *outbound.Response, now time.Time,
) *outbound.Response {
	const step = "keys"
	url := KeysURL(m)
	if url == "" {
		if m.GetCertificatesKind() == CertificatesPEM {
			checkCertificate(out, m, now)
		} else {
			out.addOK(step, "none are needed: each token is introspected")
		}
		return seen
	}

	resp, err := getDocument(ctx, client, url, maxKeySet)
	if err != nil {
		out.addProblem(step, "look at certificates or endpoints.jwks, and whether this server may reach it", "%v", err)
		return seen
	}
	set, err := verify.ReadJWKS(resp.Body)
	if err != nil {
		out.addProblem(step, "ask the server's administrator for keys of ES256, ES384, ES512, EdDSA, RS256, PS256 or ML-DSA", "%v", err)
		return resp
	}

	if m.AllowsExchange() && len(resp.Body) > verify.MaxRemoteSet {
		out.addProblem(step, "ask the server's administrator to remove old keys", "a token exchange reads at most %d bytes of keys, and these are more", verify.MaxRemoteSet)
	}

	var algs []string
	for _, k := range set.Keys {
		algs = append(algs, k.WithAlg(m.GetSigningAlg()).Alg)
	}
	out.addOK(step, "%d for signatures: %s", len(set.Keys), strings.Join(algs, ", "))
	for _, key := range set.Skipped {
		out.addNote(step, "if the server signs tokens with this key, ask its administrator for another key", "%s", key.Message())
	}
	for _, warning := range set.Warnings {
		out.addNote(step, "tell the server's administrator; other software may refuse this key", "%s", warning)
	}
	return resp
}

func checkCertificate(out *report, m *state.KeyManager, now time.Time) {
	const step = "keys"
	all, err := verify.ParsePEM(m.GetCertificates())
	if err != nil {
		out.addProblem(step, "give the certificate again", "%v", err)
		return
	}
	key, err := verify.KeyOf(all[0])
	switch {
	case err != nil:
		out.addProblem(step, "give the certificate again", "%v", err)
	case key.Certificate != nil && now.After(key.Certificate.NotAfter):
		out.addProblem(step, "replace the certificate", "the certificate expired on %s", key.Certificate.NotAfter.Format(time.DateOnly))
	case key.Certificate != nil && key.Certificate.NotAfter.Sub(now) < expiryWarning:
		out.addProblem(step, "get the next certificate, or use a key set (jwks), which updates automatically", "the certificate expires on %s", key.Certificate.NotAfter.Format(time.DateOnly))
	default:
		out.addNote(step, "this stored copy was not compared with the server; a key set (jwks) follows a change of keys", "a certificate or key for %s", key.WithAlg(m.GetSigningAlg()).Alg)
	}
}

// checkServer checks a server's clock and TLS certificate expiry, using one of its responses.
func checkServer(out *report, resp *outbound.Response, now time.Time) {
	if resp == nil {
		return
	}
	if at, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		if off := now.Sub(at).Abs().Round(time.Second); off > maxSkew {
			out.addProblem("clock", "set both clocks by NTP", "its clock and this server's are %s apart: new tokens may be refused, or old ones accepted", off)
		} else {
			out.addOK("clock", "within %s of ours", maxSkew)
		}
	}

	if ends := resp.CertificateExpiry; !ends.IsZero() {
		if left := ends.Sub(now); left < expiryWarning {
			out.addProblem("certificate", "have it renewed", "the server's TLS certificate expires on %s", ends.Format(time.DateOnly))
		} else {
			out.addOK("certificate", "the server's TLS certificate is valid until %s", ends.Format(time.DateOnly))
		}
	}
}

func (r *Registry) checkProduct(out *report, m *state.KeyManager) {
	const step = "product"
	for _, url := range []string{m.GetWellKnownUrl(), m.GetIssuer()} {
		if kind := r.detectVendor(url); url != "" && kind != "" {
			if kind != m.GetType() {
				out.addProblem(step, "create a key manager of that type", "%s", r.vendorHint(kind))
			} else {
				out.addOK(step, "the connector matches the server")
			}
			return
		}
	}
}
