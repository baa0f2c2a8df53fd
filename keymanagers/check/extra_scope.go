package check

import (
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/keymanagers"
)

// askTooMuch asks for scopes that the client was not registered with.
func (l *life) askTooMuch(ctx context.Context) {
	const step = stepExtraScope
	issuer, ok := l.connector.(keymanagers.TokenIssuer)
	if !ok || l.token.AccessToken == "" || l.client.ID == "" {
		l.skip(bringClient, "no developer's client has a token", step)
		return
	}

	var extras []string
	if l.isOurs { // the scopes of another client are not known
		// The server may have added some. A connector leaves those that every client has out of its other answers.
		present, _ := l.connector.Read(ctx, l.client) // if it cannot, the others must do
		extras = slices.DeleteFunc(keymanagers.Union(l.likelyScopes(), l.client.Scopes, present.Scopes), func(scope string) bool {
			return slices.Contains(l.asked, scope) || slices.Contains(userScopes, scope)
		})
	}
	extras = append(extras, "keyraft_check_unknown")

	for _, extra := range extras {
		token, err := issuer.Token(ctx, l.client, append(slices.Clone(l.asked), extra))
		if keymanagers.IsOutage(ctx, err) {
			l.skip("try again when the server answers", err.Error(), step)
			return
		}
		if err != nil {
			continue
		}

		granted, isKnown := l.scopesOf(ctx, token)
		l.discard(ctx, token)
		switch {
		case !isKnown:
			l.skip("look at the server's rules for scopes", "it gave a token for "+extra+" too, and does not say which scopes that has", step)
			return
		case slices.Contains(granted, extra):
			l.add(step, WorksNo, "limit the scopes of clients at the server, because the scopes of a key do not bind there",
				"the client got the scope %s, which nobody had asked to give it", extra)
			return
		}
	}

	if len(extras) == 1 {
		fix := "create a second scope here and there"
		if !l.isOurs {
			fix = ""
		}
		l.skip(fix, "it withholds a made-up scope, but no real one was tried", step)
		return
	}
	l.add(step, WorksYes, "", "the client got none of %s", strings.Join(extras, ", "))
}
