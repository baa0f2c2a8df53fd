package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Request is one call of the admin API.
type Request struct {
	Method  string
	Path    string // below the node's address, with the tenant's prefix and the query
	Body    any    // sent as JSON; nil for none
	IfMatch string // the If-Match header, or ""
}

// Response is a successful response.
type Response struct {
	Body []byte
	ETag string
}

// Refusal is an error response of the server.
type Refusal struct {
	Status int
	Code   string // such as "exists"
	Field  string // the member that the server names, or ""
	Text   string // one line for a person
}

// Error returns the text.
func (r *Refusal) Error() string { return r.Text }

// Caller sends a request with the user's credentials. It returns a *Refusal if the status is not 2xx. It must be
// safe for concurrent use.
type Caller func(ctx context.Context, r Request) (Response, error)

func hasStatus(err error, status ...int) bool {
	var refusal *Refusal
	return errors.As(err, &refusal) && slices.Contains(status, refusal.Status)
}

// ignoreStatus returns nil if err is a refusal with one of the statuses, and err otherwise.
func ignoreStatus(err error, status ...int) error {
	if hasStatus(err, status...) {
		return nil
	}
	return err
}

// cluster reads objects through the admin API.
type cluster struct {
	call         Caller
	schemas      schemas
	applications *memo[applicationList] // forgotten when applications have changed
	connectors   []connector
	admins       *memo[bool]               // whether the caller administers the tenant
	listings     map[collectionOf]*listing // only while the plan is made
}

// memo remembers one value for each tenant. It is safe for concurrent use.
type memo[T any] struct {
	mu     sync.Mutex
	values map[string]T
}

// get calls read unless it has succeeded for the tenant before.
func (m *memo[T]) get(tenant string, read func() (T, error)) (T, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value, ok := m.values[tenant]; ok {
		return value, nil
	}

	value, err := read()
	if err != nil {
		return value, err
	}
	if m.values == nil {
		m.values = map[string]T{}
	}
	m.values[tenant] = value
	return value, nil
}

// peek returns the value that get has read, or else the zero value.
func (m *memo[T]) peek(tenant string) T {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.values[tenant]
}

// connector is a type of key manager, with the members of its "connection".
type connector struct {
	Type       string
	Connection []connectorField

	members object // of the whole response, which has the defaults for reading its tokens
}

// defaultMaxTokenLifetime is the max_token_lifetime of a key manager that sets none: 30 days.
const defaultMaxTokenLifetime json.Number = "2592000"

// UnmarshalJSON decodes the fields, and keeps all members.
func (c *connector) UnmarshalJSON(data []byte) error {
	type plain connector
	return errors.Join(json.Unmarshal(data, (*plain)(c)), decodeJSON(data, &c.members))
}

// connectorField is one member of a key manager's "connection".
type connectorField struct {
	Name, Kind string
	Default    []string
	Secret     bool
}

func (f connectorField) isText() bool { return f.Kind != "flag" && f.Kind != "number" }

// connect reads the server's OpenAPI document. It describes the members that this very server accepts.
func connect(ctx context.Context, call Caller) (*cluster, error) {
	c := &cluster{call: call, applications: new(memo[applicationList]), admins: new(memo[bool])}
	answer, err := call(ctx, Request{Method: http.MethodGet, Path: "/openapi.json"})
	if err != nil {
		return nil, fmt.Errorf("read the description of the API: %w", err)
	}
	if c.schemas, err = parseSchemas(answer.Body); err != nil {
		return nil, fmt.Errorf("read the description of the API: %w", err)
	}

	for _, k := range kinds {
		if c.schemas[k.schema] == nil {
			return nil, fmt.Errorf("the server's API does not describe the kind %s; use the program of the server's version", k.name)
		}
	}
	return c, nil
}

