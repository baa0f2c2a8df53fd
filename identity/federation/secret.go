package federation

import (
	"context"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/tokens/destination"
)

// secretLabel returns the encryption label that binds a stored client secret to its provider.
func secretLabel(p *state.IdentityProvider) string {
	return "identity provider/" + p.GetTenant() + "/" + p.GetName()
}

func (l *Broker) boundSecrets() destination.Secrets {
	return destination.Secrets{Sealer: l.cfg.Seal, Opener: l.cfg.OpenKept}
}

// secretDestination returns where a provider's client secret may be sent: the issuer and the origin of its
// token endpoint. The endpoint's path may change.
func secretDestination(p *state.IdentityProvider, tokenEndpoint string) destination.Set {
	return append(servertls.Authorities(p.GetTls()), "issuer "+p.GetIssuer(), "token endpoint at "+destination.OriginOf(tokenEndpoint))
}

// SetClientSecret encrypts the client secret and stores it in the identity provider p. The secret can then be
// sent only to this provider's server. old is the previous record, or nil. An empty secret keeps
// the secret of old, but gives a *validation.FieldError if the issuer or its CAs have changed.
func (l *Broker) SetClientSecret(ctx context.Context, v *state.View, old, p *state.IdentityProvider, secret string) error {
	kept := old.GetClientSecret()
	if secret == "" {
		if kept == "" || len(p.GetPrivateKey()) > 0 { // the key takes its place
			return nil
		}
		if old.GetIssuer() != p.GetIssuer() {
			return validation.Errorf("client_secret", "the provider's issuer has changed: send client_secret again, because the stored one is only for the old issuer")
		}
		if !servertls.Authorities(p.GetTls()).IsSubsetOf(servertls.Authorities(old.GetTls())) {
			return validation.Errorf("client_secret", "send client_secret again, because the stored one is only for the CAs that it was saved with")
		}
		p.ClientSecret = kept
		return nil
	}

	endpoint := p.GetIssuer()
	if d, err := l.discoverNow(ctx, p); err == nil {
		endpoint = d.Token
	}
	sealed, err := l.boundSecrets().Seal(v, secretLabel(p), secretDestination(p, endpoint), []byte(secret))
	if err != nil {
		return err
	}
	p.ClientSecret = sealed
	return nil
}

// discoverNow fetches a discovery document without the cache, so that a failure does not affect logins.
func (l *Broker) discoverNow(ctx context.Context, p *state.IdentityProvider) (*discovery, error) {
	data, err := outbound.BodyOf(l.fetchDiscovery(ctx, p))
	if err != nil {
		return nil, err
	}
	return readDiscovery(p, data)
}

// openSecret decrypts a provider's client secret. It fails if the secret was saved for a token endpoint on a
// different server.
func (l *Broker) openSecret(v *state.View, p *state.IdentityProvider, tokenEndpoint string) ([]byte, error) {
	plain, err := l.boundSecrets().Open(v, secretLabel(p), secretDestination(p, tokenEndpoint), p.GetClientSecret())
	switch {
	case errors.Is(err, destination.ErrMoved):
		return nil, fmt.Errorf("its token endpoint is at %.200q now, another server than when client_secret was saved; if that is right, send client_secret again", destination.OriginOf(tokenEndpoint))
	case err != nil:
		return nil, errors.New("the client secret that is stored for it can't be opened; set it again")
	}
	return plain, nil
}
