package accesschange

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// FindNeedOfNewScopes returns an operation that one of the subscribers can call at before, but at after only with one of the new scopes.
// It returns "" if there is none. after is that API as it will be, or its next version.
func FindNeedOfNewScopes(before, after *state.API, newScopes []string, subscribers []*state.Subscription) (string, error) {
	from, err := new(side).newVersion(before)
	if err != nil {
		return "", err
	}
	to, err := new(side).newVersion(after)
	if err != nil {
		return "", err
	}
	rightsOf := func(scopes []string) rights {
		scope := strings.Join(scopes, " ")
		return rights{ownScope: scope, userScope: scope, forItself: true, forUser: true}
	}

	samples := slices.Concat(from.guarded, from.public, to.guarded) // a new operation may narrow an old one
	seen := map[rights]bool{}
	for _, s := range subscribers {
		scopes := s.ScopesAt(before)
		had := rightsOf(scopes)
		if seen[had] {
			continue
		}
		seen[had] = true

		granted := rightsOf(slices.Concat(scopes, newScopes))
		for _, op := range samples {
			if narrows(from, had, to, had, op) && !narrows(from, had, to, granted, op) {
				return op.operation, nil
			}
		}
	}
	return "", nil
}
