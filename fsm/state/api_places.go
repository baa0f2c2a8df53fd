package state

import (
	"math"
	"net/url"
	"strings"
	"unicode/utf8"
)

// places holds the lookups that find APIs by what they take up in their tenant.
type places struct{ name, audience, scope, path, above Lookup }

func newPlaces(prefix Lookup) places {
	return places{prefix + " name", prefix + " audience", prefix + " uses", prefix + " path", prefix + " below"}
}

var livePlaces = newPlaces("api")

// placesOfDeletions returns the lookups for the APIs in the Deletions of one kind.
func placesOfDeletions(kind string) places { return newPlaces(Lookup("gone " + kind)) }

func (a *API) listPlaces(in places, add func(by Lookup, names ...string)) {
	add(in.name, foldRoughly(a.GetName()))
	add(in.audience, a.GetNormalAudience()...)
	add(in.scope, a.AllScopes()...)
	if a.GetContext() != "" {
		path := foldPath(a.ExpandedContext())
		add(in.path, path)
		add(in.above, pathsAbove(path)...)
	}
}

// foldPath returns a context in a form that all its spellings share.
func foldPath(path string) string {
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}
	return foldRoughly(path)
}

// foldRoughly gives all texts the same result that differ only in case, and some others too. It uses no Unicode tables, because
// those change with Go, and all nodes must write the same keys.
func foldRoughly(text string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case 'A' <= r && r <= 'Z':
			return r - 'A' + 'a'
		case r < utf8.RuneSelf:
			return r
		case r == 'ı', r == 'İ':
			return 'i'
		case r == 'ſ':
			return 's'
		case r == '\u212a': // the Kelvin sign
			return 'k'
		}
		return '?'
	}, text)
}

// pathsAbove returns "" and "/a" for "/a/b".
func pathsAbove(path string) (above []string) {
	for i := range len(path) {
		if path[i] == '/' {
			above = append(above, path[:i])
		}
	}
	return above
}

// idsNear returns the IDs in these places that may be in the way of the API like.
func (v *View) idsNear(tenant string, in places, like *API) (ids []string, err error) {
	find := func(by Lookup, names ...string) {
		if err != nil {
			return
		}
		var found []string
		found, err = lookUp(v.db.Scan, tenant, by, math.MaxInt, names...)
		ids = append(ids, found...)
	}

	find(in.name, ifSet(foldRoughly(like.GetName()))...)
	find(in.audience, like.GetNormalAudience()...)
	find(in.scope, like.AllScopes()...)
	if like.GetContext() != "" {
		path := foldPath(like.ExpandedContext())
		find(in.path, append(pathsAbove(path), path)...)
		find(in.above, path)
	}
	return SortedIDs(ids), err
}

// EachAPINear calls fn for the APIs that have an audience or a scope of like, its name in any case, or a context that is in any
// spelling at, above or below its context. It may find a few more. It reads from disk, and stops at the first error.
func (v *View) EachAPINear(tenant string, like *API, fn func(*API) error) error {
	names, err := v.idsNear(tenant, livePlaces, like)
	if err != nil {
		return err
	}

	for _, name := range names {
		api, err := v.API(tenant, name)
		if err != nil {
			return err
		}
		if api == nil {
			continue
		}
		if err := fn(api); err != nil {
			return err
		}
	}
	return nil
}

// EachDeletedAPINear is EachAPINear for the APIs in the Deletions of the kind RefAPI or LeftByAPI.
func (v *View) EachDeletedAPINear(tenant, kind string, like *API, fn func(*API) error) error {
	ids, err := v.idsNear(tenant, placesOfDeletions(kind), like)
	if err != nil {
		return err
	}

	for _, id := range ids {
		left, err := v.Deletion(tenant, kind, id)
		if err != nil {
			return err
		}
		if left == nil {
			continue
		}
		if err := fn(left.GetApi()); err != nil {
			return err
		}
	}
	return nil
}
