// Package applications manages developers' applications and their credentials: keys, which are OAuth clients
// at key managers, and API keys. It also decides which APIs a developer finds in the catalogue.
package applications

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
)

// Config configures the management of developer applications. All fields are required.
type Config struct {
	Registry *keymanagers.Registry
	View     state.ViewFunc
	Propose  command.Propose
	Now      func() time.Time
	// Seal and Open encrypt and decrypt stored connector data with a cluster key.
	Seal func(v *state.View, label string, plain []byte) (string, error)
	Open state.OpenFunc
	Log  *slog.Logger
	// LockWait is how long a change of a key waits for another one to end.
	LockWait time.Duration
	// IsDryRun hides the stored client secrets, since nothing would record that somebody has seen one.
	IsDryRun bool
}

// Service manages developers' applications and their keys, which are OAuth clients at key managers
// (authorization servers). Its Run method does the background work. It is safe for concurrent use.
//
// Errors: *validation.FieldError for invalid input, *Refused for a disallowed operation, *KeyError for a key manager
// failure, and command.Reject or another error from a failed Raft write.
type Service struct {
	cfg      Config
	jobs     chan func(context.Context)
	queue    *fairshare.Queue
	compared atomic.Pointer[comparison]
}

// New returns a Service, or an error if cfg lacks a required field.
func New(cfg Config) (*Service, error) {
	if validation.AnyNil(cfg.Registry, cfg.View, cfg.Propose, cfg.Now, cfg.Seal, cfg.Open, cfg.Log) {
		return nil, errors.New("applications: all fields of Config are required")
	}
	return &Service{cfg: cfg, jobs: make(chan func(context.Context)), queue: fairshare.New(maxConcurrentChanges, waitingCalls)}, nil
}

const (
	// maxConcurrentChanges limits the running key manager changes per tenant on one node.
	maxConcurrentChanges = 256
	// waitingCalls limits the requests that wait to start a key manager change.
	waitingCalls = 4096
)

// Run executes the background jobs that API requests queue, until ctx ends. It then waits for the running
// jobs to finish.
func (s *Service) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case do := <-s.jobs: // the sender already holds a slot
			wg.Go(func() { do(ctx) })
		}
	}
}

// runInBackground runs work in the background, within the tenant's concurrency quota. `limit` is the timeout
// of the work, and `wait` is how long the call blocks. ended is false if the work is still running.
func (s *Service) runInBackground(
	ctx context.Context, tenant string, wait, limit time.Duration, work func(context.Context),
) (ended bool, err error) {
	waitCtx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	leave, err := s.queue.AcquireSlot(waitCtx, tenant, 1)
	if err != nil && ctx.Err() != nil {
		return false, ctx.Err()
	}
	if err != nil {
		return false, keymanagers.ErrBusy
	}

	done := make(chan struct{})
	do := func(life context.Context) {
		defer close(done)
		defer leave()
		life, cancel := context.WithTimeout(life, limit)
		defer cancel()
		if idem, ok := command.KeyFrom(ctx); ok {
			life = command.WithKey(life, idem.Key, idem.Body)
		}
		life = authz.CopyPrincipal(audit.CopyOrigin(life, ctx), ctx)
		work(life)
	}

	select {
	case s.jobs <- do:
	case <-waitCtx.Done():
		leave()
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		return false, keymanagers.ErrBusy
	}

	select {
	case <-done:
		return true, nil
	case <-waitCtx.Done():
	}
	return false, nil
}

// Developer identifies the user who manages applications in a request, with their tenant and privileges.
type Developer struct {
	Tenant  string
	Owner   string   // user id, or "client " and an id; "": an administrator's token
	Groups  []string // of the user
	Roles   []string
	Admin   bool // tenant administrator: sees all applications
	Partner bool // has only what an administrator has opened to partners
	Cluster bool // cluster operator: shares without the other tenant's consent
	// Reload authenticates the same caller in a later state. It is nil if no request is behind the work.
	Reload func(*state.View) (*Developer, error)
}

