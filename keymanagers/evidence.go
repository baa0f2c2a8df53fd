package keymanagers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Evidence is what a server's answers show about a client's secret.
type Evidence int

// The results of TrySecret.
const (
	SecretUnknown Evidence = iota // the answers prove nothing
	SecretWorks
	SecretRefused // with invalid_client (RFC 6749 §5.2)
	SecretBlocked // with any other 401 or 403, which a firewall sends too
)

// IsDenied reports whether the secret was turned down, by the server or by something in front of it.
func (e Evidence) IsDenied() bool { return e == SecretRefused || e == SecretBlocked }

// Challenge is a call that authenticates as a client with the given secret, and changes nothing.
type Challenge func(ctx context.Context, secret seal.Secret) error

// grantErrors are the error codes that say nothing against the client's credentials (RFC 6749 §5.2, RFC 8707 §2).
var grantErrors = []string{
	"unauthorized_client", "invalid_grant", "invalid_scope", "invalid_target", "invalid_resource", "unsupported_grant_type",
}

// TrySecret finds out whether the server accepts c.Secret, also for a client without the client credentials grant.
// Servers differ in what they look at first, so any answer but a token counts only if the same call with a made-up
// secret gets another one. The error is set if the server could not be asked.
func TrySecret(ctx context.Context, connector Connector, c Client) (Evidence, error) {
	return trySecret(ctx, connector, c, false)
}

// ProveSecret is TrySecret for a secret that is to show whose the client is. A token is no proof of that if a made-up
// secret gets one too, as for a public client, or one for which Keyraft's certificate vouches.
func ProveSecret(ctx context.Context, connector Connector, c Client) (Evidence, error) {
	return trySecret(ctx, connector, c, true)
}

// trySecretAnywhere is TrySecret with the secret in the header and in the form, since a server may register one place
// and take only the other.
func trySecretAnywhere(ctx context.Context, connector Connector, c Client) (Evidence, error) {
	if c.UsesSecret() && Implements[Challenger](connector) {
		c.Settings = maps.Clone(c.Settings)
		delete(c.Settings, AuthMethod)
	}
	return TrySecret(ctx, connector, c)
}

// The setting that says how a client authenticates, and its values for a secret.
const (
	AuthMethod     = "token_endpoint_auth_method"
	SecretInHeader = "client_secret_basic"
	SecretInForm   = "client_secret_post"
)

// MachineGrant is the grant type by which a client gets a token for itself.
const MachineGrant = "client_credentials"

// UsesSecret reports whether the client authenticates by sending its secret.
func (c Client) UsesSecret() bool {
	return c.Secret != "" && slices.Contains([]string{"", SecretInHeader, SecretInForm}, c.Settings.Get(AuthMethod))
}

// tokenChallenges returns requests for a token: without scopes, and with the client's, because some servers need one.
func tokenChallenges(connector Connector, c Client) (all []Challenge) {
	issuer, ok := connector.(TokenIssuer)
	if !ok {
		return nil
	}
	add := func(scopes []string) {
		all = append(all, func(ctx context.Context, secret seal.Secret) error {
			with := c
			with.Secret = secret
			_, err := issuer.Token(ctx, with, scopes)
			return err
		})
	}
	if add(nil); len(c.Scopes) > 0 {
		add(c.Scopes)
	}
	return all
}

func trySecret(ctx context.Context, connector Connector, c Client, doubtsToken bool) (Evidence, error) {
	if !c.UsesSecret() {
		return SecretUnknown, nil
	}

	challenges := tokenChallenges(connector, c)
	tokenCalls := len(challenges)
	if challenger, ok := connector.(Challenger); ok {
		challenges = append(challenges, challenger.Challenges(c)...)
	}

	found := SecretUnknown
	for i, try := range challenges {
		answer := try(ctx, c.Secret)
		switch {
		case answer == nil && i < tokenCalls:
			if !doubtsToken {
				return SecretWorks, nil
			}
			if control := try(ctx, seal.NewSecret()); control == nil || IsOutage(ctx, control) {
				return SecretUnknown, control
			}
			return SecretWorks, nil
		case IsOutage(ctx, answer) && (found == SecretUnknown || !HasStatus(answer, http.StatusInternalServerError)):
			return SecretUnknown, answer
		case IsOutage(ctx, answer): // some servers stumble over a made-up grant
			return found, nil
		case answer == nil || slices.Contains(grantErrors, CodeOf(answer)):
			control := try(ctx, seal.NewSecret())
			if IsOutage(ctx, control) {
				return SecretUnknown, control
			}
			if RefusesClient(control) && (answer == nil || CodeOf(answer) != CodeOf(control)) {
				return SecretWorks, nil
			}
		}

		lacksGrant := i < tokenCalls && len(c.GrantTypes) > 0 && !slices.Contains(c.GrantTypes, MachineGrant)
		switch {
		case lacksGrant || !errors.Is(answer, ErrCredentials):
		case CodeOf(answer) == "invalid_client":
			found = SecretRefused
		case found == SecretUnknown:
			found = SecretBlocked
		}
	}
	return found, nil
}

