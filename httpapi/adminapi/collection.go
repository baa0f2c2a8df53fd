package adminapi

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/mergepatch"
	"github.com/keyraft/keyraft/internal/oauth"
)

// collection implements the CRUD endpoints for one kind of named resource in a tenant, such as scopes or
// roles. T is the JSON form of the resource, without the fields that the server sets.
type collection[T any] struct {
	path, list, noun string
	key              string                                       // the JSON field that holds the name; "" means "name"
	defaultKey       string                                       // the field of T that gives the name if key is missing; optional
	deleteQuery      []string                                     // query parameters of DELETE
	createQuery      []string                                     // query parameters of POST
	updateQuery      []string                                     // query parameters of PUT and PATCH
	maxBody          int                                          // of a write; see httpapi.Route.MaxBody
	apiScope         bool                                         // oauth.ScopeAPIs is sufficient for listing
	itemCost         httpapi.Cost                                 // of reading one resource; the default is Cheap
	joinsDryRun      bool                                         // see httpapi.Route.JoinsDryRun
	changesAccess    []string                                     // the methods that have endpoint.changesAccess
	mayNeedYes       []string                                     // the methods that have endpoint.mayNeedYes
	imported         bool                                         // see endpoint.imported
	renameFields     func(r *request, sent access.Document) error // resolves field aliases; optional
	rows             func(v *state.View, tenant string) access.Reader[row[T]]
	row              func(v *state.View, tenant, name string) (row[T], bool)
	check            func(r *request, name string, in *T) error
	put              func(tenant string, in *row[T], expect uint64) command.Command
	committed        func(a *api, r *request, name string) error // runs after a successful put; optional
	remove           func(r *request, name string, expect uint64) (command.Command, error)
	binKind          string                                        // the resource's kind in the bin; "" if deleted ones do not go there
	issuers          func(in *T) []string                          // by which a new resource is found in the bin; optional
	inUse            string                                        // error message for deleting a resource that is in use
	heldKind         string                                        // the state.Ref kind of a resource that users and clients hold; optional
	uses             func(r *request, name string) (*usage, error) // finds references to a resource; optional
	form             func(row[T]) any                              // converts a row to another API's format; optional
}

func (g *collection[T]) formatRow(line row[T]) any {
	if g.form == nil {
		return line
	}
	return g.form(line)
}

// row is one resource of a collection, with its name and metadata.
type row[T any] struct {
	Name       string
	Body       T
	Created    int64 // seconds
	Generation uint64
	key        string // see collection.key
}

// MarshalJSON encodes the name, the fields of Body and the creation time as one flat object.
func (l row[T]) MarshalJSON() ([]byte, error) {
	body, err := json.Marshal(l.Body)
	if err != nil {
		return nil, err
	}
	name, err := json.Marshal(l.Name)
	if err != nil {
		return nil, err
	}
	created, err := json.Marshal(l.Created)
	if err != nil {
		return nil, err
	}
	out := slices.Concat([]byte(`{"`+keyOf(l.key)+`":`), name)
	if len(body) > 2 {
		out = slices.Concat(out, []byte(","), body[1:len(body)-1])
	}
	return slices.Concat(out, []byte(`,"created_at":`), created, []byte("}")), nil
}

func keyOf(key string) string {
	return cmp.Or(key, "name")
}

