package server

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/devapi"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/httpapi/oauthapi"
	"github.com/keyraft/keyraft/httpapi/opsapi"
	"github.com/keyraft/keyraft/httpapi/pages"
	"github.com/keyraft/keyraft/httpapi/portal"
	"github.com/keyraft/keyraft/httpapi/scimapi"
	"github.com/keyraft/keyraft/httpapi/signalapi"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/identity/scim"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/limit/admission"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
	"github.com/keyraft/keyraft/tokens"
	webportal "github.com/keyraft/keyraft/web/portal"
)

// buildHTTP creates the routing table and the HTTP server of the API.
func (s *Server) buildHTTP() error {
	trusted, err := parseTrustedProxies(&s.cfg.Config)
	if err != nil {
		return err
	}

	adminNetworks, err := s.cfg.AdminNetworks()
	if err != nil {
		return err
	}

	svc := s.services
	finder := svc.newCallerFinder()
	web, err := portal.New(portal.Deps{
		View: svc.View, Pipeline: svc.Pipeline, Clients: svc.Clients, Keys: svc.SigningKeys, Sealer: svc.Sealer, Revoker: svc.Revoker,
		Now: s.cfg.Now, Operator: finder.LookupAdminToken, Origins: s.nodeOrigins, Files: webportal.Files(),
		Propose: svc.Propose, SignedIn: svc.auditTokenSignIn, OffersSignUp: svc.Mail.OffersSignUp,
		Brand: pages.NewBrandFinder(s.node.LocalView),
	})
	if err != nil {
		return err
	}

	oauthRoutes, err := oauthapi.Routes(svc.OAuthDeps())
	if err != nil {
		return err
	}
	pageRoutes, err := pages.Routes(svc.PageDeps())
	if err != nil {
		return err
	}

	adminDeps := svc.AdminDeps(s.clusterOperations(), s.nodeOrigins)
	adminRoutes, err := adminapi.Routes(adminDeps)
	if err != nil {
		return err
	}

	devDeps := svc.developerDeps()
	devDeps.Judge = adminapi.NewJudge(adminDeps)
	devRoutes, err := devapi.Routes(devDeps)
	if err != nil {
		return err
	}

	gatewayDeps := svc.gatewayDeps()
	gatewayDeps.StateAge = s.node.StateAge
	gatewayRoutes, err := gatewayapi.Routes(gatewayDeps)
	if err != nil {
		return err
	}

	s.routes = slices.Concat(oauthRoutes, web.Routes(), pageRoutes, adminRoutes, devRoutes, gatewayRoutes,
		opsapi.Routes(s.opsDeps(), s.cfg.Dev))
	s.routes = append(s.routes, scimapi.Routes(svc.scimDeps())...)
	s.routes = append(s.routes, opsapi.PeerRoutes(s.newPeerAnswerer())...)
	s.dryRuns = adminDeps.DryRuns
	s.dryRuns.Divert(s.routes)
	s.routes = append(s.routes, signalapi.Routes(svc.signals)...)

	connections := s.cfg.Limits.Concurrency
	if s.cfg.Hooks.Listen == nil { // simulated connections need no files
		connections = listen.FitConnections(connections) // the node exits if its store cannot open a file
	}
	if connections < s.cfg.Limits.Concurrency {
		s.log.Info("the limit of open files allows fewer connections than limits.concurrency; raise it with ulimit -n", "connections", connections)
	}

	pageTexts, err := pages.LoadCatalogues()
	if err != nil {
		return err
	}
	s.http, err = httpapi.New(httpapi.Config{
		Routes: s.routes, Session: web.Session, View: svc.View, Fresh: s.node.CheckFresh, LocalView: s.node.LocalView,
		Outage: svc.Outage, Translate: translateError,
		Host:   func(host []byte) *state.TenantHost { return tokens.TenantHostOf(s.node.LocalView(), host) },
		Issuer: s.clusterIssuer, Tracer: s.tracer,
		PageStyle: pages.AssetPath("style.css"), PageBrand: pages.NewBrandFinder(s.node.LocalView), PageTexts: pageTexts,
		TLS: s.tls, Proxies: trusted, AdminNetworks: adminNetworks, ClientCerts: clientCerts(&s.cfg.Config),
		Logger: s.log, Observe: svc.metrics.observeRequest, Access: s.logAccess, ShouldLog: s.shouldLogAccess,
		Refused: svc.recordRefusal, NameClient: oauthapi.NewClientNamer(s.node.LocalView),
		IsKnown:   func(r *refusals.Record, value string) bool { return isKnownValue(s.node.LocalView(), r, value) },
		Admission: admission.Config{QueueTime: s.cfg.Limits.QueueTime, Probe: s.cfg.Hooks.Probe}, HasTenant: s.hasTenant,
		Limits: httpapi.Limits{
			Body: int(s.cfg.Limits.Body), Headers: int(s.cfg.Limits.Header), ReadTimeout: s.cfg.Limits.ReadTimeout,
			IdleTimeout: s.cfg.Limits.IdleTimeout, Connections: connections, PerIP: s.cfg.Limits.ConnsPerIP,
			RequestTimeout: max(10*time.Second, 2*s.cfg.WriteTimeout), // or it would cut a longer write_timeout short
		},
	})
	return err
}

