package signals

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/net/fetchcache"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/outside"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

const (
	// maxAge is how late a signal may arrive, in seconds.
	maxAge = 30 * 86_400
	// clockSkew is the lead that verify.Token.Check allows by itself, in seconds.
	clockSkew = 60
	// maxLead is how far a token that is sent to us may be dated ahead, in seconds. A polled one has maxAge instead, since it
	// comes straight from its issuer.
	maxLead = state.MaxSignalLead
	// anyAudience in logout_audiences stands for all clients of a key manager.
	anyAudience = "*"
)

// RefusedError means that a token will never be accepted. After any other error, its sender should try again.
type RefusedError struct {
	Code   string // of RFC 8935 §2.4
	Reason error  // an invalid_request
}

// Error returns the reason.
func (e *RefusedError) Error() string { return e.Reason.Error() }

// Unwrap returns the reason as an OAuth error.
func (e *RefusedError) Unwrap() error { return e.Reason }

// Body returns the refusal in the form of RFC 8935 §2.3.
func (e *RefusedError) Body() map[string]string {
	text := e.Error()
	if reason, ok := errors.AsType[*oauth.Error](e.Reason); ok {
		text = reason.Description()
	}
	return map[string]string{"err": e.Code, "description": text}
}

func refuse(reason error) error { return &RefusedError{"invalid_request", reason} }

var (
	errNoKeys    = oauth.TemporarilyUnavailable.With("the sender's keys cannot be fetched now; send the token again later").WithRetryAfter(5)
	errNoStream  = oauth.TemporarilyUnavailable.With("the stream is not set up yet; send the token again later").WithRetryAfter(5)
	errNoUsers   = refuse(oauth.InvalidRequest.With("it has no effect, because this key manager's tokens name no user; name a session, or set its subject_claim"))
	errAhead     = refuse(oauth.InvalidRequest.With("an event from the future enables no account; compare the clocks"))
	errSignature = &RefusedError{"invalid_key", oauth.InvalidRequest.With("the token is not signed with any key that its issuer publishes")}
)

// ReceiveLogout verifies a logout token of s, which may be nil, and returns once its effect is committed. A replay
// succeeds and changes nothing. v must be linearizable. See RefusedError.
func (r *Receiver) ReceiveLogout(ctx context.Context, v *state.View, s *Source, token string) error {
	if !s.isHeard() || s.manager != nil && len(s.settings.GetLogoutAudiences()) == 0 {
		return refuse(oauth.InvalidRequest.With("no logout tokens are expected here; compare the name, and for a key manager set signals.logout_audiences"))
	}
	want := expectation{source: s, issuers: s.issuers, audiences: s.settings.GetLogoutAudiences(), arrivedAt: r.Now(), lead: maxLead}
	if s.provider != nil {
		want.audiences = []string{s.provider.GetClientId()}
	}
	want.takesAny = slices.Contains(s.settings.GetLogoutAudiences(), anyAudience)
	claims, err := r.verifyToken(ctx, v, want, token)
	if err != nil {
		return err
	}
	m, err := readLogout(claims)
	if err != nil {
		return refuse(err)
	}
	return r.apply(ctx, s, m)
}

// ReceivePushed is ReceiveLogout for a security event token (RFC 8935).
func (r *Receiver) ReceivePushed(ctx context.Context, v *state.View, s *Source, token string) error {
	if !s.isHeard() || s.settings.GetDelivery() != Push {
		return &RefusedError{"access_denied", oauth.InvalidRequest.With("no events are expected here; compare the name, and set signals.delivery to push")}
	}
	m, err := r.verifyEvents(ctx, v, s, token, r.Now())
	if err != nil {
		return err
	}
	return r.apply(ctx, s, m)
}

func (r *Receiver) verifyEvents(ctx context.Context, v *state.View, s *Source, token string, arrivedAt time.Time) (*message, error) {
	stream, err := s.currentStream(v)
	if err != nil {
		return nil, err
	}

	want := expectation{source: s, audiences: stream.GetAudiences(), keysURL: stream.GetJwksUri(), arrivedAt: arrivedAt, lead: maxLead}
	if s.settings.GetDelivery() != Push {
		want.lead = maxAge
	}
	want.issuers = append(slices.Clip(s.issuers), s.transmitter(s.settings))
	if given := s.settings.GetAudience(); given != "" {
		want.audiences = []string{given}
	}
	if len(want.audiences) == 0 {
		return nil, errNoStream
	}

	claims, err := r.verifyToken(ctx, v, want, token)
	if errors.Is(err, errSignature) { // the transmitter may have keys elsewhere than the leader last saw
		at, fetchErr := r.refetchKeysURL(ctx, v, s, arrivedAt)
		if fetchErr != nil {
			return nil, errNoKeys
		}
		if at != want.keysURL {
			want.keysURL = at
			claims, err = r.verifyToken(ctx, v, want, token)
		}
	}
	if err != nil {
		return nil, err
	}

	m, err := readEvents(claims, want.issuers)
	if err != nil {
		return nil, refuse(err)
	}
	m.stream = s.id
	return m, nil
}