func (g *collection[T]) buildEndpoints(a *api) []endpoint {
	itemPath := g.path + "/{id}"
	with := func(serve func(*api, *request) error) func(*request) error {
		return func(r *request) error { return serve(a, r) }
	}
	createQuery := g.createQuery
	if g.issuers != nil {
		createQuery = []string{ignoreBinParam}
	}

	all := []endpoint{
		{
			method: "POST", path: g.path, tenanted: true, idempotent: true, query: createQuery, maxBody: g.maxBody, imported: g.imported,
			serve: with(g.handleCreate),
		},
		{
			method: "GET", path: g.path, tenanted: true, offersStale: true, query: []string{"limit", "cursor", "search"},
			apiScope: g.apiScope, serve: with(g.handleList),
		},
		{method: "GET", path: itemPath, tenanted: true, offersStale: true, cost: cmp.Or(g.itemCost, httpapi.Cheap), serve: with(g.handleGet)},
		{
			method: "PUT", path: itemPath, tenanted: true, idempotent: true, query: g.updateQuery, maxBody: g.maxBody,
			serve: with(g.handlePut),
		},
		{
			method: "PATCH", path: itemPath, tenanted: true, idempotent: true, query: g.updateQuery, maxBody: g.maxBody,
			serve: with(g.handlePatch),
		},
		{method: "DELETE", path: itemPath, tenanted: true, idempotent: true, query: g.deleteQuery, serve: with(g.handleDelete)},
	}
	for i, e := range all {
		all[i].joinsDryRun = g.joinsDryRun
		all[i].changesAccess = slices.Contains(g.changesAccess, e.method)
		all[i].mayNeedYes = slices.Contains(g.mayNeedYes, e.method)
	}

	if g.binKind != "" {
		all = append(all, undeleteEndpoint(itemPath, with(g.handleUndelete)))
	}
	if g.uses != nil && g.form == nil { // compatibility APIs have no usage endpoint
		usage := endpoint{
			method: "GET", path: itemPath + "/usage", tenanted: true, offersStale: true, timeout: checkTimeout, serve: with(g.handleUsage),
		}
		all = append(all, usage)
	}
	return all
}

// diskEndpoints returns the endpoints of a collection whose rows are on disk. A collection expects reads that cannot
// fail, so each request gets its own, and an error that it stores in *readErr replaces the request's result.
func diskEndpoints[T any](a *api, build func(readErr *error) *collection[T]) []endpoint {
	all := build(new(error)).buildEndpoints(a)
	for i := range all {
		all[i].serve = func(r *request) error {
			var readErr error
			err := build(&readErr).buildEndpoints(a)[i].serve(r)
			if readErr != nil {
				return readErr
			}
			return err
		}
	}
	return all
}

// pathName returns the resource name from the {id} path segment.
func (r *request) pathName() (string, error) { return access.PathName(r.RequestCtx) }

// encodePathName returns name as a URL path segment. A name that needs URL escaping, has only dots or starts
// with "~" is encoded as "~" followed by the name in base64url.
func encodePathName(name string) string {
	if strings.HasPrefix(name, "~") || strings.Trim(name, ".") == "" || escapeID(name) != name {
		return "~" + base64.RawURLEncoding.EncodeToString([]byte(name))
	}
	return name
}

func (g *collection[T]) handleCreate(a *api, r *request) error {
	members, err := g.readFields(r)
	if err != nil {
		return err
	}

	var name string
	key := keyOf(g.key)
	if g.defaultKey != "" && members[key] == nil {
		key = g.defaultKey
	}
	if err := json.Unmarshal(members[key], &name); err != nil || name == "" {
		return invalidField(key, "the name of the %s is needed", oauth.Fixed(g.noun))
	}
	delete(members, keyOf(g.key))

	in, err := g.decodeFields(r, members, name)
	if err != nil {
		return err
	}
	if _, exists := g.row(r.view, r.tenant, name); g.issuers != nil && !exists {
		if err := r.checkIssuerNotInBin(g.binKind, name, g.issuers(in)); err != nil {
			return err
		}
	}

	if err := a.releaseHolders(r, g.heldKind, name); err != nil {
		return err
	}

	err = g.commit(a, r, name, in, 0)
	switch {
	case errors.Is(err, command.Exists) && key == g.defaultKey:
		return conflictError("exists", key, "this %s already exists; update it, or give the new one a name", oauth.Fixed(g.noun))
	case errors.Is(err, command.Exists):
		return conflictError("exists", key, "another %s with this name already exists; update it, or choose another name", oauth.Fixed(g.noun))
	case errors.Is(err, command.NotReady):
		return conflictError("conflict", "", "the tenant has reached its limit for this kind of record; delete one first")
	case err != nil:
		return err
	}

	r.Response.Header.Set(fasthttp.HeaderLocation, r.tenantURLPath(g.path+"/"+encodePathName(name)))
	return g.writeRow(a, r, fasthttp.StatusCreated, name)
}

func (g *collection[T]) commit(a *api, r *request, name string, in *T, expect uint64) error {
	if err := a.Propose.Commit(r.ctx, g.put(r.tenant, &row[T]{Name: name, Body: *in}, expect)); err != nil {
		return err
	}
	if g.committed == nil {
		return nil
	}
	return g.committed(a, r, name)
}

