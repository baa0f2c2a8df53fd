package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/identity/ntlm"
	"github.com/keyraft/keyraft/identity/spnego"
	"github.com/keyraft/keyraft/internal/oauth"
)

// NTLM authenticates users of a Windows domain with the NTLM protocol. All fields are required, except that a
// nil Domain disables NTLM.
type NTLM struct {
	Users   *Users
	Domain  *ntlm.Domain
	Name    string   // the domain's short name, sent in challenges
	Tenants []string // tenants whose clients may use NTLM
	Seal    func(v *state.View, label string, plain []byte) (string, error)
	Open    state.OpenFunc
	// Audit is called for each rejected login, and for each accepted login before it takes effect.
	Audit func(ctx context.Context, client *state.Client, user string, ok bool) error
	Log   *slog.Logger
}

const (
	challengeLabel = "ntlm challenge"
	challengeLife  = time.Minute
)

// challenge is the server's state between the two requests of an NTLM login. The client receives it encrypted
// with the NTLM challenge and sends it back with its response.
type challenge struct {
	Client  string  `json:"c"`
	Created int64   `json:"b"` // the client's creation time in milliseconds; detects a recreated client
	First   []byte  `json:"f"`
	Nonce   [8]byte `json:"n"`
	Random  [8]byte `json:"r"` // distinguishes challenges with the same nonce
	Made    int64   `json:"m"` // milliseconds
}

// errNTLM is the single error for a rejected NTLM response. The node logs the reason.
var errNTLM = oauth.InvalidGrant.With("the NTLM response is not accepted; begin again with a new first message")

// Accept handles one step of an NTLM login. For a negotiate message, it returns invalid_grant with the
// challenge in WWW-Authenticate, as WSO2 does. For an authenticate message, it returns the user. issuer is
// the tenant's issuer. Errors: invalid_grant, temporarily_unavailable, unauthorized_client.
func (n *NTLM) Accept(ctx context.Context, v *state.View, client *state.Client, issuer string, token []byte) (*TicketLogin, error) {
	if n.Domain == nil || !slices.Contains(n.Tenants, client.GetTenant()) {
		return nil, oauth.UnauthorizedClient.With("NTLM is off here, as recommended; use grant_type=kerberos, or ask the operator to set ntlm.helper and ntlm.tenants")
	}

	message, isWrapped, err := ntlm.Unwrap(token)
	if err != nil {
		return nil, oauth.InvalidGrant.Withf("windows_token: %v", err)
	}
	if ntlm.Kind(message) == 1 {
		return nil, n.issueChallenge(v, client, message, isWrapped)
	}

	var login *TicketLogin
	name := "" // the claimed user name
	response, err := ntlm.ReadResponse(message)
	if err == nil {
		name = response.Domain + "/" + response.User
		login, err = n.verifyResponse(ctx, v, client, issuer, response)
	}

	var refusal *ntlm.Refusal
	switch {
	case errors.Is(err, ntlm.ErrUnavailable):
		n.Log.Warn("the Windows domain is unavailable for NTLM logins; run 'keyraft user-store check' for details", "err", err)
		return nil, errDirectory
	case errors.As(err, &refusal):
		if !IsUserName(v, client.GetTenant(), name) { // it may be a password
			name = ""
		}
		if err := n.Audit(ctx, client, name, false); err != nil {
			return nil, err
		}
		return nil, errNTLM.Becausef("the NTLM login was refused: %s", refusal.Why)
	case err != nil:
		return nil, err
	}
	return login, n.Audit(ctx, client, name, true)
}

// issueChallenge returns an OAuth error whose WWW-Authenticate header holds an NTLM challenge for the
// client's first NTLM message. It stores nothing: the challenge holds the encrypted server state, which the
// client sends back. It goes inside SPNEGO if the first message came so.
func (n *NTLM) issueChallenge(v *state.View, client *state.Client, first []byte, isWrapped bool) error {
	c := &challenge{Client: client.GetId(), Created: client.GetCreatedAt(), First: first, Made: n.Users.clusterNow(v).UnixMilli()}
	_, _ = rand.Read(c.Nonce[:]) // never fails
	_, _ = rand.Read(c.Random[:])
	plain, err := json.Marshal(c)
	if err != nil {
		return err
	}
	sealed, err := n.Seal(v, challengeLabel, plain)
	if err != nil {
		return err
	}
	second, err := n.buildChallenge(c, sealed).Marshal()
	if err != nil {
		return oauth.InvalidRequest.Withf("windows_token: %v", err)
	}
	if isWrapped {
		if second, err = spnego.WriteResponse(spnego.Incomplete, spnego.NTLM, second); err != nil {
			return err
		}
	}
	return oauth.InvalidGrant.With("answer the NTLM challenge in WWW-Authenticate with a second request, within a minute").WithChallenge("NTLM " + base64.StdEncoding.EncodeToString(second))
}