// keysLocation is the outcome of one look at a transmitter's metadata.
type keysLocation struct {
	url     string
	err     error
	triedAt time.Time
}

// refetchKeysURL returns the jwks_uri in a transmitter's metadata, or "". It fetches at most once a second.
func (r *Receiver) refetchKeysURL(ctx context.Context, v *state.View, s *Source, since time.Time) (string, error) {
	current := func(l keysLocation) bool { return since.Sub(l.triedAt) < time.Second }
	issuer := s.transmitter(s.settings)
	key := fetchcache.Key{Tenant: s.tenant, URL: issuer + " " + servertls.Variant(s.tls)}
	l, err := r.locations.Get(ctx, key, current, func(old keysLocation) (keysLocation, error) {
		client, err := r.clientFor(v, s.tls)
		if err != nil {
			return old, err
		}
		found, err := caller{client}.fetchMetadata(ctx, issuer)
		return keysLocation{found.JWKS, err, r.Now()}, nil
	})
	if err != nil {
		return l.url, err
	}
	return l.url, l.err
}

// expectation says from whom and for whom a token must be.
type expectation struct {
	source    *Source
	issuers   []string
	audiences []string
	takesAny  bool   // audience
	keysURL   string // "": the keys of the source's other tokens
	arrivedAt time.Time
	lead      int64 // how far it may be dated ahead, in seconds
}

func (r *Receiver) verifyToken(ctx context.Context, v *state.View, want expectation, text string) (*verify.Claims, error) {
	t, err := verify.Parse(text)
	if err != nil {
		return nil, refuse(oauth.InvalidRequest.Withf("the token is not accepted: %s", err))
	}
	claims := t.Claims
	if !hasIssuer(want.issuers, claims.Issuer) {
		return nil, &RefusedError{"invalid_issuer", oauth.InvalidRequest.With("the token's iss is not the issuer that is registered under this name; for events from another issuer, set signals.issuer")}
	}
	if !slices.ContainsFunc(claims.Audience, func(aud string) bool { return want.takesAny || slices.Contains(want.audiences, aud) }) {
		return nil, &RefusedError{"invalid_audience", oauth.InvalidRequest.With("the token's aud names no client or stream that is registered under this name")}
	}
	if err := r.verifySignature(ctx, v, want, t); err != nil {
		return nil, err
	}
	if claims.IssuedAt == 0 {
		return nil, refuse(oauth.InvalidRequest.With("the token needs iat"))
	}
	end := claims.IssuedAt + maxAge // an event has no exp
	t.Claims.Expires = min(cmp.Or(claims.Expires, end), end)
	t.Claims.IssuedAt -= want.lead - clockSkew
	t.Claims.NotBefore -= want.lead - clockSkew
	if err := t.Check(verify.Expect{Now: max(r.Now().Unix(), v.Clock()/1000)}); err != nil {
		return nil, refuse(oauth.InvalidRequest.Withf("the token is not accepted: %s", err))
	}
	return &claims, nil
}

// verifySignature returns errSignature only for pinned keys, or for keys that were fetched after the token arrived.
func (r *Receiver) verifySignature(ctx context.Context, v *state.View, want expectation, t *verify.Token) (err error) {
	s := want.source
	from := r.keySource(v, s, want.keysURL)
	if s.manager != nil {
		from.Variant += v.KeysVersion(s.tenant, s.manager.GetIssuer())
		stored := v.KeyManagerKeys(s.tenant, s.manager.GetName())
		published := gatewayform.Manager(s.manager, stored, nil)
		set, _ := verify.ReadJWKS(published.JWKS) // there may be none yet
		if slices.ContainsFunc(set.Keys, func(k verify.Key) bool { return (published.Pinned || k.ID == t.Header.KeyID) && t.Verify(k) == nil }) {
			return nil
		}

		pinned := published.Pinned && s.settings.GetIssuer() == "" // a separate transmitter has its own keys
		if from.URL = cmp.Or(from.URL, keymanagers.KeysURL(s.manager)); from.URL == "" || pinned {
			return errSignature
		}
	} else if from.URL == "" {
		if from.URL, err = r.Logins.KeysURL(ctx, s.provider); err != nil {
			return errNoKeys.Because("the provider's discovery document is unavailable")
		}
	}

	if set, err := r.Keys.GetKeySetFrom(ctx, from, t.Header.KeyID); err == nil {
		if _, err := set.Verify(t, s.signingAlg()); err == nil {
			return nil
		}
	}

	set, err := r.Keys.GetKeySetSince(ctx, from, want.arrivedAt)
	if err != nil {
		return errNoKeys
	}
	if _, err := set.Verify(t, s.signingAlg()); err != nil {
		return errSignature
	}
	return nil
}

