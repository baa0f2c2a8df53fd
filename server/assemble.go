package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/logout"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/identity/issuers"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/limit/fairshare"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/internal/repeats"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/signals"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tenants/authz"
	"github.com/keyraft/keyraft/tenants/outage"
	"github.com/keyraft/keyraft/tenants/traffic"
	"github.com/keyraft/keyraft/tenants/webhooks"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tokens/destination"
)

// Node gives the services read and write access to the replicated state. cluster.Node implements and
// documents these methods. testnode.Node implements them without Raft.
type Node interface {
	ID() string
	NodeIDs() []string
	Status() member.Status
	Keyring() *seal.Keyring
	LocalView() *state.View
	View(ctx context.Context, f state.Freshness) (*state.View, error)
	HeadMoved() <-chan struct{}
	Propose(ctx context.Context, c command.Command) (command.Result, error)
	Ask(ctx context.Context, id, topic string, body []byte) ([]byte, error)
	IsCutOff() bool
	AgedView(ctx context.Context) (*state.View, time.Duration, error)
	PersistEvents() error
	LastConfirmed() map[string]time.Time
}

// Services holds the business logic (tokens, clients, users) that HTTP handlers call. It is safe for concurrent use.
type Services struct {
	Events       *audit.Events // security events for the audit log, such as failed logins
	Backups      adminapi.Backups
	cfg          Config
	node         Node
	Outage       *outage.Gate // the services read and write through it
	log          *slog.Logger
	outbound     *outbound.Client
	issuerAccess *issuers.Access
	Traffic      *traffic.Tracker
	Counts       *counts.Service
	repeats      *repeats.Memory
	refusalLog   *refusals.Log
	trimmer      *audit.Trimmer
	indexer      *audit.Indexer
	metrics      *requestMetrics
	writes       writeMetrics

	// Set by buildKeys and buildTokens.
	ClusterKeys   *tokens.ClusterKeys
	SigningKeys   *tokens.SigningKeys
	DeviceSweeper *tokens.DeviceSweeper
	Sealer        *tokens.Sealer // for short-lived values, such as codes and cookies
	Minter        *tokens.Minter
	Introspector  *tokens.Introspector
	Revoker       *tokens.Revoker
	DPoP          *tokens.DPoPVerifier
	storageSealer *tokens.Sealer // for stored secrets
	keyJob        *tokens.KeyJob
	samlKeys      *federation.Keys
	subjects      *tokens.Subjects

	// Set by buildClients.
	Clients       *clients.Registry
	authenticator *clients.Authenticator
	documents     *clients.Documents
	clientCAs     *process.CAFile

	// Set by buildUsers, buildLogins and buildMail.
	Users       *identity.Users
	Passwords   *seal.Passwords
	Sessions    *identity.Sessions
	Consents    *identity.Consents
	Factors     *identity.Factors
	Mail        *accountmail.Service
	resets      *identity.Resets
	directories *identity.Directories
	realms      *identity.Realms
	ntlm        *identity.NTLM
	broker      *federation.Broker
	logouts     *logout.Notifier

	// Set by buildSignals.
	providerLogins *federation.Logins
	signals        *signals.Receiver

	// Set by buildWebhooks.
	webhooks *webhooks.Sender

	// Set by buildGrants.
	Pipeline *grants.Pipeline
	Engine   *authorize.Engine
	Pending  *pending.Requests
	activity grants.Activity

	// Set by buildKeyManagers and buildPollers.
	managers     *keymanagers.Registry
	managerKeys  *keymanagers.Keys
	signOuts     chan *state.Principal // nothing reads that of a dry run
	apps         *applications.Service
	apiKeys      *applications.APIKeys
	pollers      *gatewayapi.Pollers
	gatewayDelay prometheus.Histogram
}

