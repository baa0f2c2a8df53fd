// Package adminapi implements the admin API: clients, revocations and their receipts, gateways, signing keys,
// tenants and the cluster. Each file holds one group of endpoints. A handler decodes the request, calls a
// service and encodes the result.
//
// Callers present an admin token, or an access token with the scope keyraft:admin, in the Authorization
// header (RFC 6750 §2.1). A tenant's token is valid only for that tenant's paths; other tenants return 404.
// A reader, who has a read-only admin token or the scope keyraft:read, may call every GET but the backup, the endpoints
// that say onlyReads, and all within a dry run (ADR 51).
//
// Reads are linearizable. Some endpoints accept ?consistency=stale and then use this node's applied state,
// whose index is in X-Keyraft-Applied-Index. Cluster status, members and checksum need no leader.
//
// A change repeated with the same Idempotency-Key (IETF draft; 1 to 255 visible characters) gets the first
// response, including any secret. The key is scoped to tenant, principal, method and path, and a different
// body is rejected. The query string is not compared: it controls waiting and output, not the change.
//
// Responses are JSON. Lists are {items, next_cursor} and accept ?limit= and ?cursor=. Times are Unix seconds.
// Durations are seconds or Go duration strings. Errors are problem documents (RFC 9457) that name the field.
// Unknown fields and query parameters are errors. Handlers are safe for concurrent use.
//
// # Files
//
//   - What all endpoints share: adminapi, endpoint, principal, problem, cursor, duration, idempotency and usage.
//   - Trying, owning and undoing changes: dry_runs, previews, ownerships and bin.
//   - Clients: clients, client_secrets, registration, token_preview, agent*, cross_app_rules and issuer*.
//   - APIs: api*, access_changes, plans, key_manager*, pending_changes, gateways, explain and wso2.
//   - Revocations and their receipts: revocation*.
//   - Users: user*, password*, resets, mail, identity_providers, service_providers, saml_keys, realms, scim_sources
//     and signals.
//   - Tenants: tenant*, scopes and registry (scopes, roles and groups), keys, audit*, webhooks, traffic and expiring.
//   - The cluster: cluster*, sealing_keys, join_command, snapshot, backups, log_level, metrics and passes.
package adminapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/identity/scim"
	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/signals"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/traffic"
	"github.com/keyraft/keyraft/tenants/webhooks"
	"github.com/keyraft/keyraft/tokens"
)

// Deps holds the services that the admin API calls. A field is required unless it documents a default.
type Deps struct {
	View        state.ViewFunc
	Propose     command.Propose
	Clients     *clients.Registry
	Pipeline    *grants.Pipeline // previews tokens
	KeyManagers *keymanagers.Registry
	// RefreshKeys, if set, fetches an external key manager's keys again when a token has an unknown kid.
	RefreshKeys func(ctx context.Context, tenant, name string) error
	// Applications manages developer applications and their pending changes at key managers.
	Applications *applications.Service
	Users        *identity.Users
	SCIM         *scim.Service
	// Directories queries the user directories whose users may sign in.
	Directories *identity.Directories
	Realms      *identity.Realms
	NTLM        *identity.NTLM
	// Services for the login data of users.
	Sessions   *identity.Sessions
	Consents   *identity.Consents
	Factors    *identity.Factors
	Resets     *identity.Resets
	Federation *federation.Broker
	Signals    *signals.Receiver
	Mail       *accountmail.Service
	Webhooks   *webhooks.Sender
	// IssuerAccess downloads the documents of trusted issuers.
	IssuerAccess *issuers.Access
	// ResetPath is the path of password reset links, relative to a tenant's issuer.
	ResetPath    string
	Revoker      *tokens.Revoker
	Introspector *tokens.Introspector
	Signing      *tokens.SigningKeys
	Shared       *tokens.ClusterKeys
	Proofs       *tokens.DPoPVerifier
	// Rotation configures the key rotation job. Routes replaces its Propose so that one Idempotency-Key can
	// cover several commands.
	Rotation tokens.KeyJobConfig
	// SettleKeys, if set, publishes the signing keys that a tenant needs after a change of its settings.
	SettleKeys func(ctx context.Context, tenant string)

	// IsDev says that the node runs with --dev, and so issues tokens for users who have not signed in.
	IsDev bool

	Now      func() time.Time
	Cluster  Cluster
	Gateways Gateways

	// AgentActivity, if set, asks all nodes which tokens they have issued to agents. complete is false if a node
	// did not answer.
	AgentActivity func(ctx context.Context, q *grants.ActivityQuery) (seen grants.ActivityReport, complete bool)

	// Traffic knows the refusals and the use of clients and API keys at all nodes.
	Traffic *traffic.Tracker
	// Counts knows the usage of APIs.
	Counts *counts.Service

	// Backups tracks this node's backups and restores, which Cluster.Metrics reports.
	Backups *Backups
	DryRuns *DryRuns
	// Origins returns the origins of the members' API addresses and of the issuer. Pages from these origins
	// may watch the cluster through this node when their own node is down.
	Origins func(v *state.View) []string

	// OutboundURL returns an error if the server may not fetch from url.
	OutboundURL func(url string) error

	// WriteTimeout limits a write, including the wait for a view. The default is 5 s.
	WriteTimeout time.Duration
}