func (c *cluster) get(ctx context.Context, path string, into any) error {
	answer, err := c.call(ctx, Request{Method: http.MethodGet, Path: path})
	if err != nil {
		return err
	}
	return decodeJSON(answer.Body, into)
}

// isAdmin reports whether the caller is an administrator, and not only a developer of APIs or applications.
func (c *cluster) isAdmin(ctx context.Context, tenant string) (bool, error) {
	return c.admins.get(tenant, func() (bool, error) {
		err := c.get(ctx, findKind(kindGroup).collectionPath(tenant)+"?limit=1", new(object))
		if err := ignoreStatus(err, http.StatusForbidden, http.StatusNotFound); err != nil {
			return false, err
		}
		return !hasStatus(err, http.StatusForbidden), nil
	})
}

// longPages is the query for a list of small items, in which each page costs a round trip.
const longPages = "?limit=1000"

// listAll reads every page of a list.
func listAll[T any](ctx context.Context, c *cluster, path string) ([]T, error) {
	all, _, err := listUpTo[T](ctx, c, path, math.MaxInt)
	return all, err
}

// listUpTo reads the pages of a list until it has most items.
func listUpTo[T any](ctx context.Context, c *cluster, path string, most int) (all []T, isWhole bool, err error) {
	path, filter, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(filter)
	if err != nil {
		return nil, false, err
	}

	query.Set("limit", cmp.Or(query.Get("limit"), "200")) // 200 SAML documents still fit into one response
	for {
		var page struct {
			Items []T
			Next  string `json:"next_cursor"`
		}
		if err := c.get(ctx, path+"?"+query.Encode(), &page); err != nil {
			return nil, false, err
		}
		if all = append(all, page.Items...); page.Next == "" || len(all) >= most {
			return all, page.Next == "", nil
		}
		query.Set("cursor", page.Next)
	}
}

// stored is an object as the cluster has it.
type stored struct {
	name      string
	id        string // if its kind has one
	members   object // those that a file may have
	createdAt int64  // Unix seconds; 0 for permanent objects
	path      string
	etag      string // may be "" if it is from a list
	warnings  []string
	secret    string // the member of a secret that is stored, but not shown; "" for none
	newSecret bool   // the response carried a client secret

	applicationOwner string
	sharedBy         string // the tenant that has a client's secrets, if that is another

	hasOverlap        bool  // a client's previous secret is valid
	isStopped         bool  // an agent
	isRequest         bool  // a subscription that the caller can ask for, but not decide about
	hasLostPlan       bool  // a subscription whose API no longer offers its plan
	isUnconfirmed     bool  // an API, or its draft, waits for an administrator
	awaitsSubscribers bool  // a new version has yet to get the subscriptions of its predecessor
	wantsProduction   bool  // a subscription for the sandbox whose developer has asked for all keys
	wantedScopes      []any // that a subscription's developer has asked for beyond its own
	grant             grantedScopes
}

// read returns an object, or nil if it does not exist.
func (c *cluster) read(ctx context.Context, t target) (*stored, error) {
	if found, err := c.readListed(ctx, t); found != nil || err != nil {
		return found, err
	}

	path := tenantPrefix(t.tenant) + t.kind.path
	switch {
	case t.kind.name == kindApplication:
		id, err := c.findApplication(ctx, t.tenant, t.name)
		if err != nil || id == "" {
			return nil, err
		}
		path += "/" + encodeName(id)
	case t.kind.name == kindSubscription:
		var err error
		if path, err = c.findSubscription(ctx, t); path == "" {
			return nil, err
		}
	case t.kind.key != "":
		path += "/" + encodeName(t.name)
	}
	return c.readAt(ctx, t, path)
}

// readRecorded returns the object of an ownership record, even if it no longer has the recorded name, or nil.
func (c *cluster) readRecorded(ctx context.Context, t target, record *ownership) (*stored, error) {
	if !t.kind.hasID() || record.ObjectID == "" {
		return c.read(ctx, t)
	}
	return c.readAt(ctx, t, t.kind.collectionPath(t.tenant)+"/"+encodeName(record.ObjectID))
}