// readFields decodes the request body as a JSON object and resolves field aliases.
func (g *collection[T]) readFields(r *request) (map[string]json.RawMessage, error) {
	members := map[string]json.RawMessage{}
	if err := httpapi.DecodeJSON(r.RequestCtx, &members); err != nil || g.renameFields == nil {
		return members, err
	}
	return members, g.renameFields(r, members)
}

// writeRow responds with the latest version of the named resource, as JSON with an ETag.
func (g *collection[T]) writeRow(a *api, r *request, status int, name string) error {
	if err := a.refreshView(r); err != nil {
		return err
	}
	line, ok := g.row(r.view, r.tenant, name)
	if !ok {
		return conflictError("gone", "name", "the record has been deleted in the meantime")
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(line.Generation))
	if len(r.warnings)+len(r.shownOnce) == 0 {
		return r.writeJSON(status, g.formatRow(line))
	}
	document, err := access.DocumentOf(g.formatRow(line))
	if err != nil {
		return err
	}
	response := map[string]any{}
	if maps.Copy(response, r.shownOnce); len(r.warnings) > 0 {
		response["warnings"] = r.warnings
	}
	for name, value := range document {
		response[name] = value
	}
	return r.writeJSON(status, response)
}

// decodeFields strictly decodes the JSON fields in members into a T and validates the result. name is the
// resource's name. As a side effect, the request body is overwritten.
func (g *collection[T]) decodeFields(r *request, members map[string]json.RawMessage, name string) (*T, error) {
	body, err := json.Marshal(members)
	if err != nil {
		return nil, err
	}
	r.Request.SetBodyRaw(body)
	in := new(T)
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return nil, err
	}
	return in, g.check(r, name, in)
}

// rowsOf returns the reader of a collection. It searches the records' names and titles, and converts only those that
// it returns.
func rowsOf[R, T any](all []R, line func(R) row[T], name func(R) string, titles ...func(R) string) access.Reader[row[T]] {
	texts := append(titles, name)
	return func(q state.Query) ([]row[T], string, error) {
		matches := slices.DeleteFunc(slices.Clone(all), func(record R) bool {
			return !slices.ContainsFunc(texts, func(text func(R) string) bool { return q.Search.MatchesAny(text(record)) })
		})
		records, next := state.FirstByName(matches, name, q.After, q.Limit)
		rows := make([]row[T], len(records))
		for i, record := range records {
			rows[i] = line(record)
		}
		return rows, next, nil
	}
}

func (g *collection[T]) handleList(a *api, r *request) error {
	p, err := readPage(a, r, g.list, access.Listing[row[T]]{Read: g.rows(r.view, r.tenant), Cursor: func(l row[T]) string { return l.Name }})
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, p)
}

func (g *collection[T]) pathRow(r *request) (row[T], error) {
	name, err := r.pathName()
	if err != nil {
		return row[T]{}, err
	}
	line, ok := g.row(r.view, r.tenant, name)
	if !ok {
		return row[T]{Name: name}, notFound("there is no such %s", oauth.Fixed(g.noun))
	}
	return line, nil
}

func (g *collection[T]) handleGet(_ *api, r *request) error {
	line, err := g.pathRow(r)
	if err != nil {
		return err
	}
	r.Response.Header.Set(fasthttp.HeaderETag, entityTag(line.Generation))
	return r.writeJSON(fasthttp.StatusOK, g.formatRow(line))
}

func (g *collection[T]) handlePut(a *api, r *request) error { return g.changeRow(a, r, nil) }

// handlePatch applies a JSON merge patch (RFC 7396) to the row named in the path.
func (g *collection[T]) handlePatch(a *api, r *request) error {
	return g.changeRow(a, r, func(line row[T], members map[string]json.RawMessage) (map[string]json.RawMessage, error) {
		after, err := mergepatch.ApplyToJSON(line.Body, members)
		if err != nil {
			return nil, err
		}
		document := map[string]json.RawMessage{}
		err = json.Unmarshal(after, &document)
		return document, err
	})
}

