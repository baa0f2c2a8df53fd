package scim

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
)

// The size of a page, in resources.
const (
	defaultCount = 100
	maxCount     = 1000
)

// Query holds the parameters of RFC 7644 §3.4.2. Those that select attributes apply to every response.
type Query struct {
	filter               string
	startIndex, count    int
	attributes, excluded []string
}

// ParseQuery reads the members of a SearchRequest, or the parameters of a URL as texts. It ignores unknown ones.
func ParseQuery(parameters Object) (q Query, err error) {
	number := func(name string, lowest, fallback, highest float64) int {
		value := memberOf(parameters, name)
		if value == nil {
			return int(fallback)
		}
		if parsed, errParse := strconv.ParseFloat(textOf(value), 64); errParse == nil {
			value = parsed
		}
		n, ok := value.(float64)
		if !ok || n != math.Trunc(n) {
			err = invalidValue.Withf("%s must be a whole number", name)
		}
		return int(min(max(n, lowest), highest))
	}

	names := func(name string) (all []string) {
		for _, item := range listOf(memberOf(parameters, name)) {
			all = append(all, strings.Fields(strings.ReplaceAll(textOf(item), ",", " "))...)
		}
		return all
	}

	filter := memberOf(parameters, "filter")
	if _, isText := filter.(string); filter != nil && !isText {
		return q, errFilterSyntax
	}
	q = Query{
		filter: textOf(filter), startIndex: number("startIndex", 1, 1, math.MaxInt32), count: number("count", 0, defaultCount, maxCount),
		attributes: names("attributes"), excluded: names("excludedAttributes"),
	}
	return q, err
}

// ListResponse returns a page that begins at startIndex, counted from 1 (RFC 7644 §3.4.2).
func ListResponse(page []Object, startIndex, total int) Object {
	return Object{
		"schemas": []string{messagePrefix + "ListResponse"}, "Resources": append([]Object{}, page...),
		"totalResults": total, "startIndex": startIndex, "itemsPerPage": len(page),
	}
}

// results collects a page, and counts all matches.
type results struct {
	page  []Object
	total int
}

// Search returns the page that r.Query asks for. The filter must fit at least one of the kinds.
func (r *Request) Search(ctx context.Context, kinds ...*Kind) (Object, error) {
	var found results
	var misfits []error
	for _, k := range kinds {
		switch err := r.searchKind(ctx, k, &found); {
		case errors.Is(err, invalidFilter):
			misfits = append(misfits, err)
		case err != nil:
			return nil, err
		}
	}
	if len(misfits) == len(kinds) {
		return nil, misfits[0]
	}
	return ListResponse(found.page, r.Query.startIndex, found.total), nil
}

func (r *Request) searchKind(ctx context.Context, k *Kind, found *results) error {
	resources, wanted := r.storeOf(k), k.selectionOf(r.Query)
	if r.Query.filter == "" {
		return r.listAll(ctx, resources, wanted, found)
	}
	f, err := k.parseFilter(r.Query.filter)
	if err != nil {
		return err
	}

	ids, err := resources.candidates(f)
	for _, id := range ids {
		onPage := found.total+1 >= r.Query.startIndex && len(found.page) < r.Query.count
		if ctx.Err() != nil {
			return tooMany.With("the search takes too long; filter with eq on id, userName, externalId or emails.value")
		}

		doc, err := resources.read(id, f.readsMembers || onPage && wanted.hasMembers())
		switch {
		case errors.Is(err, errNotFound): // deleted in the meantime
		case err != nil:
			return err
		case f.matches(doc):
			if found.total++; onPage {
				found.page = append(found.page, wanted.apply(doc))
			}
		}
	}
	return err
}

// listAll is searchKind without a filter. It reads only the page.
func (r *Request) listAll(ctx context.Context, resources store, wanted selection, found *results) error {
	ids, total, err := resources.page(max(r.Query.startIndex-1-found.total, 0), r.Query.count-len(found.page))
	found.total += total
	for _, id := range ids {
		if err := ctx.Err(); err != nil {
			return err
		}
		switch doc, err := resources.read(id, wanted.hasMembers()); {
		case errors.Is(err, errNotFound): // deleted in the meantime
		case err != nil:
			return err
		default:
			found.page = append(found.page, wanted.apply(doc))
		}
	}
	return err
}

// selection holds the paths that a response has or lacks (RFC 7644 §3.9).
type selection struct{ only, without []string }

func (k *Kind) selectionOf(q Query) selection {
	resolve := func(names []string) (paths []string) {
		for _, name := range names {
			paths = append(paths, pathOf(k.root.resolve(name)))
		}
		slices.Sort(paths)
		return slices.Compact(paths)
	}
	return selection{resolve(q.attributes), resolve(q.excluded)}
}

func (s selection) hasMembers() bool { return s.has("members") }

func (s selection) has(path string) bool {
	if path == "id" || path == "schemas" {
		return true
	}
	isRelated := func(named string) bool {
		return strings.HasPrefix(path+".", named+".") || strings.HasPrefix(named, path+".")
	}
	return !slices.Contains(s.without, path) && (s.only == nil || slices.ContainsFunc(s.only, isRelated))
}

// apply removes the other attributes from doc.
func (s selection) apply(doc Object) Object {
	if s.only != nil || s.without != nil {
		s.prune(doc, "")
	}
	return doc
}

func (s selection) prune(doc Object, prefix string) {
	for name, value := range doc {
		if !s.has(prefix + name) {
			delete(doc, name)
			continue
		}
		for _, item := range listOf(value) {
			s.prune(objectOf(item), prefix+name+".")
		}
	}
}