// Owns reports whether the developer is the application's owner, and not only in one of its groups.
func (d *Developer) Owns(a *state.Application) bool { return d.Owner != "" && d.Owner == a.GetOwner() }

func (d *Developer) canAccess(a *state.Application) bool {
	return d.Admin || a.BelongsTo(d.Owner, d.Groups)
}

// SharedWith returns the tenants to which app is offered or with which it is shared. Only developers of the
// owning tenant get to see them.
func (d *Developer) SharedWith(app *state.Application) (tenants []string) {
	for _, s := range app.GetShares() {
		if app.GetTenant() == d.Tenant && s.GetState() != state.ShareEnded {
			tenants = append(tenants, s.GetTenant())
		}
	}
	return tenants
}

// Refused is the error for an operation that is not allowed or not possible. Code is machine-readable.
type Refused struct {
	Code   string
	Detail string
}

// Machine-readable reasons for refusing an operation on a developer's application. They are the values of
// Refused.Code.
const (
	CodeForbidden    = "forbidden"
	CodeNotSupported = "not_supported" // by the vendor
	CodeExists       = "exists"
	CodeInProgress   = "in_progress"
	CodeConflict     = "conflict"
	CodeLimit        = "limit_reached"
)

// Error returns the English message that says why the operation was refused.
func (r *Refused) Error() string { return r.Detail }

// Input holds the application fields that a developer can set.
type Input struct {
	Name, Description string
	Attributes        map[string]string
	Groups            []string // groups whose members share it
	Tenants           []string // tenants that it is shared with
	Owner             string   // "" keeps the owner; only an administrator can change it
	Enabled           *bool    // nil keeps the state; a developer can only enable what has come from the bin
	AccessTokenFormat string   // jwt or opaque: the default for its keys at the built-in key manager
	DefaultAudience   string   // aud of its clients' tokens if a request names none
}

const (
	maxApplicationName = 100 // characters, as WSO2 has it
	maxAbout           = 512
	maxAttributes      = 64
	maxAttribute       = 1024 // bytes of a value
	// maxChosen limits the bytes that a developer can put into an application's attributes, or into a key. The record must
	// keep room for what administrators and key managers add.
	maxChosen = 20 << 10

	fieldFormat = "access_token_format" // used by applications and by keys at the built-in key manager
)

// OriginAttribute says which record of another server an application stands for. A later import gives that record's keys to the
// application, so developers can neither set nor remove it.
const OriginAttribute = "imported_from"

func originOf(app *state.Application) string {
	for _, attribute := range app.GetAttributes() {
		if attribute.GetName() == OriginAttribute {
			return attribute.GetValue()
		}
	}
	return ""
}

// KeepOrigin adds the OriginAttribute of old to the input, unless that has one. old may be nil.
func (in *Input) KeepOrigin(old *state.Application) {
	if origin := originOf(old); origin != "" && in.Attributes[OriginAttribute] == "" {
		if in.Attributes == nil {
			in.Attributes = map[string]string{}
		}
		in.Attributes[OriginAttribute] = origin
	}
}

func (in *Input) check() error {
	switch {
	case strings.TrimSpace(in.Name) == "" || len([]rune(in.Name)) > maxApplicationName || !isDisplaySafe(in.Name):
		return validation.Errorf("name", "1 to %d characters without control characters are needed", maxApplicationName)
	case len([]rune(in.Description)) > maxAbout:
		return validation.Errorf("description", "at most %d characters", maxAbout)
	case in.AccessTokenFormat != "" && in.AccessTokenFormat != "jwt" && in.AccessTokenFormat != "opaque":
		return validation.Errorf(fieldFormat, "must be jwt or opaque")
	case len(in.Attributes) > maxAttributes:
		return validation.Errorf("attributes", "at most %d", maxAttributes)
	}

	size := 0
	for name, value := range in.Attributes {
		if size += len(name) + len(value); size > maxChosen {
			return validation.Errorf("attributes", "at most %d bytes in all", maxChosen)
		}
		if name == "" || len(name) > maxApplicationName || !isDisplaySafe(name) || len(value) > maxAttribute {
			return validation.Errorf("attributes", "names have 1 to %d bytes, values at most %d", maxApplicationName, maxAttribute)
		}
	}

	return keymanagers.CheckNameList("groups", in.Groups, maxApplicationName)
}

