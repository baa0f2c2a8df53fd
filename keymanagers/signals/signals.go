// Package signals lets key managers and identity providers end access here. It receives their logout tokens (OpenID
// Connect Back-Channel Logout) and their security events (OpenID Shared Signals, with CAEP and RISC), and keeps the
// streams on which those arrive (ADR 33).
package signals

import (
	"cmp"
	"context"
	"log/slog"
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
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/destination"
)

// The ID of a source is one of these prefixes and its name. Its endpoints lie below Path and that ID.
const (
	KeyManagers       = "key-managers/"
	IdentityProviders = "identity-providers/"
	Path              = "/signals/"
)

// The values of delivery.
const (
	Poll = "poll" // RFC 8936
	Push = "push" // RFC 8935
)

// Receiver receives the signals of all tenants. All exported fields are required. It is safe for concurrent use.
type Receiver struct {
	View     state.ViewFunc
	Propose  command.Propose
	Now      func() time.Time
	Issuer   func(v *state.View, tenant string) (string, error)
	Logins   *federation.Logins
	Outbound *outbound.Client
	Keys     *verify.RemoteSets // if it has a Fetch, that stands in for the network
	Secrets  destination.Secrets
	Log      *slog.Logger

	locations fetchcache.Cache[keysLocation] // by issuer
}

// Source is a key manager or an OpenID provider, as a sender of signals.
type Source struct {
	tenant, id    string
	issuers       []string
	tokenEndpoint string // "": by discovery
	settings      *state.Signals
	tls           *state.ServerTLS

	manager  *state.KeyManager // one of these two is set
	provider *state.IdentityProvider
}

// OfKeyManager returns m, which may be nil, as a Source.
func OfKeyManager(m *state.KeyManager) *Source {
	return &Source{
		tenant: m.GetTenant(), id: KeyManagers + m.GetName(), issuers: append([]string{m.GetIssuer()}, m.GetFurtherIssuers()...),
		tokenEndpoint: m.GetEndpoints().GetToken(), settings: m.GetSignals(), tls: m.GetTls(), manager: m,
	}
}

// OfProvider returns p, which may be nil, as a Source.
func OfProvider(p *state.IdentityProvider) *Source {
	return &Source{
		tenant: p.GetTenant(), id: IdentityProviders + p.GetName(), issuers: []string{p.GetIssuer()},
		settings: p.GetSignals(), tls: p.GetTls(), provider: p,
	}
}

// Find returns a tenant's source by ID, or nil. A global key manager is a source only in the tenant that owns it.
func Find(v *state.View, tenant, id string) *Source {
	if name, ok := strings.CutPrefix(id, KeyManagers); ok {
		if m := v.KeyManager(tenant, name); m.GetTenant() == tenant && m.GetIssuer() != "" {
			return OfKeyManager(m)
		}
	} else if p := v.IdentityProvider(tenant, strings.TrimPrefix(id, IdentityProviders)); p.GetKind() == federation.KindOIDC {
		return OfProvider(p)
	}
	return nil
}

// transmitter returns the issuer of the source's security events under these settings. At Okta that is the
// organization, and not the authorization server.
func (s *Source) transmitter(settings *state.Signals) string {
	return cmp.Or(settings.GetIssuer(), s.issuers[0])
}

// isSameIssuer ignores a final slash, which Google's events have and its tokens lack.
func isSameIssuer(a, b string) bool { return strings.TrimSuffix(a, "/") == strings.TrimSuffix(b, "/") }

func hasIssuer(issuers []string, issuer string) bool {
	return slices.ContainsFunc(issuers, func(known string) bool { return isSameIssuer(known, issuer) })
}

func (r *Receiver) clientFor(v *state.View, t *state.ServerTLS) (*outbound.Client, error) {
	return servertls.Dialer{Outbound: r.Outbound, Secrets: r.Secrets}.Open(v, t)
}

// isHeard reports whether the source exists and may end access. A disabled provider may not, because it could still
// disable linked users. A disabled key manager may, because its tokens count again once it is enabled.
func (s *Source) isHeard() bool { return s != nil && !s.provider.GetDisabled() }

// Status tells an administrator where a source sends its signals, and how its stream is doing.
type Status struct {
	LogoutURL   string   `json:"logout_url"`
	PushURL     string   `json:"push_url"`
	State       string   `json:"state"` // off, starting, enabled, paused, disabled or failing
	Error       string   `json:"error,omitempty"`
	StreamID    string   `json:"stream_id,omitempty"`
	Events      []string `json:"events_delivered,omitempty"`
	VerifiedAt  int64    `json:"verified_at,omitempty"` // Unix seconds, like LastEventAt
	LastEventAt int64    `json:"last_event_at,omitempty"`
	LastRefusal string   `json:"last_refusal,omitempty"`
}

// ReadStatus returns the status of a source. It asks no other server.
func (r *Receiver) ReadStatus(v *state.View, s *Source) (Status, error) {
	issuer, err := r.Issuer(v, s.tenant)
	if err != nil {
		return Status{}, err
	}

	base := oauth.EndpointURL(issuer, Path+s.id)
	out := Status{LogoutURL: base + "/logout", PushURL: base + "/events", State: "off"}
	if s.provider != nil {
		out.LogoutURL = oauth.EndpointURL(issuer, federation.BackchannelLogoutPath+s.provider.GetName())
	}
	if s.settings.GetDelivery() == "" || !s.isHeard() {
		return out, nil
	}

	stream, err := s.currentStream(v)
	out.State = stream.GetStatus()
	out.Error = stream.GetError()
	out.StreamID = stream.GetId()
	out.Events = stream.GetEvents()
	out.VerifiedAt = stream.GetVerifiedAt()
	out.LastEventAt = stream.GetLastEventAt()
	out.LastRefusal = stream.GetLastRefusal()
	if out.Error != "" {
		out.State = "failing"
	} else if out.State == "" {
		out.State = "starting"
	}
	return out, err
}

// currentStream returns the source's stream, or nil if the leader has not stored one for its present settings.
func (s *Source) currentStream(v *state.View) (*state.SignalStream, error) {
	stream, err := v.SignalStream(s.tenant, s.id)
	if !s.wants(stream) {
		stream = nil
	}
	return stream, err
}

// wants reports whether stream fits the settings of s. Either may be nil. A new secret keeps the stream.
func (s *Source) wants(stream *state.SignalStream) bool {
	identify := func(x *state.Signals) [4]string {
		return [4]string{x.GetDelivery(), x.GetClientId(), x.GetAudience(), x.GetPollUrl()}
	}
	return s != nil && stream.GetIssuer() == s.transmitter(s.settings) && identify(stream.GetSettings()) == identify(s.settings)
}

// rest waits, and reports false if ctx ends first.
func rest(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
