package grants

import (
	"context"
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/tokens"
)

// recipientKey returns the public key for encrypting the client's access tokens. The key belongs to the
// resource server that the client is configured to encrypt for. It fails if that server is disabled or
// deleted, has no suitable key, or does not serve every value in audience.
func (p *Pipeline) recipientKey(ctx context.Context, v *state.View, client *state.Client, audience []string) (verify.EncryptionKey, error) {
	server := v.Client(client.GetTenant(), clients.EncryptionRecipient(client))
	if server == nil || server.GetDisabled() {
		return verify.EncryptionKey{}, oauth.InvalidTarget.Withf("the resource server %.120s, to whose key the client's access tokens are encrypted, was disabled or deleted; ask the client's owner", clients.EncryptionRecipient(client))
	}
	if !clients.ServesAudience(server, audience) {
		return verify.EncryptionKey{}, oauth.InvalidTarget.Withf("the client's access tokens are encrypted for %.120s; ask for a resource that is registered there, or for none", server.GetId())
	}
	if !mayAddress(client, server, audience) {
		return verify.EncryptionKey{}, oauth.InvalidTarget.Withf("this tenant has not allowed the shared client to get tokens for %.120s; ask its administrator to add that name to the client's resources", server.GetId())
	}
	keys, err := p.cfg.Clients.EncryptionKeys(ctx, server, client.GetAccessTokenEncryptedAlg())
	if err != nil {
		return verify.EncryptionKey{}, err
	}
	key, err := verify.FindEncryptionKey(keys, client.GetAccessTokenEncryptedAlg())
	if err != nil {
		return verify.EncryptionKey{}, oauth.InvalidTarget.Withf("the resource server %.120s has no key for %s any more; its owner must register one",
			server.GetId(), client.GetAccessTokenEncryptedAlg())
	}
	return key, nil
}

// canDecrypt reports whether the server of an audience can read the client's access tokens.
func canDecrypt(v *state.View, client *state.Client, audience string) bool {
	if client.GetAccessTokenEncryptedAlg() == "" {
		return true
	}
	server := v.Client(client.GetTenant(), clients.EncryptionRecipient(client))
	return clients.ServesAudience(server, []string{audience})
}

// mintEncrypted creates the access token as a signed JWT nested in a JWE (RFC 7519 §11.2, RFC 9068 §4).
func (p *Pipeline) mintEncrypted(ctx context.Context, v *state.View, client *state.Client, x *tokenRequest, out *Response) error {
	signed, err := p.cfg.Minter.AppendJWT(ctx, nil, v, &x.claims)
	if err != nil {
		return err
	}
	out.Token, err = tokens.EncryptTo(out.Token[:0], x.recipientKey, client.GetAccessTokenEncryptedAlg(),
		client.GetAccessTokenEncryptedEnc(), "JWT", signed)
	return err
}

// mayAddress reports whether client may get tokens for audience that are encrypted for the resource server
// `server`. Only clients shared by another tenant are restricted. Each audience must then be in the client's
// resources, or belong to server if the same tenant shares both.
func mayAddress(client, server *state.Client, audience []string) bool {
	if client.GetSharedBy() == "" {
		return true
	}
	sameOwner := server.GetSharedBy() == client.GetSharedBy()
	return !slices.ContainsFunc(audience, func(a string) bool {
		return !slices.Contains(client.GetResources(), a) && !(sameOwner && server.IsAudience(a))
	})
}
