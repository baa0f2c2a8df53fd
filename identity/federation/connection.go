package federation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity/servertls"
	"github.com/keyraft/keyraft/internal/crypto/privatekey"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens/destination"
)

func (l *Broker) dialer() servertls.Dialer {
	return servertls.Dialer{Outbound: l.cfg.Outbound, Secrets: l.boundSecrets()}
}

// SetTLS validates a provider's TLS settings and stores them in p. old is the previous record, or nil. signalsMoved says
// that its signals, which use these settings too, get a new address. Bad input gives a *validation.FieldError.
func (l *Broker) SetTLS(v *state.View, old, p *state.IdentityProvider, in servertls.Settings, signalsMoved bool) (err error) {
	moved := signalsMoved || p.GetIssuer() != old.GetIssuer() || p.GetMetadataUri() != old.GetMetadataUri()
	if p.Tls, err = l.dialer().Prepare(v, in, old.GetTls(), moved); err != nil {
		return err
	}
	if p.GetTls() != nil && len(p.GetMetadata()) > 0 {
		return validation.Errorf("metadata", "ca_certificates and client_certificate serve to fetch it; give its URL, or remove them")
	}
	return nil
}

func (l *Broker) clientFor(ctx context.Context, p *state.IdentityProvider) (*outbound.Client, error) {
	if p.GetTls() == nil {
		return l.cfg.Outbound, nil
	}
	v, err := l.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, err
	}
	return l.dialer().Open(v, p.GetTls())
}

// fetch gets a document of the provider. Its error is only for administrators and the log.
func (l *Broker) fetch(
	ctx context.Context, p *state.IdentityProvider, format outbound.Format, at string, limit int64,
) (*outbound.Response, error) {
	client, err := l.clientFor(ctx, p)
	if err != nil {
		return nil, err
	}
	resp, err := client.GetDocument(ctx, format, at, limit, outbound.Access{})
	return resp, outbound.Explain(at, err)
}

func (l *Broker) call(ctx context.Context, p *state.IdentityProvider, req outbound.Request) (*outbound.Response, error) {
	client, err := l.clientFor(ctx, p)
	if err != nil {
		return nil, err
	}
	resp, err := client.Call(ctx, req)
	if errors.Is(err, outbound.ErrTooLarge) {
		return nil, fmt.Errorf("%w: it may have %d KiB; let the provider send fewer groups or claims", err, req.Limit>>10)
	}
	return resp, err
}

// cacheKey keeps a document that one provider's CAs have vouched for from all providers with other CAs.
func cacheKey(p *state.IdentityProvider, at string) string {
	return at + " " + servertls.Variant(p.GetTls())
}

func (l *Broker) keySource(p *state.IdentityProvider, d *discovery) verify.Source {
	fetch := func(ctx context.Context, at string, limit int64) ([]byte, error) {
		return outbound.BodyOf(l.fetch(ctx, p, outbound.JSON, at, limit))
	}
	return verify.Source{Tenant: p.GetTenant(), URL: d.JWKS, Variant: servertls.Variant(p.GetTls()), Fetch: fetch}
}

// keyDestination says who may get assertions. Their audience is the issuer or the endpoint that gets them, so that need not count.
func keyDestination(p *state.IdentityProvider) destination.Set {
	return append(servertls.Authorities(p.GetTls()), "issuer "+p.GetIssuer())
}

func privateKeyLabel(p *state.IdentityProvider) string { return secretLabel(p) + "/private key" }

// SetPrivateKey seals the key for client assertions into p. given is the member private_key of a request: if it is
// missing, the key of old is kept, and "" removes it. Bad input gives a *validation.FieldError.
func (l *Broker) SetPrivateKey(v *state.View, old, p *state.IdentityProvider, given json.RawMessage) error {
	text, isKept, err := servertls.ReadSecret("private_key", given)
	switch {
	case err != nil:
		return err
	case isKept && len(old.GetPrivateKey()) > 0:
		if p.PrivateKey = old.GetPrivateKey(); !keyDestination(p).IsSubsetOf(keyDestination(old)) {
			return validation.Errorf("private_key", "send it again, because the stored one is only for the issuer and the CAs that it was saved with")
		}
		return nil
	case text == "":
		return nil
	case p.GetKind() != KindOIDC:
		return validation.Errorf("private_key", "only for OpenID Connect providers")
	}
	if _, err := privatekey.Parse(text); err != nil {
		return validation.Errorf("private_key", "%v", err)
	}
	sealed, err := l.boundSecrets().Seal(v, privateKeyLabel(p), keyDestination(p), []byte(text))
	p.PrivateKey = []byte(sealed)
	return err
}

func (l *Broker) openPrivateKey(v *state.View, p *state.IdentityProvider) (*privatekey.Key, error) {
	text, err := l.boundSecrets().Open(v, privateKeyLabel(p), keyDestination(p), string(p.GetPrivateKey()))
	if err != nil {
		return nil, errors.New("the private key that is stored for it can't be opened; set it again")
	}
	key, err := privatekey.Parse(string(text))
	if err != nil {
		return nil, err
	}
	key.ID = cmp.Or(p.GetPrivateKeyId(), key.ID)
	return key, nil
}
