// Package check tests a key manager: its discovery document, keys and clock, and then the life of one key there. Each step gives a
// Finding, if possible with the settings that mend it.
package check

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
)

const (
	// Timeout is the longest time that a check takes.
	Timeout     = lifeTime + cleanUpTime + 5*time.Second
	lifeTime    = 55 * time.Second // for all steps but the deletion
	cleanUpTime = 25 * time.Second
	// maxSkew is the largest clock difference to a key manager that a check accepts, allowing for network
	// delay.
	maxSkew = 30 * time.Second
	// expiryWarning is how long before its expiry a check warns about a certificate.
	expiryWarning = 14 * 24 * time.Hour
)

// Request says how to check a key manager. The first three fields are required.
type Request struct {
	Tenant string // of the caller, which differs from that of a global key manager
	Now    time.Time
	Judge  Judge
	// IsGuest means that the caller does not administer the key manager, and gets no more there than a developer.
	IsGuest bool

	// CreateScopes, if set, creates those of Scopes that the server lacks and may have. It is not called for a guest.
	CreateScopes func(ctx context.Context, connector keymanagers.Connector) error

	// ClientID and ClientSecret name a client to use instead of a new one. It is neither changed nor deleted.
	ClientID     string
	ClientSecret seal.Secret
	// UserClientID names the client of a user's tokens, if that is another one. A public client has no UserClientSecret.
	UserClientID     string
	UserClientSecret seal.Secret

	Scopes   []string             // to ask for; by default one that the server seems to have
	Audience []string             // of the API to call; by default that of one which takes the key manager
	Settings keymanagers.Settings // the vendor's application fields

	// Token, IDToken and RefreshToken are a user's. They are neither used up nor revoked. Token may also be a machine's.
	Token, IDToken, RefreshToken seal.Secret
	// Ticket comes from BeginSignIn, and takes their place. RedirectedTo is where the user's browser has ended, or "" to give up.
	Ticket, RedirectedTo seal.Secret
}

func (in *Request) validate() error {
	switch {
	case (in.ClientID == "") != (in.ClientSecret == ""):
		return validation.Errorf("client_secret", "give both the ID and the secret of a client, or neither")
	case len(in.ClientID) > keymanagers.MaxURL || !keymanagers.IsPlainText(in.ClientID):
		return validation.Errorf("client_id", "at most %d bytes without control characters", keymanagers.MaxURL)
	case in.UserClientID == "" && in.UserClientSecret != "":
		return validation.Errorf("user_client_id", "give the ID of the client that has this secret")
	case len(in.UserClientID) > keymanagers.MaxURL || !keymanagers.IsPlainText(in.UserClientID):
		return validation.Errorf("user_client_id", "at most %d bytes without control characters", keymanagers.MaxURL)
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
	return keymanagers.CheckNameList("scopes", in.Scopes, keymanagers.MaxIssuer)
}

// Run tests the discovery document, signing keys, clock and credentials of the key manager m, and then lives one
// key's life there, with calls to an API by a machine and by a user. It deletes the clients that it or BeginSignIn has created, even
// after ctx has ended, or names them in a finding. For another server, the first finding is the verdict. It saves nothing, and takes
// at most Timeout. A wrong request gives a *validation.FieldError.
func Run(ctx context.Context, r *keymanagers.Registry, v *state.View, m *state.KeyManager, in Request) ([]Finding, error) {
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

	ctx, cancel := context.WithTimeout(keymanagers.WithAnswers(keymanagers.ForDiagnosis(ctx)), lifeTime)
	defer cancel()
	l, err := newLife(r, v, m, in, out)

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
	checkProduct(r, out, m)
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
		if h.GetKind() == keymanagers.HandlingCustom {
			out.addOK("token_handling", "a token belongs to this key manager only if all of it matches %s, not just a part", h.GetValue())
		}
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
