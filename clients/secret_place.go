package clients

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// sendsSecret reports whether a client with this method sends the secret itself.
func sendsSecret(method oauth.AuthMethod) bool {
	return method == oauth.AuthSecretBasic || method == oauth.AuthSecretPost
}

// defaultAuthMethod gives a client without a method client_secret_basic (RFC 7591 §2), and lets it use the form
// too, because libraries differ in where they send a secret. It clears the options that the method has no use for.
func (r *Registration) defaultAuthMethod() {
	allowsForm := r.AuthMethod == ""
	if r.SecretPostAllowed != nil {
		allowsForm = *r.SecretPostAllowed
	}
	method := cmp.Or(oauth.AuthMethod(r.AuthMethod), oauth.AuthSecretBasic)
	r.AuthMethod = string(method)
	r.SecretPostAllowed = new(allowsForm && method == oauth.AuthSecretBasic)
	r.SecretTwiceAllowed = r.SecretTwiceAllowed && sendsSecret(method)
}

// ChooseMethodBy makes a method that a JSON merge patch names the client's only one, as it is for a new client.
// r is the patched registration.
func (r *Registration) ChooseMethodBy(patch map[string]json.RawMessage) {
	if patch["token_endpoint_auth_method"] != nil && patch["client_secret_post_allowed"] == nil {
		r.SecretPostAllowed = nil
	}
}

// takesSecretEitherWay reports whether the client may use both client_secret_basic and client_secret_post. The
// clients of developers' applications always may.
func takesSecretEitherWay(client *state.Client) bool {
	return sendsSecret(oauth.AuthMethod(client.GetAuthMethod())) && (client.GetSecretPostAllowed() || client.BelongsToApplication())
}

var errSecretExpired = oauth.InvalidClient.With("this client secret has expired; use the newer one, or ask the administrator to rotate it")

// verifySecret checks a secret from the header or the form. A wrong one gets the general invalid_client error.
// Once the secret has proved the client, the error names the cause.
func (a *Authenticator) verifySecret(ctx context.Context, v *state.View, client *state.Client, c *credentials) error {
	isLive, isKnown, err := a.matchSecret(ctx, v, client, c)
	proved := isKnown && mayLearnCause(v, client)
	switch {
	case err != nil:
		return err
	case c.sentTwice && (!proved || !client.GetSecretTwiceAllowed()):
		return errSeveralMethods
	case !proved:
		c.fault = "wrong client secret"
		return errRefused
	case !isLive:
		return errSecretExpired
	case client.GetAuthMethod() != string(c.method) && !takesSecretEitherWay(client) && !c.sentTwice:
		return errOtherMethod(client, c.method)
	case c.formID != "" && c.formID != c.id:
		return errOtherID
	}
	return a.checkAgentRuns(v, client)
}

// matchSecret is Keys.match for each reading of the presented secret, and for imported slow hashes.
func (a *Authenticator) matchSecret(
	ctx context.Context, v *state.View, client *state.Client, c *credentials,
) (isLive, isKnown bool, err error) {
	now := max(a.cfg.Now().UnixMilli(), v.Clock())
	found, isKnown, err := a.cfg.Keys.match(v, client, c.secret, now)
	if err == nil && !isKnown && c.rawSecret != "" { // only a chosen secret can contain + or %
		found, isKnown, err = a.cfg.Keys.match(v, client, c.rawSecret, now)
	}
	isLive, c.secretID = found != nil, found.GetId()
	if err == nil && !isLive && hasSlowHash(client) {
		isLive, err = a.verifySlowHash(ctx, v, client, c, now)
	}
	return isLive, isKnown || isLive, err
}