// isDisplaySafe reports whether s is free of control and bidirectional characters, which could mislead
// readers.
func isDisplaySafe(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.IsControl(r) || r == unicode.ReplacementChar ||
			r >= 0x202a && r <= 0x202e || // bidirectional embeddings and overrides
			r >= 0x2066 && r <= 0x2069 // bidirectional isolates
	})
}

// newApplicationID returns an ID of 80 bits. It is random, but a retry with the request's Idempotency-Key gets the same.
func (s *Service) newApplicationID(ctx context.Context) (string, error) {
	raw := seal.GenerateKey()
	seed, isDerived, err := s.cfg.Propose.Seed(ctx)
	if isDerived {
		raw = sha256.Sum256(append([]byte("keyraft application\x00"), seed...))
	}
	return "a" + shortBase32(raw, 10), err
}

// newKeyID returns a random ID of 80 bits. A caller who could repeat one would take over what a deleted key has left behind.
func newKeyID() string { return "k" + shortBase32(seal.GenerateKey(), 10) }

func shortBase32(raw [32]byte, size int) string {
	return strings.ToLower(base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(raw[:size]))
}

// Get returns an application visible to the developer. Administrators also see applications that other
// tenants share with theirs.
func (s *Service) Get(v *state.View, dev *Developer, id string) (*state.Application, error) {
	app, err := v.Application(dev.Tenant, id)
	if err != nil {
		return nil, err
	}
	if app != nil && dev.canAccess(app) {
		return app, nil
	}
	if app == nil && dev.Admin {
		return s.findShared(v, dev.Tenant, id)
	}
	return nil, command.NotFound
}

// getForUpdate returns the application with this id if the developer may change it. It returns an error for
// an application that another tenant owns and only shares with the developer's tenant.
func (s *Service) getForUpdate(v *state.View, dev *Developer, id string) (*state.Application, error) {
	app, err := s.Get(v, dev, id)
	if err != nil {
		return app, err
	}
	if app.GetTenant() != dev.Tenant {
		return nil, &Refused{CodeForbidden, fmt.Sprintf("the application belongs to the tenant %s, and only that tenant can change it; you may end its share here", app.GetTenant())}
	}
	return app, nil
}

// Create creates an application for the developer and returns its ID.
func (s *Service) Create(ctx context.Context, v *state.View, dev *Developer, in *Input) (string, error) {
	id, err := s.newApplicationID(ctx)
	if err != nil {
		return "", err
	}

	app := &state.Application{Tenant: dev.Tenant, Id: id, Owner: dev.Owner}
	if err := s.applyInput(v, dev, nil, app, in); err != nil {
		return "", err
	}
	if owner, isClient := strings.CutPrefix(app.GetOwner(), state.ClientOwner); isClient {
		if client := v.Client(dev.Tenant, owner); client.GetAgent() != nil {
			return "", &Refused{CodeForbidden, "an agent cannot own an application, whose keys would outlive it; create it for a user"}
		}
	}

	limit := uint32(0) // no limit for programs, which may need one per user
	owner, err := v.User(dev.Tenant, app.GetOwner())
	if err != nil {
		return "", err
	}
	if owner != nil {
		limit = MaxPerOwner(v, owner)
	}

	err = s.put(ctx, &command.PutApplication{Application: app, Limit: limit})
	if errors.Is(err, command.NotReady) && v.IsPartner(owner) {
		err = &Refused{CodeLimit, fmt.Sprintf("a partner owns at most %d applications; delete one", limit)}
	} else if errors.Is(err, command.NotReady) {
		err = &Refused{CodeLimit, fmt.Sprintf("a user of this tenant owns at most %d applications; delete one, or ask an administrator to raise the tenant's max_applications", limit)}
	}
	return app.GetId(), err
}

