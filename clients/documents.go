package clients

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/net/httpcache"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
)

// Limits on the writes that clients by document can cause at one node.
const (
	maxNewPerUser           = 20   // new clients in an hour
	maxChangesPerClient     = 10   // in a minute
	maxAssertionsPerAddress = 120  // of clients without a row, in a minute
	maxAssertionsPerTenant  = 1200 // likewise
	maxDocumentRaces        = 3    // attempts at a write that conflicts with another node's write

	// unusedDocumentLifetime is how long a client is stored after a consent if it never gets a token.
	unusedDocumentLifetime = 24 * time.Hour
)

// Documents finds the clients whose ID is the URL of a Client ID Metadata Document
// (draft-ietf-oauth-client-id-metadata-document-03, ADR 26).
//
// Such a client has no row until a user consents. After that, each use compares the row with the document and
// updates the row. Errors for the client are *oauth.Error: invalid_client, or temporarily_unavailable if a
// later attempt may succeed. Documents is safe for concurrent use.
type Documents struct {
	registry *Registry
	cache    *httpcache.Cache
	address  func(context.Context) string

	created, changed, assertions window.Window
}

// NewDocuments returns a Documents that downloads with fetch. address returns the IP address of the caller of
// a request.
func NewDocuments(registry *Registry, fetch httpcache.Fetch, address func(context.Context) string) *Documents {
	validate := func(id string, body []byte) error {
		_, err := parseDocument(id, body)
		return err
	}
	return &Documents{
		registry: registry, cache: httpcache.New(fetch, validate, registry.cfg.Now), address: address,
		created: window.Window{Duration: time.Hour}, changed: window.Window{Duration: time.Minute},
		assertions: window.Window{Duration: time.Minute},
	}
}

// Found is a client and the state that it was checked against. The client's generation is 0 if it has no row.
type Found struct {
	Client *state.Client
	View   *state.View
}

var (
	errDocumentHost = oauth.InvalidClient.With("there is no such client here, and the tenant does not accept client documents from this host; ask its administrator to set client_id_metadata_documents").ShownAs("refusal.client_unknown")
	errDocumentBusy = oauth.TemporarilyUnavailable.With("too many requests of clients by document arrive here; try again in a minute").WithRetryAfter(60)
	// errDocumentChanged protects a user who has seen another version of the document.
	errDocumentChanged = oauth.InvalidRequest.With("the application's description has just changed; start again at the application").ShownAs("refusal.client_changed")
)

// Find returns the client whose ID is the URL id, for an authorization request. If an administrator has
// registered that ID, Find returns that client and fetches nothing.
func (d *Documents) Find(ctx context.Context, v *state.View, tenant, id string) (Found, error) {
	return d.find(ctx, v, httpcache.Request{Tenant: tenant, URL: id})
}

// find fetches a client's document, or takes it from the cache, and updates the client's row if it has one.
func (d *Documents) find(ctx context.Context, v *state.View, req httpcache.Request) (Found, error) {
	stored, err := d.admitClient(v, req.Tenant, req.URL)
	if err != nil || stored.Client == nil { // v may be outdated
		stored, err = d.admitLatest(ctx, req.Tenant, req.URL)
	}
	if err != nil || stored.Client != nil && !stored.Client.HasDocument() {
		return stored, err
	}

	req.Address = d.address(ctx)
	req.Known = stored.Client != nil
	if at := time.UnixMilli(stored.Client.GetDocument().GetFetchedAt()); at.After(req.NotBefore) {
		req.NotBefore = at
	}
	fetched, fetchErr := d.cache.Get(ctx, req)
	if fetchErr != nil && !(req.Known && errors.Is(fetchErr, errOtherClient)) {
		return Found{}, explainDocumentError(fetchErr)
	}

	for range maxDocumentRaces {
		// The fetch may have taken seconds, and the policy or the row may have changed meanwhile.
		if stored, err = d.admitLatest(ctx, req.Tenant, req.URL); err != nil || stored.Client != nil && !stored.Client.HasDocument() {
			return stored, err
		}
		if fetchErr != nil {
			if err = d.revokeClient(ctx, stored.Client); err == nil {
				err = explainDocumentError(fetchErr)
			}
		} else {
			stored, err = d.applyDocument(ctx, stored, req, fetched)
		}
		if !errors.Is(err, command.Stale) {
			return stored, err
		}
	}
	return Found{}, errDocumentBusy
}

