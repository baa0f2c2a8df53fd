// Package scim provisions users and groups by SCIM 2.0 (RFC 7643, RFC 7644). Each source sees and changes only its own
// (ADR 32). Package scimapi serves it over HTTP.
//
// A resource is handled as decoded JSON, spelled as in its schema. A change is worked out on a copy and then written
// with one command, so a refused request changes nothing. The exception is the end of access: a deactivation, or the
// removal of members, is carried out alone if the rest is refused. Errors for the caller are *oauth.Error, with the scimType of
// RFC 7644 §3.12 as their code.
package scim

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// BasePath is the path of the SCIM endpoints below a tenant's issuer.
const BasePath = "/scim/v2"

// Object is a decoded JSON object.
type Object = map[string]any

const (
	invalidFilter oauth.Code = "invalidFilter"
	invalidPath   oauth.Code = "invalidPath"
	invalidSyntax oauth.Code = "invalidSyntax"
	invalidValue  oauth.Code = "invalidValue"
	mutability    oauth.Code = "mutability"
	noTarget      oauth.Code = "noTarget"
	tooMany       oauth.Code = "tooMany"
	uniqueness    oauth.Code = "uniqueness"
)

var (
	errNotFound = oauth.Code("not_found").With("this source has provisioned no resource with this id").
			WithStatus(http.StatusNotFound)
	errChanged = oauth.Code("precondition_failed").With("the record has changed since it was read; read it again and repeat the change").
			WithStatus(http.StatusPreconditionFailed)
)

// Config holds what a Service calls. All fields are required.
type Config struct {
	View    state.ViewFunc
	Propose command.Propose
	Users   *identity.Users
	Broker  *federation.Broker
}

// Service holds what the requests of all sources share. It is safe for concurrent use.
type Service struct {
	cfg Config
	// turns makes a node's writes to one resource wait for each other, so that only other nodes cause retries.
	turns map[string]*turn // by tenant and ID
	mu    sync.Mutex
}

// turn is a lock that exists while somebody holds it or waits for it.
type turn struct {
	held  chan struct{}
	users int
}

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg: cfg, turns: map[string]*turn{}} }

// joinTurn returns the lock of a resource. Call leave when done with it.
func (s *Service) joinTurn(key string) (_ *turn, leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.turns[key]
	if t == nil {
		t = &turn{held: make(chan struct{}, 1)}
		s.turns[key] = t
	}
	t.users++
	return t, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if t.users--; t.users == 0 {
			delete(s.turns, key)
		}
	}
}

// Request is one request of an authenticated source. It is not safe for concurrent use.
type Request struct {
	*Service
	View    *state.View // after a write, it includes that write
	Source  *state.ScimSource
	BaseURL string // ends with /scim/v2
	IfMatch string // the header, or ""
	Query   Query

	named map[string]bool // see namedMembers
}

// edit returns a resource's new attributes. It may modify the current ones.
type edit func(current Object) (Object, error)

// store keeps the resources of one kind.
type store interface {
	// candidates returns the IDs of the resources that may match, in a stable order.
	candidates(f *condition) ([]string, error)
	// page returns up to count IDs in that order, after the first skip, and the number of all resources.
	page(skip, count int) (ids []string, total int, err error)
	read(id string, withMembers bool) (Object, error)
	create(ctx context.Context, doc Object) (id string, err error)
	update(ctx context.Context, id string, change edit) error
	remove(ctx context.Context, id string) error
}

func (r *Request) storeOf(k *Kind) store {
	if k == Users {
		return userStore{r}
	}
	return newGroupStore(r)
}

// Result is a resource with the attributes that the request asks for.
type Result struct {
	Body              Object // nil after the PATCH of a large group
	Location, Version string
}

// Get returns a resource (RFC 7644 §3.4.1).
func (r *Request) Get(k *Kind, id string) (Result, error) {
	wanted := k.selectionOf(r.Query)
	doc, err := r.storeOf(k).read(id, wanted.hasMembers())
	if err != nil {
		return Result{}, err
	}
	version := textOf(objectOf(doc["meta"])["version"])
	return Result{wanted.apply(doc), r.locationOf(k, id), version}, nil
}

// Create creates a resource (RFC 7644 §3.3).
func (r *Request) Create(ctx context.Context, k *Kind, body Object) (Result, error) {
	var id string
	err := r.retry(ctx, func() error {
		doc, err := k.parseResource(body)
		if err != nil {
			return err
		}
		id, err = r.storeOf(k).create(ctx, doc)
		return err
	})
	if err != nil {
		return Result{}, err
	}
	return r.Get(k, id)
}

// Replace replaces the attributes of a resource (RFC 7644 §3.5.1). A user stays active or inactive if body says neither,
// and keeps her externalId if it has none, as in the request that Okta documents.
func (r *Request) Replace(ctx context.Context, k *Kind, id string, body Object) (Result, error) {
	err := r.change(ctx, k, id, func(current Object) (Object, edit, error) {
		doc, err := k.parseResource(body)
		if err != nil {
			return doc, k.findLossOfAccess(body, doc), err
		}

		if doc["active"] == nil {
			assign(doc, "active", current["active"])
		}
		if k == Users && doc["externalId"] == nil {
			assign(doc, "externalId", current["externalId"])
		}
		return doc, k.findLossOfAccess(body, doc), nil
	})
	if err != nil {
		return Result{}, err
	}
	return r.Get(k, id)
}

