package grants

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

// maxScopes limits the number of scopes in a request.
const maxScopes = 256

// narrowToAllowed returns the requested scopes that are allowed, in order and without duplicates. An empty
// request yields all allowed scopes (RFC 6749 §3.3). A disallowed scope causes invalid_scope. With drop set,
// it is omitted instead, but at least one scope must remain. The optional callback "free" allows extra
// scopes. The callback "never" forbids scopes and takes priority.
func narrowToAllowed(asked string, allowed []string, drop bool, never, free func(string) bool) (string, error) {
	if asked == "" {
		return joinScopes(allowed, never), nil
	}
	if strings.Count(asked, " ") >= maxScopes {
		return "", oauth.InvalidScope.Withf("scope has more than %d items; ask for fewer", maxScopes)
	}
	isUnchanged := true
	for rest, hasMore := asked, true; hasMore; {
		var item string
		start := len(asked) - len(rest)
		item, rest, hasMore = strings.Cut(rest, " ")
		if !oauth.ValidScope(item) {
			return "", oauth.InvalidScope.With("scope must be a list of names separated by single spaces, of printable ASCII without quotes and backslashes")
		}
		if !isScopeAllowed(item, allowed, free) || never(item) {
			if !drop {
				return "", oauth.InvalidScope.Withf("the client may not have the scope %.100s; ask for less or register it", item)
			}
			isUnchanged = false
		} else if hasScope(asked[:max(start-1, 0)], item) {
			isUnchanged = false
		}
	}
	if isUnchanged {
		return asked, nil
	}
	var kept []string
	for item := range strings.SplitSeq(asked, " ") {
		if isScopeAllowed(item, allowed, free) && !never(item) && !slices.Contains(kept, item) {
			kept = append(kept, item)
		}
	}
	if len(kept) == 0 {
		return "", oauth.InvalidScope.With("the client may have none of the scopes that it asked for")
	}
	return strings.Join(kept, " "), nil
}

func isScopeAllowed(item string, allowed []string, free func(string) bool) bool {
	return slices.Contains(allowed, item) || free != nil && free(item)
}

// hasScope reports whether the space-separated list contains item.
func hasScope(list, item string) bool {
	for rest, hasMore := list, list != ""; hasMore; {
		var have string
		have, rest, hasMore = strings.Cut(rest, " ")
		if have == item {
			return true
		}
	}
	return false
}

// joinScopes joins the allowed scopes with spaces, omitting each scope s for which never(s) is true.
func joinScopes(allowed []string, never func(string) bool) string {
	if slices.ContainsFunc(allowed, never) {
		allowed = slices.DeleteFunc(slices.Clone(allowed), never)
	}
	return strings.Join(allowed, " ")
}

// scopeItems splits a space-separated scope into its items.
func scopeItems(scope string) []string { return strings.Fields(scope) }

// excludeNone is a scope predicate that always returns false.
func excludeNone(string) bool { return false }