func (c *cluster) readAt(ctx context.Context, t target, path string) (*stored, error) {
	answer, err := c.call(ctx, Request{Method: http.MethodGet, Path: path})
	if hasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	found, err := c.decodeStored(ctx, t, answer)
	if err != nil || found == nil {
		return nil, err
	}
	found.path = path
	if strings.HasPrefix(path, tenantPrefix(t.tenant)+requestsPath) {
		found.showAsRequest()
	}
	return found, nil
}

// decodeStored is toStored for a response.
func (c *cluster) decodeStored(ctx context.Context, t target, answer Response) (*stored, error) {
	var raw object
	if err := decodeJSON(answer.Body, &raw); err != nil {
		return nil, err
	}

	found, err := c.toStored(ctx, t, raw)
	if found != nil {
		found.etag = answer.ETag
	}
	return found, err
}

// toStored converts an object of the API to the form that files have. It returns nil for a global key manager that
// the tenant only inherits, and for an object that t cannot mean.
func (c *cluster) toStored(ctx context.Context, t target, raw object) (*stored, error) {
	if isInherited(t, raw) || isForeign(t, raw) {
		return nil, nil
	}

	found := &stored{name: t.name, secret: t.kind.findSecret(raw), newSecret: raw["client_secret"] != nil}
	found.hasOverlap = raw["previous_secret_valid"] == true
	found.isStopped = t.kind.name == kindAgent && raw["status"] == "stopped"
	found.hasLostPlan = hasLostPlan(raw)
	found.warnings = collectTexts(raw["warnings"], nil)
	found.isUnconfirmed = raw["unconfirmed"] == true
	found.awaitsSubscribers = raw["awaits_subscribers"] == true
	found.sharedBy = textOf(raw, "shared_by")
	found.wantsProduction = raw["production_requested"] == true
	found.wantedScopes, _ = raw["requested_scopes"].([]any)

	if t.kind.name == kindSubscription {
		found.grant = readGrantedScopes(raw)
	}
	if t.kind.hasID() {
		found.id = textOf(raw, "id")
	}
	if t.kind.name == kindApplication {
		found.applicationOwner = textOf(raw, "owner")
	}
	if name, ok := raw[t.kind.key].(string); ok {
		found.name = name
	}
	for _, member := range []string{"client_id_issued_at", "created_at"} {
		if at, ok := raw[member].(json.Number); ok && !t.isPermanent() {
			found.createdAt, _ = at.Int64()
		}
	}

	var err error
	found.members, err = c.toFileForm(ctx, t, raw)
	if found.awaitsSubscribers && raw[leftOutMember] != nil && err == nil {
		found.members[leftOutMember] = raw[leftOutMember]
	}
	return found, err
}

func isInherited(t target, raw object) bool {
	return t.kind.name == kindKeyManager && raw["global"] == true && t.tenant != defaultTenant
}

// isForeign reports whether the object belongs to another API or tenant than t. The server judges the writer of an ownership
// record by its name and tenant, so the ID in the record must not lead elsewhere.
func isForeign(t target, raw object) bool {
	if t.kind.name == kindSubscription {
		return raw["api"] != splitSubscriptionName(t.name)["api"]
	}
	return t.kind.name == kindApplication && raw["owner_tenant"] != nil
}