// hasTenant reports whether this node knows the tenant.
func (s *Server) hasTenant(id string) bool {
	found := s.node.LocalView().Tenant(id) != nil
	return found
}

// clusterIssuer returns the cluster's issuer as this node knows it, or "" before the node has joined.
func (s *Server) clusterIssuer() string {
	cluster := s.node.LocalView().Cluster()
	return cluster.GetIssuer()
}

// OAuthDeps returns the dependencies of the OAuth and OpenID Connect endpoints.
func (s *Services) OAuthDeps() oauthapi.Deps {
	return oauthapi.Deps{
		View: s.View, Now: s.cfg.Now, Pipeline: s.Pipeline, Engine: s.Engine, Clients: s.authenticator, Registry: s.Clients,
		Keys: s.SigningKeys, Introspector: s.Introspector, Revoker: s.Revoker, Proofs: s.DPoP, Minter: s.Minter, Subjects: s.subjects,
		Grants: grants.SupportedTypes(), Bearer: s.authenticateBearer, Certified: s.authenticateCertificate,
		JWKSCache: s.cfg.Keys.JWKSMaxAge, NoteFetch: s.keyJob.NoteFetch, ClientCerts: clientCerts(&s.cfg.Config) != nil,
		Limits: oauthapi.Limits{Pushed: s.cfg.Limits.Pushed, Guesses: s.cfg.Limits.Guesses, ChildAgents: s.cfg.Limits.ChildAgents},
		Pages: oauthapi.PagesMetadata{
			AuthorizePath: pages.AuthorizePath, LogoutPath: pages.LogoutPath, CheckSessionPath: pages.CheckSessionPath, Locales: i18n.Languages(),
		},
	}
}

// AdminDeps returns the dependencies of the admin API. The caller supplies the cluster
// operations and a function that lists the web origins of all nodes.
func (s *Services) AdminDeps(operations adminapi.Cluster, origins func(*state.View) []string) adminapi.Deps {
	fork := func(ctx context.Context, admit func() error) (*adminapi.Fork, error) {
		return s.fork(ctx, operations, origins, admit)
	}
	return adminapi.Deps{
		DryRuns: &adminapi.DryRuns{Fork: fork, View: s.View, Callers: s.newCallerFinder()},

		View: s.View, Propose: s.Propose, Now: s.cfg.Now, WriteTimeout: s.cfg.WriteTimeout, Cluster: operations,
		Origins: origins, Backups: &s.Backups, Pipeline: s.Pipeline, IsDev: s.cfg.Dev,
		Clients: s.Clients, Revoker: s.Revoker, Introspector: s.Introspector, Signing: s.SigningKeys,
		Shared: s.ClusterKeys, Proofs: s.DPoP, Rotation: s.rotationConfig(), SettleKeys: s.settleTenantKeys,
		Users: s.Users, Sessions: s.Sessions, Consents: s.Consents, Factors: s.Factors, Resets: s.resets,
		ResetPath: pages.ResetPath, Mail: s.Mail, Traffic: s.Traffic, Counts: s.Counts, Webhooks: s.webhooks,
		AgentActivity: s.collectActivity, Federation: s.broker, Directories: s.directories, Realms: s.realms, NTLM: s.ntlm,
		OutboundURL: s.outbound.Check, IssuerAccess: s.issuerAccess, KeyManagers: s.managers,
		Applications: s.apps, RefreshKeys: s.managerKeys.RequestRefresh, Signals: s.signals, SCIM: s.newSCIM(),
		Gateways: adminapi.Gateways{
			Instances: s.pollers.AllInstances, Receipt: s.pollers.AwaitReceipt, CountUnreported: s.pollers.CountUnreported,
		},
	}
}