const (
	// defaultMaxApplications is the default limit of applications per user. It exceeds what anyone manages by
	// hand.
	defaultMaxApplications = 200
	// maxOfPartner is the limit for a partner, who could be anybody.
	maxOfPartner = 5
	// defaultMaxKeys is the default limit of keys per application: both key types at 25 key managers.
	defaultMaxKeys = 50
	// MaxKeysLimit is the highest limit of keys per application that a tenant may set and the state supports.
	MaxKeysLimit = 200
)

// MaxPerOwner returns how many applications a user may own.
func MaxPerOwner(v *state.View, owner *state.User) uint32 {
	t := v.Tenant(owner.GetTenant())
	limit := cmp.Or(t.GetSettings().GetMaxApplications(), defaultMaxApplications)
	if v.IsPartner(owner) {
		return min(limit, maxOfPartner)
	}
	return limit
}

// MaxKeys returns how many OAuth clients ("application keys") one application of the tenant may have.
func MaxKeys(v *state.View, tenant string) uint32 {
	t := v.Tenant(tenant)
	return cmp.Or(t.GetSettings().GetMaxApplicationKeys(), defaultMaxKeys)
}

// checkKeyLimit returns an error if an application already has the tenant's maximum number of application
// keys (OAuth clients). keys holds the application's current keys.
func checkKeyLimit(v *state.View, tenant string, keys []*state.ApplicationKey) error {
	if limit := MaxKeys(v, tenant); len(keys) >= int(limit) {
		return &Refused{CodeLimit, fmt.Sprintf("an application of this tenant has at most %d keys; delete one, or ask an administrator to raise the tenant's max_application_keys", limit)}
	}
	return nil
}

// Update replaces an application's editable fields. It fails unless the stored record has the version expect.
// If expect is 0, it uses the version read from v.
func (s *Service) Update(ctx context.Context, v *state.View, dev *Developer, id string, in *Input, expect uint64) error {
	old, err := s.getForUpdate(v, dev, id)
	if err != nil {
		return err
	}
	app := proto.CloneOf(old)
	if err := s.applyInput(v, dev, old, app, in); err != nil {
		return err
	}
	expect = cmp.Or(expect, old.GetGeneration())
	return s.put(ctx, &command.PutApplication{Application: app, Expect: expect})
}

func (s *Service) put(ctx context.Context, c *command.PutApplication) error {
	err := s.cfg.Propose.Commit(ctx, c)
	switch {
	case errors.Is(err, command.Invalid):
		return validation.Errorf("tenants", "one of the tenants does not exist or is suspended")
	case errors.Is(err, command.Conflict):
		return &Refused{CodeConflict, "one of the tenants has a client or a user of its own under a client ID of this application; regenerate that key first"}
	case err != nil:
		return fmt.Errorf("store application %q: %w", c.GetApplication().GetId(), err)
	}
	return nil
}