func (n *NTLM) buildChallenge(c *challenge, sealed string) *ntlm.Challenge {
	return &ntlm.Challenge{First: c.First, Nonce: c.Nonce, Made: time.UnixMilli(c.Made), Domain: n.Name, State: sealed}
}

// verifyResponse verifies an NTLM response against its challenge, the domain and the user store.
func (n *NTLM) verifyResponse(
	ctx context.Context, v *state.View, client *state.Client, issuer string, a *ntlm.Response,
) (*TicketLogin, error) {
	refuse := func(format string, args ...any) (*TicketLogin, error) {
		return nil, &ntlm.Refusal{Why: fmt.Sprintf(format, args...)}
	}

	plain, err := n.Open(v, challengeLabel, a.State)
	if err != nil {
		return nil, err
	}
	var c challenge
	if plain == nil || json.Unmarshal(plain, &c) != nil {
		return refuse("the challenge was not issued by this cluster")
	}

	ends := time.UnixMilli(c.Made).Add(challengeLife)
	service, err := url.Parse(issuer)
	if err != nil {
		return nil, err
	}
	switch {
	case c.Client != client.GetId() || c.Created != client.GetCreatedAt():
		return refuse("the challenge was given to another client")
	case n.Users.clusterNow(v).After(ends):
		return refuse("the challenge is older than a minute")
	case predatesRestore(v, time.UnixMilli(c.Made), 0):
		return refuse("the challenge was given before the last restore of this cluster")
	case !strings.EqualFold(a.Domain, n.Name): // a controller may take an unknown domain for its own
		return refuse("the client has named the domain %.100q, not %s", a.Domain, n.Name)
	case !a.IsFor(service):
		return refuse("the client meant the service %.200q, not HTTP/%s: correct its host name, or suspect a relay attack", a.Target, service.Hostname())
	}

	s := v.UserStore(client.GetTenant(), a.Domain)
	if s == nil {
		return refuse("no user store has the domain's name")
	}
	if err := n.Domain.Verify(ctx, client.GetTenant(), n.buildChallenge(&c, a.State), a); err != nil {
		return nil, err
	}

	byName := func(d *directory.Directory) (*directory.Entry, error) { return d.ByName(ctx, a.User) }
	user, err := (&directoryStore{n.Users, s}).queryProvenUser(ctx, v, time.UnixMilli(c.Made), byName)
	if errors.Is(err, errLoginsEnded) {
		return refuse("the user's logins were ended after the challenge was given")
	}
	if errors.Is(err, errUnknownUser) || errors.Is(err, errBadCredentials) {
		return refuse("the user store rejects the user")
	}
	if errors.Is(err, ErrTooManyGroups) {
		return nil, err
	}
	if err != nil {
		return nil, errDirectory
	}

	id := sha256.Sum256([]byte(a.State))
	return &TicketLogin{User: user, Kind: challengeLabel, ID: base64.RawURLEncoding.EncodeToString(id[:]), Until: ends.Unix() + 1}, nil
}

// Check tests whether the Windows domain used for NTLM responds, and returns the result as one diagnostic
// step. It skips the test and returns nil if s is not that domain's user store.
func (n *NTLM) Check(ctx context.Context, s *state.UserStore) []directory.Step {
	if n.Domain == nil || !slices.Contains(n.Tenants, s.GetTenant()) || !strings.EqualFold(s.GetName(), n.Name) {
		return nil
	}
	step := directory.Step{Step: "NTLM", OK: true, Detail: "the domain answers this node; NTLM is weak: let clients use Kerberos"}
	if err := n.Domain.Check(ctx, s.GetTenant(), n.Name); err != nil {
		step.OK = false
		step.Detail = err.Error()
		step.Fix = "winbindd must run on this node as a member of the domain (wbinfo -t), and the server's user must be in the group winbindd_priv"
	}
	return []directory.Step{step}
}