// signingAlg returns the algorithm of the source's keys that name none, or "".
func (s *Source) signingAlg() string {
	return cmp.Or(s.manager.GetSigningAlg(), s.provider.GetSigningAlg())
}

func (r *Receiver) keySource(v *state.View, s *Source, url string) verify.Source {
	from := verify.Source{Tenant: s.tenant, URL: url, Variant: servertls.Variant(s.tls), Fetch: r.Keys.Fetch}
	if from.Fetch != nil {
		return from
	}
	from.Fetch = func(ctx context.Context, url string, limit int64) ([]byte, error) {
		client, err := r.clientFor(v, s.tls)
		if err != nil {
			return nil, err
		}
		body, err := client.Get(ctx, url, limit)
		return body, outbound.Explain(url, err)
	}
	return from
}

// apply commits the effects of a message, and only then records it as received. So a failure loses nothing.
func (r *Receiver) apply(ctx context.Context, s *Source, m *message) error {
	v, err := r.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	id := state.SourceMarker(s.issuers[0], s.id+" "+m.stream, m.id)
	if isReplay, err := v.IsConsumed(s.tenant, state.SignalKind, id); isReplay || err != nil {
		return err
	}

	// A time beyond maxLead would outrank all events until then. So a revocation counts as of that limit, and nobody is enabled.
	latest := max(r.Now().Unix(), v.Clock()/1000) + maxLead
	var refusal error
	for _, signal := range m.signals {
		if signal.At > latest && signal.Effect == federation.EnableAccount {
			refusal = errAhead
			continue
		}
		signal.At = min(signal.At, latest)
		if s.provider != nil {
			err = r.Logins.Apply(r.Logins.AsProvider(ctx, s.provider), v, s.provider, signal)
		} else {
			err = r.revokeTokens(ctx, s.manager, signal)
		}
		if err != nil {
			return err
		}
	}

	if err := checkEffect(s, m); err != nil { // only now, since some tokens may name a user after all
		return err
	}
	err = r.Propose.Commit(ctx, &command.RecordSignal{
		Tenant: s.tenant, Id: id, ExpiresAt: m.keepUntil + state.RevocationGrace, Source: m.stream, Verifies: m.verifies,
	})
	if err != nil {
		return err
	}
	return refusal // recorded all the same, or a replay could outrank a later revocation
}

// revokeTokens revokes a key manager's tokens from up to the time of its signal, and those exchanged from them.
func (r *Receiver) revokeTokens(ctx context.Context, m *state.KeyManager, s federation.Signal) error {
	if s.Effect == federation.EnableAccount {
		return nil
	}
	kind, targets := verify.KindSubject, slices.Compact([]string{s.Subject, s.Email, strings.ToLower(s.Email)})
	targets = slices.DeleteFunc(targets, func(name string) bool { return name == "" })
	if s.Session != "" { // a token without sid may come from that session
		for i, name := range targets {
			targets[i] = outside.SessionsOf(name)
		}
		kind, targets = verify.KindSession, append(targets, s.Session)
	}
	ctx = audit.WithOrigin(ctx, audit.Origin{Tenant: m.GetTenant(), Actor: "key manager " + m.GetName(), Counted: s.Session != ""})
	for _, target := range targets {
		c := &command.Revoke{
			Tenant: m.GetTenant(), KeyManager: m.GetName(), TargetKind: kind, Target: target, IssuedBefore: s.At, Signalled: true,
		}
		if err := r.Propose.Commit(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// checkEffect refuses a message that no token of the source can match.
func checkEffect(s *Source, m *message) error {
	ends := func(signal federation.Signal) bool { return signal.Effect != federation.EnableAccount }
	namesSession := func(signal federation.Signal) bool { return signal.Session != "" }
	needsUser := slices.ContainsFunc(m.signals, ends) && !slices.ContainsFunc(m.signals, namesSession)
	if needsUser && !s.manager.NamesUsers() {
		return errNoUsers
	}
	return nil
}
