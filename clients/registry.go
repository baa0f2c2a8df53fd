package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/limit/window"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
)

// RegistryConfig configures OAuth client management. Only OutboundURL, Fetch, Remote, VerifySlowHash and Stored are optional.
type RegistryConfig struct {
	Propose command.Propose
	View    state.ViewFunc
	Keys    Keys
	Now     func() time.Time
	Grants  []oauth.GrantType // the grant types that the token endpoint supports

	// OutboundURL validates a client URL that this server would fetch. Nil rejects all such URLs.
	OutboundURL func(url string) error
	// Fetch downloads the document at a sector_identifier_uri. Nil rejects such URIs.
	Fetch Fetch
	// Remote fetches the keys of software statement issuers. Nil disables fetching.
	Remote *verify.RemoteSets
	// Issuer returns the tenant's issuer identifier, the expected audience of software statements.
	Issuer func(v *state.View, tenant string) (string, error)
	// VerifySlowHash is that of AuthenticatorConfig. If nil, a replaced secret that was never used can be set again.
	VerifySlowHash func(ctx context.Context, tenant, stored, secret string) (bool, error)
	// Stored is called with each client that was created or changed, just before the call returns.
	Stored func(ctx context.Context, c *state.Client)
}

// Registry creates, updates and deletes clients. Its errors wrap a *validation.FieldError or a command.Reject: Exists,
// NotFound, Stale (the record version changed) or KeyReused (an Idempotency-Key was reused).
type Registry struct {
	cfg           RegistryConfig
	perAddress    window.Window  // counts registrations per address, and updates per client
	keys          verify.KeySets // keys of software statement issuers
	sectorFetches *fairshare.Queue
}

// NewRegistry returns a Registry, or an error if cfg lacks a required field.
func NewRegistry(cfg RegistryConfig) (*Registry, error) {
	if cfg.Propose == nil || cfg.View == nil || !cfg.Keys.isConfigured() || cfg.Now == nil || cfg.Issuer == nil || len(cfg.Grants) == 0 {
		return nil, errors.New("clients: RegistryConfig needs Propose, View, Keys, Now, Issuer and Grants")
	}

	if cfg.Stored == nil {
		cfg.Stored = func(context.Context, *state.Client) {}
	}
	return &Registry{cfg: cfg, perAddress: window.Window{Duration: addressWindow}, sectorFetches: fairshare.New(maxSectorFetches, 0)}, nil
}

// Create registers a client in the tenant and generates a client_id if reg has none. The result contains the
// new secret if the authentication method uses one.
func (r *Registry) Create(ctx context.Context, v *state.View, tenant string, reg *Registration) (*Registered, error) {
	return r.ImportClient(ctx, v, tenant, reg, reg.SecretChange.Chosen)
}

// ImportClient registers a client that is migrated from another server. imported is the client's existing
// secret, if any. Without it, a new secret is generated if the client's authentication method needs one.
func (r *Registry) ImportClient(
	ctx context.Context, v *state.View, tenant string, reg *Registration, imported Secret,
) (*Registered, error) {
	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	draft := *reg
	draft.SecretChange.Chosen = imported
	if draft.ClientID == "" {
		draft.ClientID = m.id()
	}
	c, err := r.buildClient(v, tenant, nil, &draft)
	if err != nil {
		return nil, err
	}
	secret, err := r.changeSecrets(v, m, c, draft.SecretChange)
	if err != nil {
		return nil, err
	}
	return r.put(ctx, c, 0, cmp.Or(secret, imported.Text))
}

// buildClient validates reg against all rules and policies and returns the client record. old is nil for a
// new client.
func (r *Registry) buildClient(v *state.View, tenant string, old *state.Client, reg *Registration) (*state.Client, error) {
	reg.allowSchemes(v, tenant, old)
	c, err := reg.toClient(tenant, old, r.cfg.Grants)
	if err != nil {
		return nil, err
	}

	if err := r.checkOutboundURLs(c, old); err != nil {
		return nil, err
	}
	if err := checkTenantPolicy(v, c, old); err != nil {
		return nil, err
	}
	if err := CheckOrigins(c.GetAllowedOrigins()); err != nil {
		return nil, err
	}
	if err := completeHops(v, old, c); err != nil {
		return nil, err
	}
	if err := checkRevokeScope(v, old, c); err != nil {
		return nil, err
	}
	if old == nil {
		if err := checkNoUser(v, tenant, c.GetId()); err != nil {
			return nil, err
		}
	}

	c.Approval = reg.decideApproval(v, old, c)
	c.WasGivenReading = v.GivesReadingTo(old, c)
	c.WasGivenRevoking = v.GivesRevokingTo(old, c)
	c.DeveloperResources = reg.listDeveloperResources(old, c)
	if err := checkURLClient(c, old); err != nil {
		return nil, err
	}
	return c, nil
}

