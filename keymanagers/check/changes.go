package check

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/keyraft/keyraft/keymanagers"
)

// take keeps the credentials in an answer about the client, and reports whether it has a new secret.
func (l *life) take(ctx context.Context, answer keymanagers.Client) bool {
	if answer.Management != nil {
		l.client.Management = answer.Management
	}
	secret := keymanagers.FindNewSecret(ctx, l.connector, l.client, answer)
	l.client.Secret = cmp.Or(secret, l.client.Secret)
	return secret != ""
}

// update changes the client, and reads it back. Some servers keep no redirect URIs for a client without users, so the
// name is tried next.
func (l *life) update(ctx context.Context) {
	const step, fix = stepUpdate, "developers need a new key for other settings"
	const uri = keymanagers.UnusedRedirectURI + "-too"

	failure, newSecret := errors.New("the server took the update, but the client has not changed"), false
	for _, change := range []func(*keymanagers.Client){
		func(c *keymanagers.Client) { c.RedirectURIs = []string{uri} },
		func(c *keymanagers.Client) { c.Name += "-2" },
	} {
		want := l.client
		change(&want)
		answer, err := l.connector.Update(ctx, want)
		newSecret = l.take(ctx, answer) || newSecret
		if err == nil {
			answer, err = l.connector.Read(ctx, l.client)
			newSecret = l.take(ctx, answer) || newSecret
		}

		switch {
		case keymanagers.IsOutage(ctx, err):
			l.fail(step, "try again when the server answers", "%v", err)
			return
		case err != nil:
			failure = err
		case !slices.Contains(answer.RedirectURIs, uri) && answer.Name != l.client.Name+"-2":
		case newSecret:
			l.add(step, WorksYes, "tell developers that an update replaces their secret", "the client has changed, and got a new secret with that")
			return
		default:
			l.add(step, WorksYes, "", "the client has changed")
			return
		}
	}

	l.add(step, WorksNo, fix, "%v", failure)
}

// tryAddingScopes lives the life of a key that names no scopes, and then gets some by a subscription. It proposes AddScopesField if
// the client gets them only after an update, and keeps its secret.
func (l *life) tryAddingScopes(ctx context.Context) {
	const step = "added_scope"
	issuer, ok := l.connector.(keymanagers.TokenIssuer)
	if !ok || len(l.asked) == 0 || !l.vendor.MayUpdateScopes(l.draft) {
		return
	}

	want := keymanagers.Client{
		Name: newCheckName(), Title: checkTitle, GrantTypes: []string{keymanagers.MachineGrant}, Settings: l.client.Settings,
	}
	answer, err := l.connector.Create(ctx, want)
	if err != nil {
		if mayHaveCreated(ctx, err) {
			l.out.addNote(step, "try again when the server answers", "%v%s", err, l.removeRemains(ctx, want))
		}
		return
	}

	client := want.WithAnswer(answer)
	client.ID = answer.ID
	client.Secret = answer.Secret
	client.Resource = l.client.Resource

	getsScope := func() bool {
		token, err := issuer.Token(ctx, client, l.asked)
		if err != nil {
			return false
		}
		granted, _ := l.scopesOf(ctx, token)
		return slices.Contains(granted, l.asked[0])
	}
	if !getsScope() {
		if answer, err = keymanagers.AddScopes(ctx, l.connector, client, l.asked); answer.Management != nil {
			client.Management = answer.Management
		}
		if err == nil && getsScope() {
			change := patch{"connection": patch{keymanagers.AddScopesField: true}}
			l.out.addNote(step, adviceToSave(change), "a key that names no scopes gets none of its subscriptions, unless Keyraft adds them")
			l.out.last().Settings = change
		}
	}

	if l.delete(ctx, step+"_deletion", client); l.out.last().OK {
		*l.out = (*l.out)[:len(*l.out)-1] // the step deletion has said so
	}
}

// rotate renews the client's secret, and tries both.
func (l *life) rotate(ctx context.Context) {
	const step = stepRotation
	old := l.client

	answer, err := keymanagers.RenewSecret(ctx, l.connector, l.client)
	if answer.Management != nil {
		l.client.Management = answer.Management
	}
	if errors.Is(err, keymanagers.ErrNoRotation) {
		l.add(step, WorksNo, "developers need a new key for a new secret", "%v", err)
		return
	} else if err != nil {
		l.fail(step, "give the connection the right to change secrets", "%v", err)
		return
	}

	l.client.Secret = answer.Secret
	var next keymanagers.Evidence
	l.settle(ctx, func() bool {
		next, _ = keymanagers.TrySecret(ctx, l.connector, l.client)
		return !next.IsDenied()
	})

	switch before, _ := keymanagers.TrySecret(ctx, l.connector, old); {
	case next.IsDenied():
		l.client.Secret = old.Secret
		l.fail(step, "developers need a new key for a new secret", "the server refuses the new secret that it has made")
	case next == keymanagers.SecretUnknown || before == keymanagers.SecretUnknown:
		l.skip("try both secrets with a key", "the server has made a new secret, but its answers do not show which one works", step)
	case before == keymanagers.SecretWorks:
		l.add(step, WorksYes, "after a leak, delete the key", "the new secret works, and so does the old one")
	default:
		l.add(step, WorksYes, "", "the new secret works, and the old one does not")
	}
}

// delete removes a client that the check has created.
func (l *life) delete(ctx context.Context, step string, client keymanagers.Client) {
	var err error
	l.settle(ctx, func() bool {
		err = keymanagers.DeleteClient(ctx, l.connector, &client)
		return !errors.Is(err, keymanagers.ErrStillThere)
	})
	if err != nil {
		verb := "may have"
		if errors.Is(err, keymanagers.ErrStillThere) {
			verb = "has"
		}
		l.fail(step, "delete that client at the server, and the client of each deleted key too",
			"the check %s left the client %q, named %s, behind: %v", verb, toPrintable(client.ID), client.Name, err)
		return
	}
	if secret, _ := keymanagers.TrySecret(ctx, l.connector, client); secret.IsDenied() {
		l.add(step, WorksYes, "", "the client is gone, and its secret is refused")
		return
	}
	l.add(step, WorksYes, "", "the server no longer shows the client")
}
