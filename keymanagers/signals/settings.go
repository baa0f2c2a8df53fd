package signals

import (
	"cmp"
	"encoding/json"
	"strings"
	"unicode"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens/destination"
)

// Limits in bytes.
const (
	maxName   = 512
	maxURL    = 2048
	maxSecret = 8 << 10
)

// Settings is the member "signals" of a key manager or an identity provider. A secret is written as a string, and
// read as {"set":true}.
type Settings struct {
	Delivery        string          `json:"delivery,omitempty"`
	Issuer          string          `json:"issuer,omitempty"`
	ClientID        string          `json:"client_id,omitempty"`
	ClientSecret    json.RawMessage `json:"client_secret,omitempty"`
	Scope           string          `json:"scope,omitempty"`
	BearerToken     json.RawMessage `json:"bearer_token,omitempty"`
	Audience        string          `json:"audience,omitempty"`
	PollURL         string          `json:"poll_url,omitempty"`
	LogoutAudiences []string        `json:"logout_audiences,omitempty"`
}

// SettingsOf returns stored settings without their secrets, or nil for nil.
func SettingsOf(s *state.Signals) *Settings {
	if s == nil {
		return nil
	}
	hide := func(sealed string) json.RawMessage {
		if sealed == "" {
			return nil
		}
		return json.RawMessage(`{"set":true}`)
	}
	return &Settings{
		Delivery: s.GetDelivery(), Issuer: s.GetIssuer(), ClientID: s.GetClientId(), ClientSecret: hide(s.GetClientSecret()), Scope: s.GetScope(),
		BearerToken: hide(s.GetBearerToken()), Audience: s.GetAudience(), PollURL: s.GetPollUrl(), LogoutAudiences: s.GetLogoutAudiences(),
	}
}

// AddsAddress reports whether the settings name a server that old does not. Both may be nil.
func (in *Settings) AddsAddress(old *state.Signals) bool {
	added := func(address, before string) bool { return address != "" && address != before }
	return in != nil && (added(in.Issuer, old.GetIssuer()) || added(in.PollURL, old.GetPollUrl()))
}

// Prepare validates new settings of s, and returns them for storage. It keeps those secrets of old that they need and
// leave out. in, old and the result may be nil. A bad setting gives a *validation.FieldError.
func (r *Receiver) Prepare(v *state.View, s *Source, in *Settings, old *state.Signals) (out *state.Signals, err error) {
	if in == nil {
		return out, nil
	}
	if err := r.checkSettings(s, in); err != nil {
		return nil, err
	}

	out = &state.Signals{
		Delivery: in.Delivery, ClientId: in.ClientID, Scope: in.Scope, Audience: in.Audience, PollUrl: in.PollURL,
		LogoutAudiences: in.LogoutAudiences, Issuer: in.Issuer,
	}
	stream := s.newStream(out)

	needsCredential := in.Delivery == Poll || in.Delivery == Push && in.Audience == ""
	hasToken := isText(in.BearerToken) || needsCredential && old.GetBearerToken() != ""
	switch {
	case in.ClientID != "" && isText(in.BearerToken):
		err = validation.Errorf("signals.bearer_token", "give either a bearer_token or a client_id")
	case in.ClientID != "":
		out.ClientSecret, err = r.sealSecret(v, stream, "client_secret", in.ClientSecret, old.GetClientSecret())
	case isText(in.ClientSecret), needsCredential && !hasToken:
		err = validation.Errorf("signals.client_id", "give the client_id and client_secret of a client that may use streams there, or a bearer_token")
	case hasToken:
		out.BearerToken, err = r.sealSecret(v, stream, "bearer_token", in.BearerToken, old.GetBearerToken())
	}
	return out, err
}

func isText(value json.RawMessage) bool { return len(value) > len(`""`) && value[0] == '"' }

func (r *Receiver) checkSettings(s *Source, in *Settings) error {
	pollsByHand := in.Delivery == Poll && in.Audience != ""
	switch {
	case s.issuers[0] == "" || s.provider.GetKind() == federation.KindSAML:
		return validation.Errorf("signals", "only OpenID Connect providers, and external key managers with an issuer, send signals")
	case in.Delivery != "" && in.Delivery != Poll && in.Delivery != Push:
		return validation.Errorf("signals.delivery", "%s or %s", Poll, Push)
	case max(len(in.ClientID), len(in.Scope), len(in.Audience), len(in.Issuer)) > maxName || len(in.PollURL) > maxURL:
		return validation.Errorf("signals", "issuer, client_id, scope and audience may have %d bytes, and poll_url %d", maxName, maxURL)
	case in.Delivery != "" && pollsByHand != (in.PollURL != ""):
		return validation.Errorf("signals.poll_url", "it goes together with audience and the delivery poll; without both, this server creates the stream")
	case s.provider != nil && len(in.LogoutAudiences) > 0:
		return validation.Errorf("signals.logout_audiences", "only for key managers; a provider's logout tokens must name its client_id")
	}
	if err := r.Outbound.Check(in.PollURL); err != nil && in.PollURL != "" {
		return validation.Errorf("signals.poll_url", "%v", err)
	}
	if err := r.Outbound.Check(in.Issuer); err != nil && in.Issuer != "" {
		return validation.Errorf("signals.issuer", "%v", err)
	}
	if err := r.Outbound.Check(cmp.Or(in.Issuer, s.issuers[0])); err != nil && in.Delivery != "" {
		return validation.Errorf("issuer", "%v", err)
	}
	return keymanagers.CheckNameList("signals.logout_audiences", in.LogoutAudiences, maxName)
}

func (r *Receiver) sealSecret(v *state.View, stream *state.SignalStream, name string, given json.RawMessage, kept string) (string, error) {
	var secret string
	var placeholder struct{ Set bool }
	malformed := len(given) > 0 && json.Unmarshal(given, &secret) != nil && json.Unmarshal(given, &placeholder) != nil
	switch {
	case malformed, len(secret) > maxSecret, strings.ContainsFunc(secret, unicode.IsControl), secret+kept == "":
		return "", validation.Errorf("signals."+name, "give a text of at most %d bytes without control characters", maxSecret)
	case secret != "":
		return r.Secrets.Seal(v, secretLabel(stream, name), destinationOf(stream), []byte(secret))
	}

	if _, err := r.Secrets.Open(v, secretLabel(stream, name), destinationOf(stream), kept); err != nil {
		return "", validation.Errorf("signals."+name, "send this secret again, because the stored one is only for the addresses and CAs that it was given with")
	}
	return kept, nil
}

func (s *Source) newStream(settings *state.Signals) *state.SignalStream {
	stream := &state.SignalStream{Tenant: s.tenant, Source: s.id, Issuer: s.transmitter(settings), Settings: settings, Tls: s.tls}
	if stream.GetIssuer() == s.issuers[0] { // another transmitter has its own
		stream.TokenEndpoint = s.tokenEndpoint
	}
	return stream
}

func secretLabel(stream *state.SignalStream, name string) string {
	return "signals\x00" + stream.GetTenant() + "\x00" + stream.GetSource() + "\x00" + name
}

// destinationOf lists the settings that decide who gets a stream's secret, or a token that was issued for it.
func destinationOf(stream *state.SignalStream) destination.Set {
	return append(servertls.Authorities(stream.GetTls()),
		"issuer "+stream.GetIssuer(), "token "+stream.GetTokenEndpoint(), "poll "+stream.GetSettings().GetPollUrl())
}