// Update replaces a client's registration. expect is the version that the stored record must have; 0 means
// the version seen in v. Disabling a client also revokes its tokens. Changing the authentication method may
// delete the secrets or return a new secret.
func (r *Registry) Update(ctx context.Context, v *state.View, tenant, id string, reg *Registration, expect uint64) (*Registered, error) {
	old, err := clientForUpdate(v, tenant, id, &expect)
	if err != nil {
		return nil, err
	}

	draft := *reg
	draft.ClientID = cmp.Or(draft.ClientID, id)
	if draft.ClientID != id {
		return nil, fieldErrorf("client_id", "an id never changes; register a new client")
	}
	if err := draft.checkCopy(old); err != nil {
		return nil, err
	}
	c, err := r.buildClient(v, tenant, old, &draft)
	if err != nil {
		return nil, err
	}

	if old.GetSharedBy() != "" {
		if err := draft.SecretChange.check(old, old.GetAuthMethod(), r.nowUnix(v)); err != nil {
			return nil, err
		}
		changed := proto.CloneOf(old)
		changed.CopyFields(c, state.FieldAccess, state.FieldPrivilege)
		changed.Approval = c.GetApproval()
		return r.put(ctx, changed, expect, "")
	}

	if err := checkAgentChange(v, old, c); err != nil {
		return nil, err
	}
	if err := checkKeepsItsKey(v, old, c); err != nil {
		return nil, err
	}
	endSelfManagement(old, c)
	return r.putWithSecrets(ctx, v, c, draft.SecretChange, expect)
}

// endSelfManagement ends the registration access token of c if the client could undo an administrator's change with it.
// Names and links decide nothing, so they do not count.
func endSelfManagement(old, c *state.Client) {
	if len(c.GetRegistrationToken()) == 0 {
		return
	}
	before, after := reflect.ValueOf(FromClient(old).Registration), reflect.ValueOf(FromClient(c).Registration)
	for i, f := range clientFields() {
		settable := f.self || f.name == "client_secret_post_allowed" // which follows from the method
		decides := settable && f.rule != "text" && f.rule != "link"
		if decides && !haveSameValue(before.Field(i), after.Field(i)) {
			c.RegistrationToken = nil
		}
	}
}

func haveSameValue(a, b reflect.Value) bool {
	areEmpty := a.Kind() == reflect.Slice && a.Len()+b.Len() == 0
	return areEmpty || reflect.DeepEqual(a.Interface(), b.Interface())
}

// checkKeepsItsKey refuses to take a client out of the application whose key it is. A sandbox key would count as production.
func checkKeepsItsKey(v *state.View, old, next *state.Client) error {
	if !old.BelongsToApplication() || next.GetApplication() == old.GetApplication() {
		return nil
	}
	keys, err := v.ApplicationKeys(old.GetTenant(), old.GetApplication())
	if slices.ContainsFunc(keys, func(k *state.ApplicationKey) bool { return k.IsOwnClient(old.GetId()) }) {
		return fieldErrorf("application", "the client is a key of the application %s; keep that value, or delete the key", old.GetApplication())
	}
	return err
}

// putWithSecrets applies a change to the secrets of c, and stores c as put does.
func (r *Registry) putWithSecrets(
	ctx context.Context, v *state.View, c *state.Client, change SecretChange, expect uint64,
) (*Registered, error) {
	m, err := r.newGenerator(ctx, v)
	if err != nil {
		return nil, err
	}
	secret, err := r.changeSecrets(v, m, c, change)
	if err != nil {
		return nil, err
	}
	return r.put(ctx, c, expect, secret)
}

// AssignApplication assigns a client to an application, whose ID then appears in the client's tokens. An
// empty application removes the assignment. A nonzero expect must match the client record's version.
func (r *Registry) AssignApplication(ctx context.Context, v *state.View, tenant, id, application string, expect uint64) error {
	old, err := clientForUpdate(v, tenant, id, &expect)
	if err != nil {
		return err
	}
	c := proto.CloneOf(old)
	c.Application = application
	if err := checkURLClient(c, old); err != nil {
		return err
	}
	c.Approval = inheritApproval(old, c)
	_, err = r.put(ctx, c, expect, "")
	return err
}