func (d *Documents) admitLatest(ctx context.Context, tenant, id string) (Found, error) {
	v, err := d.registry.cfg.View(ctx, state.Linearizable)
	if err != nil {
		return Found{}, WrapViewError(err)
	}
	return d.admitClient(v, tenant, id)
}

// admitClient makes the checks that need no document. It returns the client's row, which may be missing.
func (d *Documents) admitClient(v *state.View, tenant, id string) (Found, error) {
	row := v.Client(tenant, id)
	t := v.Tenant(tenant)
	switch {
	case row != nil && !row.HasDocument():
		return Found{row, v}, nil
	case t == nil || t.GetDisabled() || row.GetDisabled():
		return Found{}, oauth.InvalidClient.With("there is no such client here, or it is disabled").ShownAs("refusal.client_unknown").
			Because(oauth.Fixed(FindObstacle(t, row)))
	case !t.AllowsDocument(id):
		return Found{}, errDocumentHost
	}
	if err := checkURLID(id); err != nil {
		return Found{}, oauth.InvalidClient.Withf("%v", err)
	}

	issuer, err := d.registry.cfg.Issuer(v, tenant)
	if err != nil {
		return Found{}, err
	}
	// The ID is the aud of ID tokens and the iss of assertions, so it must not name another party (§10.1).
	trusted := v.HasTrustedIssuer(tenant, id)
	managed := v.KeyManagerOf(tenant, id) != nil
	isIssuer := trusted || managed || oauth.SameAudience(id, issuer)
	isAPI := oauth.SameAudience(id, t.GetSettings().GetDefaultAudience()) || len(v.APINames(tenant, oauth.NormalizeAudience(id))) > 0
	bringsID := func(s *state.Scope) bool { return oauth.HasAudience(s.GetAudiences(), id) }
	if isIssuer || isAPI || slices.ContainsFunc(v.Scopes(tenant), bringsID) {
		return Found{}, oauth.InvalidClient.With("client_id is the address of an issuer or of an API here; publish the client's document at another URL")
	}
	return Found{row, v}, nil
}

// explainDocumentError converts a failure to fetch or to validate a document into the error for the client.
func explainDocumentError(err error) error {
	var invalid *validation.FieldError
	switch {
	case errors.As(err, &invalid):
		return oauth.InvalidClient.Withf("the client's metadata document is not valid: %v", invalid)
	case errors.Is(err, httpcache.ErrBusy):
		return errDocumentBusy
	case errors.Is(err, httpcache.ErrUnavailable):
		return oauth.TemporarilyUnavailable.With("the client's metadata document can't be fetched now; its server must answer within 5 seconds, with a certificate of a known authority").WithRetryAfter(5)
	case errors.Is(err, httpcache.ErrRefused):
		return oauth.InvalidClient.Withf("client_id must be a public address that answers 200 with a JSON document of at most %d bytes; redirects are not followed", httpcache.MaxSize)
	}
	return err
}