// applyInput validates a developer's request to create or update an application, and copies its fields into
// app. old is the application before the change. Only an administrator may change the owner.
func (s *Service) applyInput(v *state.View, dev *Developer, old, app *state.Application, in *Input) error {
	if !dev.Admin {
		if given := in.Attributes[OriginAttribute]; given != "" && given != originOf(old) {
			return &Refused{CodeForbidden, "only an administrator can set the attribute " + OriginAttribute + "; leave it out"}
		}
		in.KeepOrigin(old)
	}
	if err := in.check(); err != nil {
		return err
	}

	inCharge := old == nil || dev.Admin || dev.Owns(old)
	for _, g := range in.Groups {
		switch {
		case dev.Admin || slices.Contains(old.GetGroups(), g):
		case !inCharge: // or a member could stay in by another of her groups
			return &Refused{CodeForbidden, "only its owner or an administrator can share an application with a further group"}
		case !slices.Contains(dev.Groups, g):
			return validation.Errorf("groups", "you can share it with groups that you are in; ask an administrator for others")
		}
	}
	// Files and commands subscribe an application by its name.
	if !inCharge && in.Name != old.GetName() {
		return &Refused{CodeForbidden, "only its owner or an administrator can rename an application"}
	}

	if in.Owner != "" && in.Owner != app.GetOwner() {
		if !dev.Admin {
			return &Refused{CodeForbidden, "only an administrator can change an application's owner"}
		}
		owner, err := v.User(dev.Tenant, in.Owner)
		if err != nil {
			return err
		}
		if owner == nil {
			return validation.Errorf("owner", "this tenant has no such user")
		}
		app.Owner = in.Owner
	}

	if in.Enabled != nil && *in.Enabled == app.GetDisabled() {
		if !dev.Admin && !app.GetUndeleted() {
			return &Refused{CodeForbidden, "only an administrator can enable or disable an application"}
		}
		app.Disabled = !*in.Enabled
	}
	if in.Enabled != nil && dev.Admin { // whatever she has sent is her decision now
		app.Undeleted = false
	}

	if err := checkDefaultAudience(v, dev, app, in.DefaultAudience); err != nil {
		return err
	}
	if err := checkMappedClients(v, dev, app, in.DefaultAudience); err != nil {
		return err
	}

	if in.DefaultAudience != app.GetDefaultAudience() {
		app.DefaultAudience = in.DefaultAudience
		app.AudienceNeedsApi = !dev.Admin || v.HasAPIWith(app.GetTenant(), in.DefaultAudience)
	}
	app.AccessTokenFormat = in.AccessTokenFormat
	app.Name = in.Name
	app.Description = in.Description
	app.Groups = in.Groups
	app.Attributes = nil
	for name, value := range in.Attributes {
		app.Attributes = append(app.Attributes, &state.ApplicationAttribute{Name: name, Value: value})
	}
	slices.SortFunc(app.Attributes, func(x, y *state.ApplicationAttribute) int { return strings.Compare(x.GetName(), y.GetName()) })

	return setShares(v, dev, old, app, in.Tenants)
}

// setShares sets the tenants that app is shared with; old is app before the change. A new share takes effect
// when the receiving tenant accepts it. If the caller is a cluster operator, it takes effect at once, unless
// that tenant ended an earlier share of app.
func setShares(v *state.View, dev *Developer, old, app *state.Application, tenants []string) error {
	if err := keymanagers.CheckNameList("tenants", tenants, maxApplicationName); err != nil {
		return err
	}
	if !dev.Admin && old.GetSuspended() && len(subtract(old.ActiveShares(), tenants)) > 0 { // its keys would be unknown there
		return &Refused{CodeForbidden, "only an administrator can end a share while the application is suspended"}
	}

	app.Shares = nil
	for _, tenant := range tenants {
		i := slices.IndexFunc(old.GetShares(), func(s *state.ApplicationShare) bool { return s.GetTenant() == tenant })
		ended := i >= 0 && old.GetShares()[i].GetState() == state.ShareEnded
		if i >= 0 && !ended {
			app.Shares = append(app.Shares, old.GetShares()[i])
			continue
		}

		if !dev.Admin {
			return &Refused{CodeForbidden, "only an administrator of the tenant can share an application with other tenants"}
		}
		if v.Tenant(tenant) == nil || tenant == dev.Tenant {
			return validation.Errorf("tenants", "each must be another tenant of this cluster")
		}
		share := &state.ApplicationShare{Tenant: tenant, State: state.ShareOffered}
		if dev.Cluster && !ended {
			share.State = state.ShareActive
		}
		app.Shares = append(app.Shares, share)
	}

	for _, s := range old.GetShares() { // keep ended shares visible to the owner
		exists := v.Tenant(s.GetTenant()) != nil
		staysEnded := s.GetState() == state.ShareEnded && !slices.Contains(tenants, s.GetTenant())
		if exists && staysEnded && len(app.Shares) < keymanagers.MaxList {
			app.Shares = append(app.Shares, s)
		}
	}

	slices.SortFunc(app.Shares, func(x, y *state.ApplicationShare) int { return strings.Compare(x.GetTenant(), y.GetTenant()) })
	return nil
}