// toFileForm returns the members of a response that a file may have. It replaces generated IDs with names,
// because another cluster has other IDs.
func (c *cluster) toFileForm(ctx context.Context, t target, raw object) (object, error) {
	members, _ := c.schemas.keepWritable(c.schemas[t.kind.schema], raw).(object)
	maps.DeleteFunc(members, func(name string, _ any) bool { return name == t.kind.key || t.kind.omitted[name] != "" })
	if t.kind.name == kindAgent && raw["owner_name"] != nil {
		members["owner"] = raw["owner_name"]
	}
	if t.kind.name == kindSubscription {
		maps.Copy(members, splitSubscriptionName(t.name))
		if raw["all_scopes"] == true { // they are the API's, and a file that lists them wants no later ones
			delete(members, "scopes")
		}
	}
	if t.kind.name == kindKeyManager && t.name == residentManager { // the server derives these from its address
		for _, name := range []string{"issuer", "well_known_url", "endpoints", "certificates"} {
			delete(members, name)
		}
	}
	if !t.kind.hasAPIDeveloper() {
		return members, nil
	}
	name, err := c.nameOwner(ctx, t.tenant, textOf(raw, "owner"))
	if name != "" {
		members["owner"] = name
	}
	return members, err
}

// schemaOf returns the schema for a document. The members of a key manager's connection depend on its type.
func (c *cluster) schemaOf(ctx context.Context, d *document, problems *Problems) (*schema, error) {
	s := c.schemas[d.kind.schema]
	if d.kind.name != kindKeyManager || d.name == residentManager {
		return s, nil
	}

	if err := c.readConnectors(ctx, d.tenant); err != nil {
		return nil, err
	}

	if given, isText := d.spec["type"].(string); isText {
		d.spec["type"] = strings.ToLower(given)
	}

	// Without a type, which discovery or the stored record then gives, the server checks that the fields are of that one.
	var types []string
	connection := &schema{Type: "object", Properties: map[string]*schema{}}
	for _, known := range c.connectors {
		if types = append(types, known.Type); d.spec["type"] != nil && known.Type != d.spec["type"] {
			continue
		}
		for _, field := range known.Connection {
			if field.Secret {
				connection.Properties[field.Name] = &schema{Format: "password"}
			} else if connection.Properties[field.Name] == nil {
				connection.Properties[field.Name] = &schema{storesText: field.isText()}
			}
		}
	}
	if given, _ := d.spec["type"].(string); d.spec["type"] != nil && !slices.Contains(types, given) {
		problems.add(d.locate("type"), "type: %s", suggest(given, types, "the type of the key manager is needed"))
		return s, nil
	}

	typed := *s
	typed.Properties = maps.Clone(s.Properties)
	typed.Properties["connection"] = connection
	return &typed, nil
}

// readConnectors fills c.connectors, unless it has done so before.
func (c *cluster) readConnectors(ctx context.Context, tenant string) error {
	if c.connectors != nil {
		return nil
	}

	err := c.get(ctx, tenantPrefix(tenant)+"/admin/v1/connectors", &c.connectors)
	if hasStatus(err, http.StatusNotFound) { // the tenant does not exist yet, and all tenants have the same types
		err = c.get(ctx, "/admin/v1/connectors", &c.connectors)
	}
	if err != nil {
		return fmt.Errorf("read the types of key managers: %w", err)
	}
	return nil
}

// ownership is the server's record of the folder that manages an object.
type ownership struct {
	Name       string   `json:"name"`
	Owner      string   `json:"owner"`
	CreatedAt  int64    `json:"object_created_at"`
	ObjectID   string   `json:"object_id"`
	Marks      []string `json:"marks"`            // of the secrets that the folder has sent
	Lapsed     bool     `json:"lapsed,omitempty"` // its writer may not delete the object, so it proves nothing
	Generation uint64   `json:"generation,omitempty"`
}

// canStandFor reports whether writing next would change nothing but the owner.
func (o *ownership) canStandFor(next *ownership) bool {
	return o.CreatedAt == next.CreatedAt && o.ObjectID == next.ObjectID && !o.Lapsed && slices.Equal(o.Marks, next.Marks)
}

func (o *ownership) etag() string { return `"` + strconv.FormatUint(o.Generation, 10) + `"` }

func ownershipPath(id identity) string {
	return tenantPrefix(id.tenant) + ownershipsPath + "/" + encodeName(id.record)
}