// Patch applies all operations of a PatchOp message, or none (RFC 7644 §3.5.2).
func (r *Request) Patch(ctx context.Context, k *Kind, id string, body Object) (Result, error) {
	if k == Groups {
		r.named = r.namedMembers(body)
	}
	err := r.change(ctx, k, id, func(current Object) (Object, edit, error) { return k.patch(ctx, id, current, body) })
	switch {
	case err != nil:
		return Result{}, err
	case k == Groups:
		return newGroupStore(r).answerPatch(id)
	}
	return r.Get(k, id)
}

// Delete deletes a resource (RFC 7644 §3.6).
func (r *Request) Delete(ctx context.Context, k *Kind, id string) error {
	return r.inTurn(ctx, id, func() error { return r.storeOf(k).remove(ctx, id) })
}

// change updates a resource. apply is an edit that also returns the part of the request that ends access, or nil. A source sends
// its other changes again with every attempt, so one that cannot be stored would keep that access for ever.
func (r *Request) change(ctx context.Context, k *Kind, id string, apply func(current Object) (Object, edit, error)) error {
	return r.inTurn(ctx, id, func() error {
		var lossOfAccess edit
		var wasInactive bool
		refusal := r.storeOf(k).update(ctx, id, func(current Object) (doc Object, err error) {
			wasInactive = current["active"] == false
			doc, lossOfAccess, err = apply(current)
			return doc, err
		})

		if lossOfAccess == nil || !isRefusal(refusal) {
			return refusal
		}
		changesPassword := wasInactive && isAboutPassword(refusal)
		if err := r.storeOf(k).update(ctx, id, lossOfAccess); err != nil || k == Users && !changesPassword {
			return err
		}
		return refusal // the source must not believe that its new members have joined, or that her old password has ended
	})
}

func deactivate(doc Object) (Object, error) {
	doc["active"] = false
	return doc, nil
}

// keepOnly returns an edit that removes all members of a group but the given ones, and adds none.
func keepOnly(members any) edit {
	return func(doc Object) (Object, error) {
		stays := map[string]bool{}
		for _, member := range listOf(members) {
			stays[textOf(objectOf(member)["value"])] = true
		}
		doc["members"] = slices.DeleteFunc(listOf(doc["members"]), func(member any) bool { return !stays[textOf(objectOf(member)["value"])] })
		return doc, nil
	}
}

func isAboutPassword(err error) bool {
	field, ok := errors.AsType[*validation.FieldError](err)
	return ok && field.Field == "password"
}

// isRefusal reports whether err would meet the same request again.
func isRefusal(err error) bool {
	forCaller := errors.As(err, new(*oauth.Error)) && !errors.Is(err, oauth.TemporarilyUnavailable)
	return forCaller || errors.As(err, new(*validation.FieldError)) || errors.Is(err, command.Invalid)
}

func (r *Request) inTurn(ctx context.Context, id string, write func() error) (err error) {
	turn, leave := r.joinTurn(r.Source.GetTenant() + " " + id)
	defer leave()
	select {
	case turn.held <- struct{}{}:
		defer func() { <-turn.held }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if r.View, err = r.cfg.View(ctx, state.Stale); err != nil {
		return err
	}
	return r.retry(ctx, write)
}

// retry repeats write until no concurrent change has overtaken it.
func (r *Request) retry(ctx context.Context, write func() error) error {
	for ctx.Err() == nil {
		err := write()
		overtaken := errors.Is(err, command.Stale) || errors.Is(err, command.Exists)
		if err != nil && !overtaken {
			return err
		}

		// This node has applied the command, and so all that came before it.
		if r.View, err = r.cfg.View(ctx, state.Stale); err != nil || !overtaken {
			return err
		}
		if tenant := r.View.Tenant(r.Source.GetTenant()); tenant == nil || tenant.GetDeletion() != nil {
			return errNotFound
		}
	}
	return ctx.Err()
}

func versionOf(generation uint64) string { return `W/"` + strconv.FormatUint(generation, 10) + `"` }

// MatchesVersion reports whether an If-Match or If-None-Match header names a version. SCIM compares weakly in both
// (RFC 7644 §3.14).
func MatchesVersion(header, version string) bool {
	for tag := range strings.SplitSeq(header, ",") {
		if tag = strings.TrimSpace(tag); tag == "*" || tag == version || "W/"+tag == version {
			return true
		}
	}
	return false
}

func (r *Request) checkVersion(generation uint64) error {
	if r.IfMatch != "" && !MatchesVersion(r.IfMatch, versionOf(generation)) {
		return errChanged
	}
	return nil
}

func (r *Request) locationOf(k *Kind, id string) string {
	return r.BaseURL + k.Endpoint + "/" + url.PathEscape(id)
}

// addMeta adds the attributes that the server sets. Times are Unix milliseconds.
func (r *Request) addMeta(k *Kind, doc Object, id string, created, updated int64, generation uint64) Object {
	format := func(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339Nano) }
	schemas := []any{k.core.urn}
	if doc[enterpriseURN] != nil {
		schemas = append(schemas, enterpriseURN)
	}
	doc["schemas"], doc["id"] = schemas, id
	doc["meta"] = Object{
		"resourceType": k.name, "created": format(created), "lastModified": format(updated),
		"location": r.locationOf(k, id), "version": versionOf(generation),
	}
	return doc
}