// AcceptShare accepts an application that another tenant offers to the administrator's tenant. expect is the
// version that the offer must still have, or 0 for any version.
func (s *Service) AcceptShare(ctx context.Context, v *state.View, dev *Developer, id string, expect uint64) error {
	return s.decideShare(ctx, v, dev, id, state.ShareActive, expect)
}

func (s *Service) decideShare(ctx context.Context, v *state.View, dev *Developer, id, decision string, expect uint64) error {
	app, err := s.Get(v, dev, id)
	if err != nil {
		return err
	}
	if app.GetTenant() == dev.Tenant {
		return &Refused{CodeConflict, "the application belongs to your own tenant; there is no share to accept"}
	}
	decide := &command.DecideShare{Owner: app.GetTenant(), Application: id, Tenant: dev.Tenant, State: decision, Expect: expect}
	err = s.cfg.Propose.Commit(ctx, decide)
	if errors.Is(err, command.NotReady) {
		return &Refused{CodeConflict, fmt.Sprintf("this tenant has ended its share of the application; ask the tenant %s to share it again, then accept it", app.GetTenant())}
	}
	if errors.Is(err, command.Conflict) {
		return &Refused{CodeConflict, "a client or a user of this tenant has the application's client ID as its id; delete it first"}
	}
	return err
}

// Delete moves an application to the bin, with its OAuth clients. Keyraft's own clients and tokens are revoked at once;
// external deletions are queued. For another tenant's application, it only ends the sharing. expect is the
// record's required version.
func (s *Service) Delete(ctx context.Context, v *state.View, dev *Developer, id string, expect uint64) error {
	return s.remove(ctx, v, dev, &command.DeleteApplication{Id: id, Expect: expect})
}

// Purge is like Delete, but keeps nothing in the bin.
func (s *Service) Purge(ctx context.Context, v *state.View, dev *Developer, id string, expect uint64) error {
	return s.remove(ctx, v, dev, &command.DeleteApplication{Id: id, Expect: expect, Purge: true})
}

func (s *Service) remove(ctx context.Context, v *state.View, dev *Developer, c *command.DeleteApplication) error {
	id := c.GetId()
	app, err := s.Get(v, dev, id)
	switch {
	case err != nil && !s.isRetriedDelete(ctx, v, dev, id):
		return err
	case err == nil && app.GetTenant() != dev.Tenant:
		return s.decideShare(ctx, v, dev, id, state.ShareEnded, c.GetExpect())
	case err == nil:
		if err := checkDeletion(v, dev, app); err != nil {
			return err
		}
	}

	c.Tenant = dev.Tenant
	c.ByDeveloper = !dev.Admin
	err = s.cfg.Propose.Commit(ctx, c)
	if errors.Is(err, command.Disabled) {
		return &Refused{CodeForbidden, "an API has blocked this application, so only an administrator can delete it; you can delete its keys"}
	}
	return err
}

// isRetriedDelete reports whether a request may be the retry of a successful deletion. That is so if it has
// an Idempotency-Key and the application does not exist.
func (s *Service) isRetriedDelete(ctx context.Context, v *state.View, dev *Developer, id string) bool {
	app, err := v.Application(dev.Tenant, id)
	return command.HasKey(ctx) && app == nil && err == nil
}

var errFull = &Refused{CodeConflict, "too many changes are pending for key managers that can't be reached; an administrator can retry or drop the pending changes"}