// CodeOf returns the error code that a key manager has answered, or "".
func CodeOf(err error) string {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return ""
}

// RefusesClient reports whether err can be the answer to wrong credentials. Keycloak, Entra ID and Gitea also use
// unauthorized_client for that.
func RefusesClient(err error) bool {
	return errors.Is(err, ErrCredentials) || CodeOf(err) == "unauthorized_client"
}

// IsOutage reports whether a call has failed without a decision of the server.
func IsOutage(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() != nil || errors.Is(err, ErrUnreachable) || errors.Is(err, ErrBusy)
}

// Errors of DeleteClient.
var (
	ErrStillThere  = errors.New("the client still exists at the key manager")
	ErrUnconfirmed = errors.New("the client may still exist at the key manager")
)

// DeleteClient deletes a client, and returns nil only with evidence that it is gone. A 401 or 404 is none, because a
// wrong address or an outdated token gets the same answer. Nor is a refused secret, unless it was seen to work: it may
// have been replaced. The error wraps ErrStillThere, ErrUnconfirmed or a connector's error. To repeat the call, keep
// c.SecretWorked, which it sets.
func DeleteClient(ctx context.Context, connector Connector, c *Client) error {
	if Implements[StandIn](connector) {
		return connector.Delete(ctx, *c)
	}

	if !c.SecretWorked && !Implements[Lister](connector) { // an admin API can tell by itself that a client is gone
		before, err := trySecretAnywhere(ctx, connector, *c)
		if HasStatus(err, 0) { // the deletion would only wait as long again
			return err
		}
		c.SecretWorked = before == SecretWorks
	}

	answer := connector.Delete(ctx, *c)
	if IsOutage(ctx, answer) {
		return answer
	}

	secret, err := trySecretAnywhere(ctx, connector, *c)
	switch {
	case err != nil:
		return err
	case secret == SecretWorks:
		c.SecretWorked = true
		return withAnswer(fmt.Errorf("%w, and its secret still works; delete it there", ErrStillThere), answer)
	case answer != nil && !errors.Is(answer, ErrNoClient):
		return answer
	case answer == nil && c.SecretWorked && secret.IsDenied():
		return nil
	}

	switch _, err := connector.Read(ctx, *c); {
	case err == nil:
		return withAnswer(fmt.Errorf("%w; delete it there", ErrStillThere), answer)
	case !errors.Is(err, ErrNoClient):
		return err
	case c.SecretWorked && secret == SecretRefused:
		return nil
	case errors.Is(answer, ErrUnmanaged), errors.Is(err, ErrBadResponse):
		return withAnswer(fmt.Errorf("%w, and %s; look for it there", ErrUnconfirmed, explainDoubt(*c, secret)), answer)
	}

	if prober, ok := connector.(Prober); ok && Implements[Lister](connector) { // its "not found" counts if the admin API is really there
		if err := prober.ProbeConnection(ctx); !errors.Is(err, ErrNotTested) {
			return err
		}
	}
	return nil
}

// explainDoubt says why a client's secret does not show that the client is gone.
func explainDoubt(c Client, secret Evidence) string {
	switch {
	case !c.UsesSecret():
		return "Keyraft has no secret of it to try"
	case secret == SecretRefused:
		return "its secret was refused even before the deletion, so it may have another"
	}
	return "the answers to its secret prove nothing"
}

func withAnswer(err, answer error) error {
	if answer == nil {
		return err
	}
	return fmt.Errorf("%w. The answer to the deletion was: %v", err, answer)
}

// IsLost reports whether a client is gone, after a read of it has failed with readErr.
func IsLost(ctx context.Context, connector Connector, c Client, readErr error) (bool, error) {
	if !errors.Is(readErr, ErrNoClient) {
		return false, readErr
	}
	if Implements[Lister](connector) { // an admin API knows
		return true, nil
	}
	secret, err := trySecretAnywhere(ctx, connector, c)
	if secret == SecretUnknown || secret == SecretBlocked {
		return err == nil && !errors.Is(readErr, ErrUnmanaged), err
	}
	return secret == SecretRefused, nil
}