// changeRow updates the resource named in the URL path. If onto is not nil, it is called to merge the
// request's fields with the stored resource. changeRow retries after a concurrent update, unless If-Match
// names a version.
func (g *collection[T]) changeRow(
	a *api, r *request, onto func(row[T], map[string]json.RawMessage) (map[string]json.RawMessage, error),
) error {
	sent, err := g.readFields(r)
	if err != nil {
		return err
	}

	for attempt := 1; ; attempt++ {
		line, err := g.pathRow(r)
		if err != nil {
			return err
		}

		var name string
		key := keyOf(g.key)
		if raw, ok := sent[key]; ok && (json.Unmarshal(raw, &name) != nil || name != line.Name) {
			return invalidField(key, "this %s cannot be renamed; create a new one", oauth.Fixed(g.noun))
		}
		delete(sent, key)
		if string(sent["created_at"]) == "0" { // a built-in entry that was read before its first change
			delete(sent, "created_at")
		}
		if err := access.DropMembers(r.RequestCtx, sent, line, "created_at"); err != nil {
			return err
		}

		cond, err := r.ifMatch(line.Generation)
		if command.HasKey(r.ctx) && string(r.Request.Header.Peek(fasthttp.HeaderIfMatch)) == entityTag(0) {
			cond, err = access.Precondition{Named: true}, nil // an earlier attempt may have given a built-in entry its first row
		}
		if err != nil {
			return err
		}

		members := sent
		if onto != nil {
			if members, err = onto(line, sent); err != nil {
				return err
			}
		}
		if members, err = keepDisabled(line.Body, members); err != nil {
			return err
		}
		in, err := g.decodeFields(r, members, line.Name)
		if err != nil {
			return err
		}

		err = g.commit(a, r, line.Name, in, cond.Expect)
		switch {
		case err == nil:
			return g.writeRow(a, r, fasthttp.StatusOK, line.Name)
			// Exists: a built-in entry got its first row concurrently
		case !errors.Is(err, command.Stale) && !(errors.Is(err, command.Exists) && cond.Expect == 0):
			return err
		}
		if err := a.prepareRetry(r, cond, attempt, err); err != nil {
			return err
		}
	}
}

// keepDisabled returns the members of an update, with enabled: false if the stored record is disabled and they say
// nothing about it. Otherwise a tool that replaces records would undo what somebody has done in an emergency.
func keepDisabled(stored any, members map[string]json.RawMessage) (map[string]json.RawMessage, error) {
	if sent := members["enabled"]; sent != nil && string(sent) != "null" {
		return members, nil
	}
	before, err := access.DocumentOf(stored)
	if err != nil || string(before["enabled"]) != "false" {
		return members, err
	}
	kept := map[string]json.RawMessage{}
	maps.Copy(kept, members)
	kept["enabled"] = before["enabled"]
	return kept, nil
}

func (g *collection[T]) handleDelete(a *api, r *request) error {
	purges, err := r.boolParam(purgeParam)
	if err != nil {
		return err
	}

	line, err := g.pathRow(r)
	var expect uint64 // 0 matches any generation
	if err == nil {
		cond, err := r.ifMatch(line.Generation)
		if err != nil {
			return err
		}
		expect = cond.NamedGeneration()
	} else if purges && line.Name != "" {
		return a.purgeFromBin(r, g.binKind, line.Name)
	} else if !command.HasKey(r.ctx) || line.Name == "" {
		return err
	}

	c, err := g.remove(r, line.Name, expect)
	if err != nil {
		return err
	}
	err = a.Propose.Commit(r.ctx, c)
	switch {
	case err == nil:
		_ = a.releaseHolders(r, g.heldKind, line.Name) // the deletion counts anyway, and the next creation does what is left
	case errors.Is(err, command.Stale):
		return errChanged
	case g.inUse == "":
	case errors.Is(err, command.Conflict) && g.uses != nil:
		if err := a.refreshView(r); err != nil {
			return err
		}
		u, err := g.uses(r, line.Name)
		if err != nil {
			return err
		}
		return httpapi.NewProblemWith(fasthttp.StatusConflict, "in_use", "", g.inUse, map[string]any{"used_by": u.UsedBy})
	case errors.Is(err, command.Conflict):
		return conflictError("in_use", "", "%s", g.inUse)
	}
	return httpapi.NoContentOr(r.RequestCtx, err)
}