// Cluster holds the cluster management operations of a node. Errors are, or wrap, *member.RefusedError,
// command.ErrUnavailable or command.ErrOutcomeUnknown.
type Cluster struct {
	Status    func() member.Status
	Warnings  func() []string                          // problems that operators should fix; optional
	Quorum    func(ctx context.Context) *member.Quorum // optional; nil if the leader does not answer
	Setup     NodeSetup                                // for join commands
	Members   func(ctx context.Context) ([]member.Node, error)
	Remove    func(ctx context.Context, id string, force bool) error
	Promote   func(ctx context.Context, id string) error
	Transfer  func(ctx context.Context, id string) error // "": the best voter
	JoinToken func(ctx context.Context, ttl time.Duration, nonVoter bool) (token string, expires time.Time, err error)
	Checksum  func() (index uint64, sum [32]byte, err error)
	// Backup writes the whole state. It confirms that the state is current before it writes the first byte.
	Backup  func(ctx context.Context, w io.Writer) error
	Restore func(ctx context.Context, r io.Reader, how member.RestoreOptions) (member.RestoreResult, error)
	// LastRestore returns the running restore, or else the last one, or nil. It is optional.
	LastRestore func(ctx context.Context) *member.RestoreJob
	// Sealing asks all members for their sealing keys.
	Sealing func(ctx context.Context) []member.Sealing
	// Metrics returns each node's counters by node ID. It omits nodes that do not respond.
	Metrics func(ctx context.Context) map[string]NodeMetrics
	// Certificates returns the certificates that each node holds, in the same way.
	Certificates func(ctx context.Context) map[string][]Expiring
	// LogLevels returns each node's log level, in the same way. SetLogLevel changes them first.
	LogLevels   func(ctx context.Context) map[string]LogLevel
	SetLogLevel func(ctx context.Context, change LogLevelChange) (map[string]LogLevel, error)
	// RotateGossipKey gives a pool ("nodes" or "gateways") a new key.
	RotateGossipKey  func(ctx context.Context, pool string) error
	GatewayGossipKey func() ([]byte, error)
	// RotateCA starts to replace the cluster's CA, and returns the new version.
	RotateCA func(ctx context.Context) (*state.ClusterKey, error)
	// ResetClock sets the cluster time back to the time on which the voters agree.
	ResetClock func(ctx context.Context) error
	// ParseIssuer checks an issuer as the node's configuration does, and returns its normal form.
	ParseIssuer func(issuer string) (string, error)
}

// Gateways provides the status of the gateways that poll the cluster.
type Gateways struct {
	Instances func(ctx context.Context) ([]Instance, error)
	// CountUnreported returns how many of a tenant's gateways may hold calls from before a second. It is optional.
	CountUnreported func(ctx context.Context, tenant string, before int64) (int, error)
	// Receipt waits up to timeout for every recorded gateway to acknowledge a revocation. If progress is not nil, it
	// receives the confirmations so far.
	Receipt func(
		ctx context.Context, r Revocation, timeout time.Duration, progress func([]Confirmation),
	) (receipt []Confirmation, complete bool)
}

// Types used in revocation receipts, which list the gateways that acknowledged a revocation.
type (
	Instance     = wire.Instance
	Revocation   = wire.Revocation
	Confirmation = wire.Confirmation
)

