package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/keyraft/keyraft/keymanagers"
)

// ownClient returns Keyraft's own client at the server if that stands in for a developer's, and otherwise "".
func (l *life) ownClient() string {
	if own, ok := l.connector.(keymanagers.OwnTokenIssuer); ok && l.client.ID == "" && !l.in.IsGuest {
		return own.OwnClientID()
	}
	return ""
}

// issue gets a token for the client, or without one for Keyraft's own.
func (l *life) issue(ctx context.Context, scopes []string) (keymanagers.Token, error) {
	if l.ownClient() != "" {
		return l.connector.(keymanagers.OwnTokenIssuer).OwnToken(ctx, l.client.Resource, scopes)
	}
	return l.connector.(keymanagers.TokenIssuer).Token(ctx, l.client, scopes)
}

// getToken gets a token for the client.
func (l *life) getToken(ctx context.Context) {
	const step = stepAccessToken
	own, ok := l.ownClient(), keymanagers.Implements[keymanagers.TokenIssuer](l.connector)
	switch {
	case l.client.ID == "" && own == "":
		l.skip(bringClient, "there is no client", step)
		return
	case !ok:
		l.skip("give the check an access token", "the connector asks for no tokens", step)
		return
	case l.isOurs && !l.offersMachines() && !slices.Contains(l.client.GrantTypes, keymanagers.MachineGrant):
		l.skip(bringClient, "the client lacks the client credentials grant", step)
		return
	}

	var err error
	l.settle(ctx, func() bool {
		err = l.askForToken(ctx)
		return !l.isOurs || !keymanagers.RefusesClient(err)
	})
	if own == "" && keymanagers.RefusesClient(err) && l.tryOtherMethod(ctx, err) {
		err = nil
	}
	if err != nil && own != "" {
		l.skip(bringClient, fmt.Sprintf("there is no client, and Keyraft's own gets no token: %v", err), step)
		return
	}

	if err == nil {
		l.machine = newSample(l.token, cmp.Or(own, l.client.ID), l.asked)
		f := l.add(step, WorksYes, "", "the client got a token for the scopes %v", l.asked)
		if own != "" {
			f.Detail = fmt.Sprintf("there is no other client, so Keyraft's own got a token for the scopes %v", l.asked)
		}
		if l.client.Resource != "" {
			f.Detail += " and the resource " + l.client.Resource
		}
		if !l.offersMachines() && !slices.Contains(l.published.GrantTypes, keymanagers.MachineGrant) { // else the administrator has removed it
			patch := map[string]any{"grant_types": append(slices.Clone(l.draft.GetGrantTypes()), keymanagers.MachineGrant)}
			l.out.addNote("grant_types", adviceToSave(patch), "developers cannot choose %s, which the server has but does not publish", keymanagers.MachineGrant)
			l.out.last().Settings = patch
		}
		return
	}

	const fix = "let the client use the client credentials grant, and name scopes that it may have"
	mayLackScope := keymanagers.CodeOf(err) == "invalid_scope" && !l.hasUser()
	switch secret, _ := keymanagers.TrySecret(ctx, l.connector, l.client); {
	case secret == keymanagers.SecretWorks && !l.isOurs && mayLackScope:
		const fix = "name a scope that the client may have; if it is only for users, give the check another one"
		f := l.add(step, WorksNo, fix, "the client's secret is right, but it gets no token: %v", err)
		f.Command = l.checkAgain(scopeFlag)
	case secret == keymanagers.SecretWorks && !l.isOurs:
		l.isForUsers = true
		l.add(step, WorksNo, bringUser, "the client's secret is right, but it gets no token for itself: %v", err)
	case secret.IsDenied() && !l.isOurs:
		l.fail(step, "look at the client's ID and secret", "the server does not know this client with this secret: %v", err)
	case !l.offersMachines(), !l.isOurs && l.hasUser():
		l.isForUsers = !l.isOurs
		l.add(step, WorksNo, bringUser, "the client gets no token for itself: %v", err)
	default:
		l.fail(step, fix, "the client gets no token: %v", err)
	}
}

// hasUser reports whether the check was given a user's sign-in or tokens.
func (l *life) hasUser() bool { return l.ticket != nil || l.in.Token != "" }

// askForToken sets l.token. Without scopes from the request, it tries those that are likely to work.
func (l *life) askForToken(ctx context.Context) (err error) {
	tries := [][]string{without(l.in.Scopes, userScopes...)} // those are for the sign-in
	if len(tries[0]) == 0 {
		tries = nil
		for _, scope := range keymanagers.Union(l.asked, l.likelyScopes()) {
			tries = append(tries, []string{scope})
		}
		tries = append(tries, nil)
	}
	resources := []string{""} // some servers issue JWTs only for a resource, and others refuse the parameter
	if resource := l.resource(); resource != "" {
		resources = []string{resource, ""}
	}

	for _, l.client.Resource = range resources {
		for _, l.asked = range tries {
			if l.token, err = l.issue(ctx, l.asked); err == nil || keymanagers.IsOutage(ctx, err) {
				return err
			}
		}
	}
	return err
}

// withOtherMethod returns the client with its secret in the form instead of the header, or the other way round.
func withOtherMethod(c keymanagers.Client) keymanagers.Client {
	method := keymanagers.SecretInForm
	if c.Settings.Get(keymanagers.AuthMethod) == keymanagers.SecretInForm {
		method = keymanagers.SecretInHeader
	}

	settings := keymanagers.Settings{}
	maps.Copy(settings, c.Settings)
	settings[keymanagers.AuthMethod] = []string{method}
	c.Settings = settings
	return c
}

// tryOtherMethod asks for a token with the secret in the other place, and keeps that method if it works. Some servers do not decode
// the header (RFC 6749 §2.3.1), so they refuse a secret with symbols there.
func (l *life) tryOtherMethod(ctx context.Context, refusal error) bool {
	const step = "client_secret"
	client := l.client
	if !client.UsesSecret() {
		return false
	}
	l.client = withOtherMethod(client)
	if l.askForToken(ctx) != nil {
		l.client = client
		return false
	}

	method := l.client.Settings.Get(keymanagers.AuthMethod)
	detail := fmt.Sprintf("the server takes the client's secret only with %s, and otherwise answers: %v", method, refusal)
	if !l.isOurs {
		l.out.addNote(step, "let its application use "+method, "%s", detail)
		return true
	}

	var change patch
	if l.draft.GetType() == keymanagers.GenericType && l.in.Settings[keymanagers.AuthMethod] == nil {
		change = l.trySettings([]keymanagers.Settings{{keymanagers.AuthMethod: {method}}}, func() bool {
			err := l.connector.(keymanagers.Prober).ProbeConnection(ctx) // the setting counts for Keyraft's own client too
			return err == nil || errors.Is(err, keymanagers.ErrNotTested)
		})
	}
	if change == nil {
		l.out.addNote(step, "tell developers to choose "+method+" as the "+keymanagers.AuthMethod+" of their keys", "%s", detail)
		return true
	}
	l.propose(step, change, "%s", detail)
	return true
}

// borrowOwnToken lets Keyraft's own client stand in for a machine if the given client is one for users, so that her token has
// something to be compared with.
func (l *life) borrowOwnToken(ctx context.Context) {
	if !l.isForUsers || l.user.token == "" {
		return
	}

	l.client = keymanagers.Client{}
	own := l.ownClient()
	if own == "" || l.askForToken(ctx) != nil {
		return
	}
	l.machine = newSample(l.token, own, l.asked)
	f := l.out.last()
	f.Fix = ""
	f.Detail = f.Detail + "; so Keyraft's own client stands in for a machine"
}