// Assemble creates all services on top of node. It starts no goroutine, opens no port and
// proposes no command, so the result needs no cleanup.
func Assemble(node Node, cfg Config) (*Services, error) {
	cfg.setDefaults()
	networks, err := outbound.ParseNetworks(cfg.OutboundAllow)
	if err != nil {
		return nil, err
	}
	s := &Services{cfg: cfg, node: node, log: cfg.log, metrics: newRequestMetrics(grants.SupportedTypes())}
	proxy, err := cfg.ForwardProxy()
	if err != nil {
		return nil, err
	}
	s.outbound = outbound.New(outbound.Config{
		Allow: networks, Loopback: cfg.Dev, RootCAs: cfg.OutboundCAs, Proxy: proxy, ProxyHosts: cfg.OutboundProxyHosts,
	})

	s.Outage = s.newOutageGate()
	s.Events = audit.NewEvents(s.Propose, s.log)
	s.indexer = &audit.Indexer{View: s.View, Propose: s.Propose}
	s.trimmer = &audit.Trimmer{View: s.View, Propose: s.Propose, Keep: cfg.AuditRetention}
	s.buildTraffic()
	s.buildCounts()
	s.repeats = repeats.New(repeats.Config{
		Node: node.ID(), Nodes: node.NodeIDs, Leader: func() string { return node.Status().LeaderID }, Now: cfg.Now, Ask: node.Ask,
	})

	// Each step uses services that earlier steps have created.
	steps := []func() error{
		s.buildKeys, s.buildTokens, s.buildClients, s.buildUsers, s.buildLogins, s.buildMail, s.buildGrants, s.buildKeyManagers, s.buildPollers,
		s.buildWebhooks,
	}
	for _, build := range steps {
		if err := build(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// Propose checks that the caller in ctx may issue c, adds the audit record, and replicates the command.
// The services write through it, so that none can skip a step.
func (s *Services) Propose(ctx context.Context, c command.Command) (command.Result, error) {
	reads := httpapi.WatchOf(ctx)
	view := func() *state.View { return s.node.LocalView().WatchedBy(reads) }
	if err := cmp.Or(authz.Check(ctx, view, c), reads.Err()); err != nil { // c may rest on a row that was taken for missing
		return command.Result{}, err
	}

	s.writes.count(c)
	nameDeleter(ctx, c)
	if login, ok := c.(*command.PutSession); ok {
		return s.Events.ProposeSession(ctx, s.node.LocalView(), login, s.Outage.Propose)
	}

	if err := s.releaseScopesBefore(ctx, c); err != nil {
		return command.Result{}, err
	}

	audited, err := audit.WrapCommand(ctx, view, c)
	if err := cmp.Or(err, reads.Err()); err != nil {
		return command.Result{}, err
	}
	if a, ok := audited.(*command.Audited); ok {
		a.Caller = authz.Guard(ctx, s.node.LocalView, c)
	}

	alert, leaver := s.Mail.PrepareAlert(s.node, c), s.findLeaver(c)
	endedLogins := federation.LoginsEndedBy(s.node.LocalView(), c)
	result, err := s.Outage.Propose(ctx, audited)
	if err != nil {
		return result, err
	}
	if err := authz.NoteResult(ctx, s.node.LocalView, c, result); err != nil {
		return result, err
	}

	if result.Err() == nil {
		if s.cfg.forkOf == nil && !s.node.LocalView().Cluster().GetIsCopy() {
			s.queueSignOuts(leaver)
			s.providerLogins.RevokeAtProviders(endedLogins)
		}
		result = s.awaitAPIChange(ctx, c, result)
		result = s.awaitGroupChange(ctx, c, result)
		result = s.releaseDeletedScope(ctx, c, result)
	}
	s.Mail.SendAlert(ctx, alert, result)
	s.Events.ObserveCommand(ctx, s.node.LocalView(), c, result, httpapi.ClientIPFrom)
	return result, s.explainRejection(ctx, c, result.Reject)
}

// nameDeleter writes the caller into a command that puts a record into the bin. A user is named by her ID, which is all that may
// stay when she is erased.
func nameDeleter(ctx context.Context, c command.Command) {
	if _, isDeletion := c.(interface{ GetDeletedBy() string }); isDeletion {
		p, _ := authz.PrincipalFrom(ctx)
		m := c.ProtoReflect()
		m.Set(m.Descriptor().Fields().ByName("deleted_by"), protoreflect.ValueOfString(cmp.Or(p.Owner, audit.ActorOf(ctx), audit.Server)))
	}
}

// explainRejection returns an error with the names of the records if c was rejected because it would break a
// reference. The state machine's result has no room for them.
func (s *Services) explainRejection(ctx context.Context, c command.Command, reason command.Reject) error {
	change, ok := command.RuleChangeOf(c)
	if !ok || reason != command.Invalid && reason != command.Conflict {
		return nil
	}
	v, err := s.node.View(ctx, state.Linearizable)
	if err != nil {
		return err
	}
	return change.Check(v.Rules(change.Tenant))
}

// View returns a read-only view of the replicated state that is as up to date as f requires. If the HTTP
// request in ctx was sent to a tenant's custom host name, the view records that name.
func (s *Services) View(ctx context.Context, f state.Freshness) (*state.View, error) {
	v, err := s.Outage.View(ctx, f)
	if isSilenced(ctx, v) {
		return nil, errCopy
	}
	return v.ForHost(httpapi.TenantHost(ctx)).WatchedBy(httpapi.WatchOf(ctx)), err
}

// LocalView returns a read-only view of this node's copy of the state, which may lag behind the leader.
func (s *Services) LocalView() *state.View { return s.node.LocalView() }

// chooseFetch returns the function that fetches remote documents: s.cfg.Fetch if set, otherwise download.
func (s *Services) chooseFetch(download FetchFunc) FetchFunc {
	if s.cfg.Fetch != nil {
		return s.cfg.Fetch
	}
	return download
}

// logSkippedKey logs that a key in a fetched key set cannot be used.
func (s *Services) logSkippedKey(url string, key verify.SkippedKey) {
	s.log.Warn("a key in a fetched key set is skipped; signatures made with that key are rejected", "url", url, "kid", key.ID, "position", key.Position, "reason", key.Reason)
}

// rotationConfig returns the schedule for rotating signing keys.
func (s *Services) rotationConfig() tokens.KeyJobConfig {
	return tokens.KeyJobConfig{
		View: s.View, Propose: s.Propose, Ring: s.node.Keyring(), Now: s.cfg.Now, RSAKeys: s.cfg.RSAKeys,
		Rotation: s.cfg.Keys.RotationPeriod, Lead: s.cfg.Keys.PublicationLead, CacheFor: s.cfg.Keys.JWKSMaxAge,
		MinPublication: s.cfg.Keys.ManualLead(), Signers: s.cfg.signers, DefaultSigner: s.cfg.Keys.DefaultSigner,
	}
}

// buildKeys creates the services that hold signing, sealing and hashing keys.
func (s *Services) buildKeys() error {
	ring := s.node.Keyring()
	s.ClusterKeys = tokens.NewClusterKeys(ring)
	s.SigningKeys = tokens.NewSigningKeys(ring)
	s.SigningKeys.Signers = s.cfg.signers
	s.SigningKeys.OpenSSL = s.cfg.openssl
	s.DeviceSweeper = &tokens.DeviceSweeper{View: s.View, Signers: s.cfg.signers}
	s.Sealer = tokens.NewSealer(s.ClusterKeys, tokens.KeyCode)
	s.storageSealer = s.Sealer.ForStorage()
	s.samlKeys = &federation.Keys{
		Ring: ring, Propose: s.Propose, View: s.View, Now: s.cfg.Now, RSAKeys: s.cfg.RSAKeys, Queue: fairshare.New(1, 256),
	}
	job, err := tokens.NewKeyJob(s.rotationConfig())
	if err != nil {
		return err
	}
	s.keyJob = job
	s.SigningKeys.EnsureKey = func(ctx context.Context, tenant, alg string) (*state.View, error) {
		return job.EnsureKey(authz.AsServer(ctx), tenant, alg)
	}
	return nil
}

// buildTokens creates the services that issue, validate and revoke tokens.
func (s *Services) buildTokens() error {
	var errs [5]error
	s.Minter, errs[0] = tokens.NewMinter(s.SigningKeys, s.node.ID())
	s.Introspector, errs[1] = tokens.NewIntrospector(tokens.IntrospectorConfig{Signing: s.SigningKeys, Shared: s.ClusterKeys, Now: s.cfg.Now})
	s.Revoker, errs[2] = tokens.NewRevoker(s.Introspector, s.View, s.Propose)
	s.DPoP, errs[3] = tokens.NewDPoPVerifier(tokens.DPoPConfig{Node: s.node.ID(), Shared: s.ClusterKeys, Now: s.cfg.Now, Ask: s.node.Ask})
	s.subjects, errs[4] = tokens.NewSubjects(s.ClusterKeys)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}

	s.Revoker.PartnerLimit = s.cfg.Limits.DeveloperWrites
	return nil
}

// buildClients creates the services that register and authenticate OAuth clients.
func (s *Services) buildClients() (err error) {
	if s.clientCAs, err = newClientCAs(s.cfg.TLS.ClientCAFile, s.log); err != nil {
		return err
	}

	keys := clients.Keys{
		Newest: func(v *state.View) (*seal.Key, uint32, error) {
			return s.ClusterKeys.NewestKeyAndVersion(v, tokens.KeyHash)
		},
		Version: func(v *state.View, version uint32) (*seal.Key, error) {
			return s.ClusterKeys.KeyByVersion(v, tokens.KeyHash, version)
		},
		Seal: s.storageSealer.Seal, Open: s.storageSealer.Open,
	}
	remote := &verify.RemoteSets{
		Fetch: s.chooseFetch(s.outbound.Get), Now: s.cfg.Now, Skipped: s.logSkippedKey, Archive: s.Outage.Archive("clients"),
		Failed: func(url string, err error) {
			s.log.Warn("cannot fetch the keys of a client or software statement issuer; its signatures are rejected once the cached keys are an hour old", "url", url, "err", err)
		},
	}
	verifySlowHash := func(ctx context.Context, tenant, stored, secret string) (bool, error) {
		return s.Passwords.VerifySecret(ctx, tenant, stored, secret) // a later step builds the pool
	}

	s.authenticator, err = clients.NewAuthenticator(clients.AuthenticatorConfig{
		Propose: s.Propose, View: s.View, Keys: keys, Now: s.cfg.Now, Issuer: s.SigningKeys.Issuer,
		TokenPath: oauthapi.TokenPath, ClientCAs: s.clientCAs.Get, Remote: remote,
		Proven: func(ctx context.Context, client *state.Client, bySecret bool) {
			httpapi.NoteCaller(ctx, client.GetTenant(), client.GetId(), bySecret)
		},
		Used: s.Traffic.NoteClient, Refused: s.newRefusalReporter(),
		VerifySlowHash: verifySlowHash,
		OnEndpointAudience: func(ctx context.Context, client *state.Client) {
			s.Events.CountDaily(audit.Event{
				Tenant: client.GetTenant(), Actor: "client " + client.GetId(), Action: "accept",
				Kind: "assertion for the token endpoint", Address: httpapi.ClientIPFrom(ctx),
			})
		},
	})
	if err != nil {
		return err
	}

	s.Clients, err = clients.NewRegistry(clients.RegistryConfig{
		Propose: s.Propose, View: s.View, Keys: keys, Now: s.cfg.Now, Grants: grants.SupportedTypes(),
		OutboundURL: s.outbound.Check, Fetch: remote.Fetch, Remote: remote, Issuer: s.SigningKeys.Issuer, Stored: s.publishClientKeys,
		VerifySlowHash: verifySlowHash,
	})
	if err != nil {
		return err
	}

	s.documents = clients.NewDocuments(s.Clients, s.outbound.GetCacheable, httpapi.ClientIPFrom)
	s.authenticator.AcceptDocuments(s.documents)
	return nil
}

// buildGrants creates the logic of the token endpoint and the authorization endpoint.
func (s *Services) buildGrants() error {
	opaque, err := tokens.NewOpaque(s.Minter, s.ClusterKeys, s.Propose)
	if err != nil {
		return err
	}
	s.Pending, err = pending.New(pending.Config{Node: s.node.ID(), Propose: s.Propose, View: s.View, Shared: s.ClusterKeys, Now: s.cfg.Now})
	if err != nil {
		return err
	}

	s.issuerAccess = &issuers.Access{
		Outbound: s.outbound, Replacement: s.cfg.Fetch, Secrets: destination.Secrets{Sealer: s.storageSealer.Seal, Opener: s.storageSealer.Open},
	}
	if s.issuerAccess.TokenFiles, err = outbound.ParseTokenFiles(s.cfg.IssuerTokenFiles); err != nil {
		return fmt.Errorf("issuer_token_files %w", err)
	}

	var openIssuers bounded.Map[string, bool] // issuers for which the warning was already logged
	cfg := grants.Config{
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Observe: s.metrics.observeToken, TokenPath: oauthapi.TokenPath,
		Clients: s.authenticator, Keys: s.SigningKeys, Minter: s.Minter, Opaque: opaque, Refresh: tokens.NewRefreshTokens(s.ClusterKeys),
		Sealer: s.Sealer, Proofs: s.DPoP, Pending: s.Pending, Subject: s.subjects.ForClient, Introspector: s.Introspector,
		Locked: s.Users.IsLocked, Check: s.checkPassword, RefreshUser: s.Users.RefreshUser, Ticket: s.acceptTicket, NTLM: s.ntlm.Accept,
		IssuerAccess: s.issuerAccess, SAMLKeys: s.samlKeys.DecryptionKeys, Recheck: s.providerLogins.Recheck,
		OpenOwnAssertion: s.broker.OpenOwnAssertion, Logins: s.providerLogins,
		CheckExternal: func(v *state.View, tenant string, claims *verify.Claims, now int64) error {
			return s.managers.CheckToken(v, tenant, claims, now) // buildKeyManagers runs later
		},
		IntrospectExternal: func(ctx context.Context, v *state.View, tenant string, m *state.KeyManager, token string) (*verify.Claims, error) {
			return s.managers.FindActive(ctx, v, tenant, m, token)
		},
		ReadExternal: func(m *state.KeyManager, claims *verify.Claims) verify.Claims {
			return s.managers.ReadTargets(m, claims)
		},
		Activity: &s.activity, Issued: s.Traffic.CountToken,
		OnOpenIssuer: func(tenant, issuer string) {
			if _, logged := openIssuers.LoadOrStore(tenant+" "+issuer, true); !logged {
				s.log.Warn("a trusted issuer signs tokens for all of its customers, and its record accepts all of them; add bound_claims", "tenant", tenant, "issuer", issuer)
			}
		},
		KeySkipped: s.logSkippedKey,
		KeyArchive: s.Outage.Archive("issuers"),
		KeysFailed: func(url string, err error) {
			s.log.Warn("cannot fetch the keys of a trusted issuer; its tokens are refused once the cached keys are an hour old", "url", url, "err", err)
		},
	}
	if s.cfg.ConfigureGrants != nil {
		s.cfg.ConfigureGrants(&cfg)
	}
	if s.Pipeline, err = grants.New(cfg); err != nil {
		return err
	}

	s.Engine, err = authorize.New(authorize.Config{
		Propose: s.Propose, View: s.View, Keys: s.SigningKeys, Sealer: s.Sealer, Now: s.cfg.Now, Subjects: s.subjects,
		Minter: s.Minter, Pipeline: s.Pipeline, ClientKeys: s.authenticator.KeySet, FetchObject: s.chooseFetch(s.outbound.GetJWT),
		Documents: s.documents,
	})
	return err
}

// buildPollers creates the service that tracks which events each gateway has acknowledged.
func (s *Services) buildPollers() (err error) {
	s.gatewayDelay = newGatewayDelay()
	s.pollers, err = gatewayapi.NewPollers(gatewayapi.PollersConfig{
		View: s.View, Nodes: s.node.NodeIDs, Ask: s.node.Ask, Propose: s.Propose, HeadMoved: s.node.HeadMoved,
		PersistEvents: s.node.PersistEvents, LastConfirmed: s.node.LastConfirmed,
		Reached: func(d time.Duration) { s.gatewayDelay.Observe(d.Seconds()) },
	})
	return err
}