// PageDeps returns the dependencies of the login and account pages.
func (s *Services) PageDeps() pages.Deps {
	return pages.Deps{
		Clients: s.Clients, Engine: s.Engine, View: s.View, Keys: s.SigningKeys, Users: s.Users,
		Sessions: s.Sessions, Consents: s.Consents, Factors: s.Factors,
		Browsers: &identity.Browsers{Seal: s.Sealer.Seal, Open: s.Sealer.Open}, Resets: s.resets,
		Pending: s.Pending, Federation: s.providerLogins, Realms: s.realms, Revoker: s.Revoker,
		Mail: s.Mail, LogoutTickets: &identity.LogoutTickets{Seal: s.Sealer.Seal, Open: s.Sealer.Open, Now: s.cfg.Now},
		Repeats: s.repeats, Sealer: s.Sealer, Now: s.cfg.Now,
	}
}

func (s *Services) developerDeps() devapi.Deps {
	return devapi.Deps{
		View: s.View, Propose: s.Propose, Applications: s.apps, Registry: s.managers, WriteTimeout: s.cfg.WriteTimeout,
		Callers: s.newCallerFinder(), Cursors: access.Cursors{Shared: s.ClusterKeys, Now: s.cfg.Now},
		APIKeys: s.apiKeys, Receipt: s.pollers.AwaitReceipt, NewAPIKeys: s.cfg.Limits.NewAPIKeys, Traffic: s.Traffic,
		Counts: s.Counts, DeveloperWrites: s.cfg.Limits.DeveloperWrites,
	}
}

func (s *Services) scimDeps() scimapi.Deps {
	return scimapi.Deps{
		View: s.View, Shared: s.ClusterKeys, Issuer: s.SigningKeys.Issuer, Receipt: s.pollers.AwaitReceipt, Service: s.newSCIM(),
	}
}

func (s *Services) newSCIM() *scim.Service {
	return scim.New(scim.Config{View: s.View, Propose: s.Propose, Users: s.Users, Broker: s.broker})
}

func (s *Services) gatewayDeps() gatewayapi.Deps {
	return gatewayapi.Deps{
		View: s.View, Propose: s.Propose, Now: s.cfg.Now, Log: s.log, HeadMoved: s.node.HeadMoved, Pollers: s.pollers, Operators: s.cfg.Dev,
		Shared: s.ClusterKeys, Signing: s.SigningKeys, TokensEnd: s.Revoker.TokensEnd, ClientCAs: s.clientCAs.Get, Region: s.cfg.Region,
		Claims: s.managers.VendorReading, Introspect: s.managers.IntrospectForGateway, Refresh: s.managerKeys.RequestRefresh,
		KeyUsed: s.Traffic.NoteAPIKey, Refused: s.keepReportedRefusal, Counts: s.Counts, Introspector: s.Introspector,
	}
}

func (s *Services) newCallerFinder() access.Authenticator {
	return access.Authenticator{Shared: s.ClusterKeys, Introspector: s.Introspector, Proofs: s.DPoP, Now: s.cfg.Now}
}

// opsDeps returns the dependencies of the health and metrics endpoints.
func (s *Server) opsDeps() opsapi.Deps {
	return opsapi.Deps{
		Checks: []opsapi.Check{
			{Name: "state", Err: s.checkState, Needed: true},
			{Name: "signing_key", Err: s.checkSigningKey, Needed: true},
			{Name: "running", Err: s.checkRunning, Needed: true},
			{Name: "issuer", Err: s.checkIssuer},
			{Name: "settings", Err: s.settings.Err},
			{Name: "disk_space", Err: s.node.CheckSpace},
			{Name: "sealing_key_file", Err: s.checkSealFile},
		},
		Leader: func() error {
			if s.node.HasLeader() {
				return nil
			}
			return errors.New("no leader is reachable: writes would be refused")
		},
		Removed: cluster.ErrRemoved, Metrics: s.reg, IsClusterCA: s.node.MatchesCA, ClusterID: s.node.ClusterID(),
		ClusterAddr: s.node.ClusterAddr, ServesCutOff: func() bool { return !s.isStopping.Load() && s.servesCutOff() },
	}
}