// applyDocument returns the client that a fetched document describes, and updates its row if that differs. The
// error wraps command.Stale if another request has changed the row.
func (d *Documents) applyDocument(ctx context.Context, stored Found, req httpcache.Request, fetched httpcache.Document) (Found, error) {
	old, v := stored.Client, stored.View
	members, err := parseDocument(req.URL, fetched.Body)
	if err != nil {
		return Found{}, explainDocumentError(err)
	}
	tenant := v.Tenant(req.Tenant)
	next, err := d.registry.buildDocumentClient(ctx, v, tenant, req.URL, old, members)
	if err != nil {
		return Found{}, explainDocumentError(err)
	}

	next.Document.FetchedAt = old.GetDocument().GetFetchedAt()
	if proto.Equal(next, old) {
		return stored, nil
	}
	// Another node has stored a newer version while this node was fetching. Comparing with NotBefore keeps a
	// wrong time in the row from freezing the client.
	if at := next.GetDocument().GetFetchedAt(); at > fetched.FetchedAt.UnixMilli() && at > req.NotBefore.UnixMilli() {
		return stored, nil
	}

	next.Document.FetchedAt = fetched.FetchedAt.UnixMilli()
	if old == nil {
		return Found{next, v}, nil
	}

	if d.changed.Add(d.registry.cfg.Now(), req.Tenant, req.URL) > maxChangesPerClient {
		return Found{}, errDocumentBusy
	}
	if err := d.putClient(ctx, &command.PutDocumentClient{Client: next, Expect: old.GetGeneration()}); err != nil {
		return Found{}, err
	}

	if stored, err = d.admitLatest(ctx, req.Tenant, req.URL); err != nil {
		return stored, err
	}
	if stored.Client == nil {
		return stored, command.Stale // deleted meanwhile
	}
	return stored, nil
}

// revokeClient revokes the tokens of a stored client whose URL now describes another client (§6.1). It writes
// only once, until the document is valid again. old may be nil.
func (d *Documents) revokeClient(ctx context.Context, old *state.Client) error {
	if len(old.GetDocument().GetDigest()) == 0 {
		return nil
	}
	next := proto.CloneOf(old)
	next.Document = &state.ClientDocument{FetchedAt: d.registry.cfg.Now().UnixMilli()}
	return d.putClient(ctx, &command.PutDocumentClient{Client: next, Expect: old.GetGeneration(), Revoke: true})
}

// putClient commits c. It returns command.Stale if the row or the policy has changed since they were read.
func (d *Documents) putClient(ctx context.Context, c *command.PutDocumentClient) error {
	result, err := d.registry.cfg.Propose(ctx, c)
	if err != nil {
		return fmt.Errorf("store client %q: %w", c.GetClient().GetId(), err)
	}
	switch result.Reject {
	case command.Accepted:
		return nil
	case command.Stale, command.Exists, command.NotFound, command.Disabled, command.Conflict:
		return command.Stale
	case command.NotReady:
		return oauth.AccessDenied.With("the tenant has reached its limit of clients by document; ask its administrator to delete some, or to raise max_clients of the registration policy").ShownAs("refusal.client_limit").WithStatus(http.StatusForbidden)
	}
	return fmt.Errorf("store client %q: %w", c.GetClient().GetId(), result.Reject)
}

// StoreClient creates the row of a client to which a user has just consented. shown is the result of
// CopyUnstored that the user saw. If the document has changed since, StoreClient returns invalid_request. It
// returns access_denied if the tenant has too many such clients.
func (d *Documents) StoreClient(ctx context.Context, v *state.View, shown *state.Client, user string) error {
	req := httpcache.Request{Tenant: shown.GetTenant(), URL: shown.GetId(), NotBefore: time.UnixMilli(shown.GetDocument().GetFetchedAt())}
	for range maxDocumentRaces {
		found, err := d.find(ctx, v, req)
		now := d.registry.cfg.Now()
		switch {
		case err != nil:
			return err
		case !bytes.Equal(found.Client.GetDocument().GetDigest(), shown.GetDocument().GetDigest()):
			return errDocumentChanged
		case found.Client.GetGeneration() != 0:
			return nil
		case d.created.Add(now, req.Tenant, user) > maxNewPerUser:
			return oauth.TemporarilyUnavailable.With("you have allowed too many new applications; try again in an hour").
				ShownAs("refusal.many_applications").WithStatus(http.StatusTooManyRequests)
		}
		tenant := found.View.Tenant(req.Tenant)
		found.Client.UnusedUntil = now.Add(unusedDocumentLifetime).Unix()
		limit := cmp.Or(tenant.GetSettings().GetRegistration().GetMaxClients(), defaultMaxSelfRegistered)
		if err := d.putClient(ctx, &command.PutDocumentClient{Client: found.Client, Limit: limit}); !errors.Is(err, command.Stale) {
			return err
		}
	}
	return errDocumentBusy
}