// VerifySecret reports whether secret is an unexpired secret of the client.
func (r *Registry) VerifySecret(v *state.View, c *state.Client, secret string) (bool, error) {
	return r.cfg.Keys.check(v, c, secret, max(r.cfg.Now().UnixMilli(), v.Clock()))
}

// RederiveSecret recomputes the client secret that an earlier request with the Idempotency-Key in ctx
// generated. ok is false if ctx has no such key or the client's secret has changed. If the client uses no
// secret, it returns "" and true.
func (r *Registry) RederiveSecret(ctx context.Context, v *state.View, c *state.Client) (secret string, ok bool, err error) {
	if !hasSecret(c.GetAuthMethod()) {
		return "", true, nil
	}
	m, err := r.newGenerator(ctx, v)
	if err != nil || !m.derived {
		return "", false, err
	}
	secret, _ = m.newSecret(r.cfg.Now())
	ok, err = r.VerifySecret(v, c, secret)
	return secret, ok, err
}

// Delete moves a client to the bin and revokes its tokens. It returns the revocation event's sequence number. expect
// is the version that the client record must have, or 0 for any version.
func (r *Registry) Delete(ctx context.Context, tenant, id string, expect uint64) (seq uint64, err error) {
	return r.remove(ctx, &command.DeleteClient{Tenant: tenant, Id: id, Expect: expect})
}

// Purge is like Delete, but keeps nothing in the bin.
func (r *Registry) Purge(ctx context.Context, tenant, id string, expect uint64) (seq uint64, err error) {
	return r.remove(ctx, &command.DeleteClient{Tenant: tenant, Id: id, Expect: expect, Purge: true})
}

func (r *Registry) remove(ctx context.Context, c *command.DeleteClient) (seq uint64, err error) {
	result, err := r.cfg.Propose(ctx, c)
	if err != nil {
		return 0, fmt.Errorf("delete client %q: %w", c.GetId(), err)
	}
	if err := result.Err(); err != nil {
		return 0, fmt.Errorf("delete client %q: %w", c.GetId(), err)
	}
	return result.Seq, nil
}

// clientForUpdate returns the client to update, or command.NotFound. *expect is the record version that the
// update requires (optimistic locking). If *expect is 0, it is set to the current version.
func clientForUpdate(v *state.View, tenant, id string, expect *uint64) (*state.Client, error) {
	old := v.Client(tenant, id)
	if old == nil {
		return nil, fmt.Errorf("client %q: %w", id, command.NotFound)
	}
	if *expect == 0 {
		*expect = old.GetGeneration()
	}
	return old, nil
}

// put stores client c through Raft if the record's version equals expect, and returns the stored client.
// secret is the newly generated secret to include in the result, or "".
func (r *Registry) put(ctx context.Context, c *state.Client, expect uint64, secret string) (*Registered, error) {
	c.UnusedUntil = 0 // somebody looks after it, so it no longer expires when unused
	return r.store(ctx, &command.PutClient{Client: c, Expect: expect}, secret)
}

// clientWrite is a command that creates or replaces a client.
type clientWrite interface {
	command.Command
	GetClient() *state.Client
	GetExpect() uint64
}

// store commits a write and returns the stored client, as put does.
func (r *Registry) store(ctx context.Context, write clientWrite, secret string) (*Registered, error) {
	c := write.GetClient()
	err := r.cfg.Propose.Commit(ctx, write)
	if write.GetExpect() == 0 && errors.Is(err, command.Conflict) { // a user with this ID was just created
		return nil, errUserID
	}
	if err != nil {
		return nil, fmt.Errorf("store client %q: %w", c.GetId(), err)
	}
	defer r.cfg.Stored(ctx, c)

	// This node has applied the command, so the local view includes it.
	v, err := r.cfg.View(ctx, state.Stale)
	if err != nil {
		return nil, fmt.Errorf("read client %q back: %w", c.GetId(), err)
	}
	stored := v.Client(c.GetTenant(), c.GetId())
	if stored == nil {
		return nil, fmt.Errorf("client %q was deleted meanwhile: %w", c.GetId(), command.NotFound)
	}

	if secret != "" {
		held, err := r.cfg.Keys.containsSecret(v, stored, secret)
		if err != nil {
			return nil, err
		}
		if !held { // a late retry: the secret has since been replaced
			return nil, fmt.Errorf("the secret created with this Idempotency-Key is no longer the client's; rotate with a new key: %w", command.Stale)
		}
	}

	out := Describe(v, stored, r.cfg.Now())
	out.secret = secret
	return out, nil
}