// checkRunning returns an error once the node has been told to stop.
func (s *Server) checkRunning() error {
	if s.isStopping.Load() {
		return errors.New("this node is stopping")
	}
	return nil
}

// checkState returns an error unless this node may serve its data.
func (s *Server) checkState() error {
	if err := s.checkPeersAsked(); err != nil {
		return err
	}
	if s.cfg.Seed != nil && !s.isSeeded.Load() {
		return errors.New("this node is still applying its files")
	}
	return s.node.CheckReady()
}

// checkSigningKey returns an error if this node cannot sign tokens for the default tenant.
func (s *Server) checkSigningKey() error {
	return s.services.SigningKeys.CheckReady(s.node.LocalView(), tokens.DefaultTenant)
}

// clusterOperations returns the functions that the admin API calls to manage the cluster.
func (s *Server) clusterOperations() adminapi.Cluster {
	n := s.node
	return adminapi.Cluster{
		Status: s.statusWithBackup, Certificates: s.collectCertificates, LogLevels: s.collectLogLevels, SetLogLevel: s.setLogLevels,
		Warnings: s.listWarnings, Members: n.ListMembers, Remove: n.Remove, Promote: n.PromoteNode, Transfer: s.transferLeader,
		JoinToken: n.JoinToken, Checksum: n.FSM().Checksum, Restore: n.Restore, GatewayGossipKey: n.GatewayGossipKey,
		Backup: func(ctx context.Context, w io.Writer) error {
			_, err := n.Backup(ctx, w)
			return err
		},
		LastRestore: n.LastRestore,
		Quorum:      n.ReadQuorum,
		Setup:       s.describeSetup(),
		Metrics:     s.collectCounters,
		ResetClock:  s.resetClock,
		ParseIssuer: s.cfg.ParseIssuer,
		RotateCA:    n.RotateCA,
		Sealing:     n.ListSealing,
		RotateGossipKey: func(ctx context.Context, pool string) error {
			_, err := n.RotateGossipKey(ctx, pool)
			return err
		},
	}
}

// translateError converts cluster errors to OAuth errors for HTTP responses.
func translateError(err error) error {
	if errors.Is(err, cluster.ErrStale) || errors.Is(err, cluster.ErrBehind) {
		return oauth.TemporarilyUnavailable.Withf("%s; try again shortly, or ask another node", err).WithRetryAfter(1)
	}
	if errors.Is(err, space.ErrNoSpace) {
		return access.ResponseError(err)
	}
	if errors.Is(err, seal.ErrUnknownKey) { // /readyz names the key
		return oauth.TemporarilyUnavailable.With("this node lacks a sealing key; ask another node").WithRetryAfter(1)
	}
	return oauthapi.TranslateError(err)
}

// authenticateBearer identifies a caller by a gateway credential or an admin token.
func (s *Services) authenticateBearer(v *state.View, token string) (tokens.Caller, error) {
	var caller tokens.Caller
	found := false
	err := s.ClusterKeys.ForEachVersion(v, tokens.KeyHash, func(_ uint32, key *seal.Key) bool {
		hash := seal.Hash(key, []byte(token))
		if g := v.GatewayByCredential(hash); g != nil {
			caller.Tenants, found = g.GetTenants(), !g.GetRevocationsOnly()
		} else if a := v.AdminToken(hash); a != nil {
			caller.IsOperator = true
			found = a.GetExpiresAt() == 0 || a.GetExpiresAt() > max(v.Clock(), s.cfg.Now().UnixMilli())
			if a.GetTenant() != "" {
				caller.Tenants = []string{a.GetTenant()}
			}
		}
		return !found
	})
	if err != nil {
		return tokens.Caller{}, err
	}
	if !found {
		return tokens.Caller{}, oauth.InvalidToken.With("the bearer token is neither a gateway's credential nor an admin token of this cluster")
	}
	return caller, nil
}

// authenticateCertificate identifies a gateway by its certificate and intermediates, or returns false.
func (s *Services) authenticateCertificate(v *state.View, cert *x509.Certificate, intermediates []*x509.Certificate) (tokens.Caller, bool) {
	g := access.GatewayByCertificate(v, cert, intermediates, s.clientCAs.Get(), s.cfg.Now())
	return tokens.Caller{Tenants: g.GetTenants()}, g != nil && !g.GetRevocationsOnly()
}