// FindNewSecret returns the secret in a server's answer about the client sent, if it replaces sent.Secret (RFC 7592
// §2.1, §2.2), and otherwise "". Some servers answer with a hash or a mask, which must not displace a secret that works.
func FindNewSecret(ctx context.Context, connector Connector, sent, answer Client) seal.Secret {
	if answer.Secret == "" || answer.Secret == sent.Secret {
		return ""
	}
	if old, _ := TrySecret(ctx, connector, sent); old == SecretWorks {
		sent.Secret = answer.Secret
		if next, _ := TrySecret(ctx, connector, sent); next.IsDenied() {
			return ""
		}
	}
	return answer.Secret
}

// rewriteClient sends a client back as its server has it, which may be less than Keyraft has once asked for.
func rewriteClient(ctx context.Context, connector Connector, c Client) (Client, error) {
	present, err := connector.Read(ctx, c)
	if err != nil {
		return Client{Management: present.Management}, err
	}
	c = c.WithAnswer(present)
	c.Scopes = present.Scopes
	answer, err := connector.Update(ctx, c)
	if answer.Management == nil {
		answer.Management = present.Management
	}
	answer.Secret = cmp.Or(answer.Secret, present.Secret) // a read may bring a new one too
	return answer, err
}

// ErrNoRotation means that the server has given a client no new secret.
var ErrNoRotation = errors.New("the key manager gives a client no new secret")

// RenewSecret gives a client a new secret. Without a call for that, it sends an update that changes nothing, since a
// server may answer one with a new secret (RFC 7592 §2.2). The caller must store the result's Management even after
// an error.
func RenewSecret(ctx context.Context, connector Connector, c Client) (Client, error) {
	if rotator, ok := connector.(SecretRotator); ok {
		return rotator.RotateSecret(ctx, c)
	}
	if c.Mapped { // its settings are not known here
		return Client{}, ErrNoRotation
	}
	answer, err := rewriteClient(ctx, connector, c)
	switch answer.Secret = FindNewSecret(ctx, connector, c, answer); {
	case answer.Secret != "":
		return answer, nil
	case IsOutage(ctx, err):
		return answer, err
	}
	return answer, ErrNoRotation
}

// WithAnswer returns c with what a server has said about it. Only the settings that c has are taken over.
func (c Client) WithAnswer(answer Client) Client {
	const limit = 256 // values of a list
	take := func(own *[]string, told []string) {
		if told != nil {
			*own = told[:min(len(told), limit)]
		}
	}
	take(&c.GrantTypes, answer.GrantTypes)
	take(&c.RedirectURIs, answer.RedirectURIs)
	take(&c.Scopes, answer.Scopes)
	settings := Settings{}
	for name, values := range c.Settings {
		take(&values, answer.Settings[name])
		settings[name] = values
	}
	c.Settings = settings
	if answer.Management != nil {
		c.Management = answer.Management
	}
	return c
}

// FindClientID looks up, by name, a client that an earlier attempt may have created. It returns "" if there
// is none or the connector cannot list clients.
func FindClientID(ctx context.Context, connector Connector, name string) (id string, err error) {
	lister, ok := connector.(Lister)
	if !ok {
		return "", nil
	}
	errFound := errors.New("found")
	err = lister.List(ctx, func(c Client) error {
		if c.Name != name {
			return nil
		}
		id = c.ID
		return errFound
	})
	if errors.Is(err, errFound) {
		err = nil
	}
	return id, err
}

// ReplaceLeakedSecret is RenewSecret, and also reports whether it has seen c.Secret stop working. Entra, and Keycloak with a
// rotation policy, keep the previous secret, so it may take a second renewal.
func ReplaceLeakedSecret(ctx context.Context, connector Connector, c Client) (next Client, hasEnded bool, err error) {
	try := func() Evidence {
		found, _ := trySecretAnywhere(ctx, connector, c) // no answer is no evidence
		return found
	}
	before := try()
	if next, err = RenewSecret(ctx, connector, c); err != nil {
		return next, false, err
	}
	if after := try(); after != SecretWorks {
		return next, before == SecretWorks && after == SecretRefused, nil
	}
	renewed := c
	if renewed.Secret = next.Secret; next.Management != nil {
		renewed.Management = next.Management
	}
	last, errLast := RenewSecret(ctx, connector, renewed)
	if last.Management == nil {
		last.Management = next.Management
	}
	if errLast != nil { // the first new secret must not get lost
		last.Secret = next.Secret
		last.ExpiresAt = next.ExpiresAt
	}
	return last, IsRefused(ctx, connector, c), nil
}

// IsRefused reports whether the server is seen to refuse c.Secret.
func IsRefused(ctx context.Context, connector Connector, c Client) bool {
	found, _ := trySecretAnywhere(ctx, connector, c)
	return found == SecretRefused
}