// CopyUnstored returns what the login and consent pages need of a client that has no row yet, or nil for any
// other client. The copy travels with the request, so that every node can show those pages. redirectURI is the
// validated URI of the request, or "".
func CopyUnstored(c *state.Client, redirectURI string) *state.Client {
	if !c.HasDocument() || c.GetGeneration() != 0 {
		return nil
	}
	summary := &state.Client{
		Tenant: c.GetTenant(), Id: c.GetId(), Name: c.GetName(), SelfRegistered: true, Document: c.GetDocument(), Scopes: c.GetScopes(),
		PolicyUri: c.GetPolicyUri(), TosUri: c.GetTosUri(), SubjectType: c.GetSubjectType(),
		DefaultMaxAge: c.GetDefaultMaxAge(), RequireAuthTime: c.GetRequireAuthTime(),
		GrantTypes: c.GetGrantTypes(), ResponseTypes: c.GetResponseTypes(), DetailsTypes: c.GetDetailsTypes(),
	}
	if redirectURI != "" {
		summary.RedirectUris = []string{redirectURI}
	}
	return summary
}

// AcceptDocuments lets clients by document authenticate. Call it before the Authenticator is used.
func (a *Authenticator) AcceptDocuments(d *Documents) { a.documents = d }

// StoreDocumentClient creates the row of an authenticated client by document that gets a token without a consent.
// issuer is the trusted issuer that lists the client. The errors are those of Documents.StoreClient.
func (a *Authenticator) StoreDocumentClient(ctx context.Context, v *state.View, client *state.Client, issuer string) error {
	return a.documents.StoreClient(ctx, v, client, issuer)
}

// mayHaveDocument reports whether the credentials could be those of a client by document.
func (a *Authenticator) mayHaveDocument(c *credentials) bool {
	return a.documents != nil && IsURLID(c.id) &&
		(c.method == oauth.AuthNone || c.method == oauth.AuthPrivateKeyJWT)
}

// authenticateByURL verifies the credentials of a client whose ID is a URL against its current document.
func (a *Authenticator) authenticateByURL(ctx context.Context, v *state.View, r *Request, c *credentials) (Authenticated, error) {
	d := a.documents
	found, err := d.find(ctx, v, httpcache.Request{Tenant: r.Tenant, URL: c.id, AllowStale: true})
	if row := v.Client(r.Tenant, c.id); err != nil && row != nil && r.EndsAccess {
		found, err = Found{row, v}, nil
	}
	if err != nil {
		return Authenticated{}, err
	}
	if err := a.verifyCredentials(ctx, found.View, r, found.Client, c); err != nil {
		return Authenticated{}, err
	}

	// Each accepted assertion is a write, and anybody can publish a key.
	unstored := c.assertion != nil && found.Client.GetGeneration() == 0
	if now := a.cfg.Now(); unstored &&
		(d.assertions.Add(now, "", d.address(ctx)) > maxAssertionsPerAddress || d.assertions.Add(now, r.Tenant, "") > maxAssertionsPerTenant) {
		return Authenticated{}, errDocumentBusy
	}
	return Authenticated{Client: found.Client, View: found.View, tenant: r.Tenant, assertion: c.assertion}, nil
}

// keyFetchShare returns the name under which a client's jwks_uri is fetched and cached. Clients by document
// have their own share, so that strangers cannot use up the share of the tenant's other clients.
func keyFetchShare(c *state.Client) string {
	if c.HasDocument() {
		return c.GetTenant() + " documents"
	}
	return c.GetTenant()
}