func (d *Deps) check() error {
	switch {
	case validation.AnyNil(d.View, d.Propose, d.Clients, d.Revoker, d.Introspector, d.Signing, d.Shared,
		d.Proofs, d.Now, d.Users, d.Sessions, d.Consents, d.Factors, d.Resets) || d.ResetPath == "":
		return errors.New("adminapi: Deps needs View, Propose, Clients, Revoker, Introspector, Signing, Shared, Proofs, Now, Users, Sessions, Consents, Factors, Resets and ResetPath")
	case validation.AnyNil(d.OutboundURL, d.IssuerAccess, d.KeyManagers, d.Applications, d.Directories, d.Federation, d.Realms, d.NTLM,
		d.Signals, d.SCIM):
		return errors.New("adminapi: Deps needs OutboundURL, IssuerAccess, KeyManagers, Applications, Directories, Federation, Realms, NTLM, Signals and SCIM")
	case validation.AnyNil(d.Mail, d.Traffic, d.Counts, d.Webhooks):
		return errors.New("adminapi: Deps needs Mail, Traffic, Counts and Webhooks")
	case d.Backups == nil || d.DryRuns == nil || d.Origins == nil:
		return errors.New("adminapi: Deps needs Backups, DryRuns and Origins")
	case d.Gateways.Instances == nil || d.Gateways.Receipt == nil:
		return errors.New("adminapi: Deps.Gateways needs Instances and Receipt")
	case d.WriteTimeout < 0:
		return errors.New("adminapi: WriteTimeout is negative; leave it 0 for its default")
	}
	c := &d.Cluster
	if validation.AnyNil(c.Status, c.Members, c.Remove, c.Promote, c.Transfer, c.JoinToken, c.Checksum, c.Certificates, c.LogLevels,
		c.Backup, c.Restore, c.RotateGossipKey, c.Metrics, c.GatewayGossipKey, c.ResetClock, c.RotateCA, c.SetLogLevel, c.Sealing,
		c.ParseIssuer) {
		return errors.New("adminapi: every field of Deps.Cluster is required")
	}
	d.WriteTimeout = cmp.Or(d.WriteTimeout, 5*time.Second)
	return nil
}

// api holds the state that all admin handlers share.
type api struct {
	Deps
	keys        *tokens.KeyJob
	sealer      *tokens.Sealer // seals watch passes
	backupSlots chan struct{}  // limits concurrent backups
	importSlot  chan struct{}  // one import at a time, since a large document takes hundreds of MiB
	watchSlots  chan struct{}  // limits concurrent metrics streams
	passSlots   chan struct{}  // separate limit for streams by pass, so that a stolen pass cannot block operators
}

// Routes validates d and returns the routes of the admin API.
func Routes(d Deps) ([]httpapi.Route, error) {
	if err := d.check(); err != nil {
		return nil, err
	}

	d.Propose = noteWrites(d.Propose)
	d.Rotation.Propose = access.WithKeyPerKind(d.Propose)
	job, err := tokens.NewKeyJob(d.Rotation)
	if err != nil {
		return nil, fmt.Errorf("adminapi: %w", err)
	}
	d.Cluster = GuardCluster(d.Cluster, d.Propose)

	a := &api{
		Deps: d, keys: job, sealer: tokens.NewSealer(d.Shared, tokens.KeyCode), backupSlots: make(chan struct{}, maxBackups),
		watchSlots: make(chan struct{}, maxWatching), passSlots: make(chan struct{}, maxWatching), importSlot: make(chan struct{}, 1),
	}

	routes := []httpapi.Route{a.watchRoute()}
	for _, e := range a.listEndpoints() {
		routes = append(routes, a.buildRoute(a.withAccessChanges(a.withOnce(e))))
	}
	return httpapi.SetDefaultPower(authz.Read, routes), nil
}

func (a *api) listEndpoints() []endpoint {
	return slices.Concat(
		a.clientEndpoints(), a.userEndpoints(), a.userLoginEndpoints(), a.resetEndpoints(), a.revocationEndpoints(),
		a.previewEndpoints(), a.gatewayEndpoints(), a.keyEndpoints(), a.tenantEndpoints(), a.registryEndpoints(),
		a.registrationEndpoints(), a.issuerEndpoints(), a.keyManagerEndpoints(), a.auditEndpoints(), a.apiEndpoints(),
		a.pendingChangeEndpoints(), a.realmEndpoints(), a.providerEndpoints(), a.applicationEndpoints(), a.samlKeyEndpoints(),
		a.crossAppEndpoints(), a.planEndpoints(), a.scimEndpoints(), a.webhookEndpoints(),
		a.ownershipEndpoints(), a.dryRunEndpoints(),
		a.expiringEndpoints(),
		a.mailEndpoints(),
		a.clusterEndpoints(), a.clusterKeyEndpoints(), a.sealingKeyEndpoints(), a.snapshotEndpoints(),
		a.agentEndpoints(), a.trafficEndpoints(),
		a.userStoreEndpoints(), a.wso2Endpoints(), a.wso2KeyManagerEndpoints(),
		a.apiKeyEndpoints(), a.subscriptionEndpoints(), a.binEndpoints(),
	)
}
