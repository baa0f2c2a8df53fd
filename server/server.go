// Package server runs a Keyraft node or the reference gateway.
//
// Assemble creates the services on top of a Node and starts nothing. New and Server.Run add
// the data folder, the Raft node, the HTTP listeners and the background jobs (ADR 44).
//
// A Server changes nothing that belongs to the whole process, so a test can run many of them.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/apis/accesschange"
	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/cluster/backup"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/adminapi"
	"github.com/keyraft/keyraft/httpapi/opsapi"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/internal/crypto/tickets"
	"github.com/keyraft/keyraft/internal/net/listen"
	"github.com/keyraft/keyraft/internal/tracing"
	"github.com/keyraft/keyraft/internal/tracing/export"
	"github.com/keyraft/keyraft/keymanagers/connectors"
	"github.com/keyraft/keyraft/keymanagers/connectors/plugin"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/storage"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// readyWithin is how long a node may take to become ready before its start counts as slow. The wait continues
// afterwards.
const readyWithin = 15 * time.Second

// removedGrace is how long a removed node keeps running, so that /readyz can report the removal.
const removedGrace = 3 * time.Second

// Server is a Keyraft node with its HTTP listeners and background jobs.
type Server struct {
	cfg     Config
	log     *slog.Logger
	reg     *prometheus.Registry
	addrs   *savedAddrs
	creds   credentials
	share   string // sealing keys to share with joining nodes
	keys    *seal.Keyring
	fatal   chan error
	removed chan struct{} // closed when the node was removed

	isStopping atomic.Bool // set when shutdown_delay begins
	isFounding atomic.Bool // set while a new cluster waits to be claimed
	isSeeded   atomic.Bool // set once Config.Seed has succeeded

	api               net.Listener
	ops               net.Listener // nil if disabled
	tls               *tls.Config
	url               string // advertised URL of the API
	node              *cluster.Node
	plugins           *plugin.Host // connector plug-ins
	helpers           []*signers.Helper
	adminTokenUnshown bool // creds.AdminToken was generated and saved, but not printed yet

	tickets   *tickets.Keyring   // nil without TLS
	certFiles *process.CertFiles // nil without certificate files

	tracer      *tracing.Tracer // nil while tracing is off
	stopTracing func()

	services  *Services
	assembled chan struct{} // closed when services is set
	routes    []httpapi.Route
	dryRuns   *adminapi.DryRuns
	http      *httpapi.Server
	rows      *tableRows
	backups   *backup.Schedule // nil without backup.to
	settings  *settingsCheck
	rivals    *rivals
}

// New opens the data folder and the ports, starts or joins the cluster node, and assembles
// the services. ctx applies only to these steps. The caller must then call Run, which
// releases all resources when it returns.
func New(ctx context.Context, cfg Config) (_ *Server, err error) {
	cfg.setDefaults()
	s := &Server{
		cfg: cfg, log: cfg.log, reg: prometheus.NewRegistry(), plugins: new(plugin.Host), stopTracing: func() {},
		fatal: make(chan error, 1), removed: make(chan struct{}), assembled: make(chan struct{}),
	}
	defer func() {
		if err != nil {
			s.releaseResources()
		}
	}()

	if cfg.LibraryMetrics != nil {
		s.reg.MustRegister(cfg.LibraryMetrics)
	}
	if err := s.openResources(ctx); err != nil {
		return nil, err
	}
	for _, w := range append(s.cfg.Warnings(), config.UnknownEnv(cfg.Environ)...) { // s.cfg has the addresses that a join has chosen
		s.log.Warn(w)
	}

	service := export.Service{Name: "keyraft", Version: cfg.Version, Instance: s.cfg.NodeID, Region: cfg.Region}
	s.tracer, s.stopTracing = export.Start(service, s.log)
	if err := s.startPlugins(ctx); err != nil {
		return nil, err
	}
	if err := s.startSigners(ctx); err != nil {
		return nil, err
	}

	if s.rivals, err = loadRivals(s.cfg.Data, s.log); err != nil {
		return nil, err
	}
	if err := s.startNode(ctx); err != nil {
		return nil, err
	}
	if err := s.buildServices(); err != nil {
		return nil, errors.Join(err, s.node.Close(ctx))
	}
	return s, nil
}

// URL returns the base URL at which clients reach the API.
func (s *Server) URL() string { return s.url }

// Routes returns the routing table of the API. The caller must not modify it.
func (s *Server) Routes() []httpapi.Route { return s.routes }

// Services returns the services behind the API.
func (s *Server) Services() *Services { return s.services }

// buildServices creates the services, the HTTP server and the metrics for the started node.
func (s *Server) buildServices() (err error) {
	if s.cfg.Vendors == nil {
		s.cfg.Vendors = connectors.List(s.plugins)
	}
	s.cfg.admitPasswordCheck = s.node.AdmitPasswordCheck
	if s.services, err = Assemble(s.node, s.cfg); err != nil {
		return err
	}
	s.buildBackups()
	close(s.assembled)
	s.settings = &settingsCheck{own: sharedSettings(&s.cfg.Config), nodes: s.node, log: s.log}
	s.reg.MustRegister(s.settings.newCollector(), s.newHistoryCollector(), s.newCopyCollector(), s.newClusterCollector())
	s.reg.MustRegister(s.newOutageCollectors()...)
	s.rows = newTableRows(s.node.LocalView)
	if err := s.buildHTTP(); err != nil {
		return err
	}
	s.registerMetrics()
	return nil
}

// openResources prepares the data folder, the sealing keys and the listeners before the node starts.
func (s *Server) openResources(ctx context.Context) error {
	if err := os.MkdirAll(s.cfg.Data, 0o700); err != nil {
		return config.NewError("data_dir", "can't be created: "+err.Error(), "name a folder that this user may write")
	}
	if err := checkDisk(s.cfg.Data, s.cfg.Storage.AllowNetworkFS); err != nil {
		return err
	}
	if err := cluster.CheckDataFolder(s.cfg.Data); err != nil {
		return err
	}

	var err error
	if s.addrs, err = loadSavedAddrs(&s.cfg.Config, s.log); err != nil {
		return err
	}

	fresh := !hasState(s.cfg.Data)
	if fresh && s.cfg.Dev && s.cfg.Join == "" {
		s.cfg.Bootstrap = true
	}
	if fresh && !s.cfg.Bootstrap && s.cfg.Join == "" {
		return config.NewError("bootstrap", "is off, and the data folder "+s.cfg.Data+" is empty", "create a cluster with --bootstrap, join one with --join ADDR --join-token TOKEN, or try Keyraft with --dev")
	}
	if fresh && s.cfg.Bootstrap {
		if err := s.cfg.CheckFounding(); err != nil {
			return err
		}
	}
	if err := s.chooseAddrs(ctx, fresh); err != nil {
		return err
	}

	if err := readJSON(filepath.Join(s.cfg.Data, devFile), &s.creds); err != nil {
		return fmt.Errorf("%w; it only holds the credentials that --dev prints, so you can delete it and start again", err)
	}
	if s.keys, s.share, err = sealingKeys(ctx, &s.cfg.Config, s.log); err != nil {
		return err
	}
	if s.keys != nil && s.creds.AdminToken == "" {
		if s.creds.AdminToken, err = loadAdminToken(s.cfg.Data, s.keys); err != nil {
			return err
		}
		s.adminTokenUnshown = s.creds.AdminToken != ""
	}

	if err := s.openTLS(); err != nil {
		return err
	}
	if s.api, err = s.cfg.listenAPI(); err != nil {
		return s.inUse(config.NewError("api_addr", err.Error(), "stop the process that uses the address, or choose another address (port 0 picks a free one)"))
	}
	scheme := "http://"
	if s.tls != nil {
		scheme = "https://"
	}
	s.url = scheme + advertisedAddr(s.cfg.APIAdvertise, s.api.Addr().String())

	if s.cfg.OpsAddr != "" {
		if s.ops, err = net.Listen("tcp", s.cfg.OpsAddr); err != nil {
			return s.inUse(config.NewError("ops_addr", err.Error(), "stop the process that uses the address, or choose another address (port 0 picks a free one)"))
		}
	}

	if err := errors.Join(
		checkPortFree("cluster_addr", s.cfg.ClusterAddr, false),
		checkPortFree("gossip_addr", s.cfg.GossipAddr, true),
		checkPortFree("gateway_gossip_addr", s.cfg.GatewayGossipAddr, true),
	); err != nil {
		return s.inUse(err)
	}
	return nil
}

// releaseResources stops the plug-ins and signers, closes the listeners, and exports the last spans.
func (s *Server) releaseResources() {
	defer s.stopTracing()
	s.plugins.Close()
	for _, h := range s.helpers {
		h.Close()
	}
	for _, l := range []net.Listener{s.api, s.ops} {
		if l != nil {
			_ = l.Close()
		}
	}
}

// advertisedAddr returns the address to announce to others: the configured address (`want`) with port 0
// replaced by the listener's port. If none is configured, it returns the listener's address (`bound`).
func advertisedAddr(want, bound string) string {
	_, port, _ := net.SplitHostPort(bound)
	if want == "" {
		return bound
	}
	if host, p, err := net.SplitHostPort(want); err == nil && p == "0" {
		return net.JoinHostPort(host, port)
	}
	return want
}

func (s *Server) apiAddr() string {
	_, addr, _ := strings.Cut(s.url, "://")
	return addr
}

// startNode starts the cluster node, bootstrapping or joining if the data folder is empty.
func (s *Server) startNode(ctx context.Context) error {
	c := cluster.Config{
		DataDir: s.cfg.Data, NodeID: s.cfg.NodeID, Region: s.cfg.Region,
		BindAddr: samePort(s.cfg.ClusterAddr, s.addrs.ClusterAddr), AdvertiseAddr: s.cfg.ClusterAdvertise, APIAddr: s.apiAddr(),
		GossipAddr:          samePort(s.cfg.GossipAddr, s.addrs.GossipAddr),
		GatewayGossipAddr:   samePort(s.cfg.GatewayGossipAddr, s.addrs.GatewayGossip),
		GossipAdvertiseAddr: s.cfg.GossipAdvertise, GatewayGossipAdvertiseAddr: s.cfg.GatewayGossipAdvertise,
		Keyring: s.keys, ShareSealKeys: s.share, NonVoter: s.cfg.NonVoter,
		HeartbeatTimeout: s.cfg.Raft.HeartbeatTimeout, ElectionTimeout: s.cfg.Raft.ElectionTimeout, WAN: s.cfg.IsWAN(),
		StalenessBound: s.cfg.StalenessBound, WriteTimeout: s.cfg.WriteTimeout,
		LeaderRegions: s.cfg.LeaderRegions, DeadVoterTimeout: s.cfg.Raft.DeadVoterTimeout, Fence: s.checkFence, Claimed: s.noteClaim,
		Storage:     storage.Options{CacheBytes: int64(s.cfg.Storage.Cache), Stall: s.cfg.Storage.StallLimit},
		SnapshotLog: int64(s.cfg.Raft.SnapshotLog), TrailingLogs: uint64(s.cfg.Raft.TrailingLogs),
		FreedRoutes: accesschange.ListFreed,
		Jobs:        s.leaderJobs(), Topics: s.topicHandlers(), ReportedHead: s.reportedHead, Version: s.cfg.Version,
		Logger: s.log, Registerer: s.reg, Tracer: s.tracer, Disk: diskSpace, AuditJoin: audit.WrapJoin,
		Now: s.cfg.Now, Reserve: reserveOf(s.cfg.Storage), ScrubEvery: s.cfg.Storage.ScrubInterval,
		Fatal: func(err error) {
			if s.requestRejoin(err) {
				return
			}
			select {
			case s.fatal <- err:
			default:
			}
			s.log.Error("this node must stop", "error", err)
			if s.cfg.OnFatal != nil {
				s.cfg.OnFatal()
			}
		},
		Removed: sync.OnceFunc(func() { close(s.removed) }),
	}
	if !s.cfg.Dev && !s.cfg.OpenFeatureLevel {
		c.Level = command.ClosedLevel
	}
	if s.cfg.Join != "" {
		c.FindMember = findMember(s.cfg.Join)
	}

	if err := s.planFirstStart(&c); err != nil {
		return err
	}

	node, err := cluster.Start(ctx, s.cfg.Hooks.changeNode(c))
	if err != nil {
		return s.inUse(err)
	}
	s.node = node
	s.keys = node.Keyring()
	s.waitToBeClaimed()
	s.reg.MustRegister(node.NewCollector())
	return nil
}

// inUse returns a configuration error if another process has locked the data folder. Otherwise it
// returns err.
func (s *Server) inUse(err error) error {
	pid := storage.LockHolder(filepath.Join(s.cfg.Data, "raft.db"))
	if pid == 0 || pid == os.Getpid() {
		return err
	}
	return config.NewError("data_dir", fmt.Sprintf("%s is in use by process %d", s.cfg.Data, pid), "stop that process, or name another folder")
}

// planFirstStart configures c to join or bootstrap a cluster if the data folder is empty.
func (s *Server) planFirstStart(c *cluster.Config) error {
	if hasState(s.cfg.Data) {
		return nil
	}
	if s.cfg.Join != "" {
		_, token, err := joinToken(&s.cfg.Config)
		if err != nil {
			return err
		}
		c.Join = &cluster.JoinPlan{Token: token, Find: findMember(s.cfg.Join), SaveSealKeys: func(text string) error {
			return storage.WriteFile(filepath.Join(s.cfg.Data, sealKeyFile), []byte(text))
		}}
		c.Join.CheckBothWays = s.cfg.Hooks.Listen == nil
		c.Join.MemberHost = joinHost(s.cfg.Join)
		return nil
	}

	var err error
	if s.creds.AdminToken, err = firstAdminToken(&s.cfg.Config, s.creds.AdminToken, s.log); err != nil {
		return err
	}
	switch { // save the token before the cluster uses it, or a crash would lose it
	case s.cfg.Dev:
		err = s.saveDev()
	case s.cfg.AdminTokenFile == "":
		s.adminTokenUnshown = true
		err = saveAdminToken(s.cfg.Data, s.keys, s.creds.AdminToken)
	case s.adminTokenUnshown: // left by a failed start; the operator's file takes precedence
		s.adminTokenUnshown = false
		err = os.Remove(filepath.Join(s.cfg.Data, adminFile))
	}
	if err != nil {
		return err
	}

	c.Bootstrap, err = s.buildBootstrap()
	return err
}

// buildBootstrap builds the first Raft command of a new cluster. Package cluster fills in the remaining fields.
func (s *Server) buildBootstrap() (*command.Bootstrap, error) {
	issuer := cmp.Or(s.cfg.Issuer, s.url)
	b := &command.Bootstrap{
		Cluster: &state.Cluster{Issuer: issuer, IssuerFixed: s.cfg.Issuer != ""},
		Tenant: &state.Tenant{
			Id: tokens.DefaultTenant, DisplayName: "Default", CreatedAt: time.Now().UnixMilli(),
			Settings: &state.TenantSettings{
				SigningAlg: s.cfg.Tokens.SigningAlg, AccessTokenLifetime: int64(s.cfg.Tokens.AccessTokenLifetime / time.Second),
				RefuseUnknownScopes: true, NarrowUserScopes: true,
			},
		},
	}

	for _, name := range tokens.SharedKeys() {
		k, err := tokens.NewClusterKey(s.keys, name, 1, time.Now())
		if err != nil {
			return nil, err
		}
		b.Keys = append(b.Keys, k)
		if name != tokens.KeyHash {
			continue
		}

		plain, err := s.keys.Open(tokens.SealLabel(name, 1), k.GetSealed())
		if err != nil {
			return nil, err
		}
		hashKey := seal.Key(plain)
		hash := seal.Hash(&hashKey, []byte(s.creds.AdminToken))
		b.AdminToken = hash[:]
	}
	return b, nil
}

// Run serves requests until ctx is canceled and shutdown_delay has passed, then shuts the node down gracefully.
// It prints a JSON line to announce when the node can issue tokens. It returns cluster.ErrRemoved if the node
// was removed from the cluster. Call it only once.
func (s *Server) Run(ctx context.Context) error {
	defer s.releaseResources()
	defer s.services.refusalLog.Flush()

	failed := make(chan error, 1)
	go func() { failed <- s.http.Serve(listen.Retrying(s.api, s.log)) }()

	opsCtx, stopOps := context.WithCancel(context.Background())
	var background sync.WaitGroup
	defer background.Wait()
	defer stopOps()
	background.Go(func() { s.services.pollers.Run(opsCtx) })
	background.Go(func() { s.services.logouts.Run(opsCtx) })
	background.Go(func() { s.services.runSignOuts(opsCtx) })
	background.Go(func() { s.services.Mail.Run(opsCtx) })
	background.Go(func() { s.services.apps.Run(opsCtx) })
	background.Go(func() { s.dryRuns.Run(opsCtx) })
	background.Go(func() { s.services.Traffic.Run(opsCtx) })
	background.Go(func() { s.services.Events.Run(opsCtx) })
	background.Go(func() { s.services.Pipeline.SendConfirmations(opsCtx) })
	background.Go(func() { s.rows.Run(opsCtx) })
	background.Go(func() { s.settings.Run(opsCtx) })
	background.Go(func() { s.watchPeers(opsCtx) })
	background.Go(func() { s.logOutages(opsCtx) })
	if s.cfg.OnStart != nil {
		background.Go(func() { s.cfg.OnStart(opsCtx) })
	}
	if s.tickets != nil {
		background.Go(func() { s.tickets.Run(opsCtx, s.node) })
	}
	if s.ops != nil {
		background.Go(func() { serveOps(opsCtx, s.ops, opsapi.Handler(s.opsDeps()), s.log) })
	}

	ready := make(chan error, 1)
	starting, giveUp := context.WithCancel(ctx)
	defer giveUp()
	background.Go(func() { s.explainWait(starting) })
	background.Go(func() { ready <- s.becomeReady(starting) })

	// The delay runs beside the loop, so that a fatal error need not wait for it.
	delayed := make(chan struct{})
	background.Go(func() {
		select {
		case <-ctx.Done():
			s.delayShutdown(opsCtx)
			close(delayed)
		case <-opsCtx.Done():
		}
	})

	for {
		select {
		case err := <-ready:
			if err != nil && ctx.Err() == nil {
				return errors.Join(err, s.drainAndClose())
			}
			ready = nil
		case err := <-failed:
			return errors.Join(err, s.drainAndClose())
		case err := <-s.fatal:
			if errors.Is(err, cluster.ErrRejoin) {
				return s.closeForRejoin(err)
			}
			return err // stop immediately, without draining
		case <-s.removed:
			s.log.Warn("this node was removed from the cluster and stops")
			time.Sleep(removedGrace)
			return errors.Join(cluster.ErrRemoved, s.drainAndClose())
		case <-delayed:
			return s.drainAndClose()
		}
	}
}

// delayShutdown lets load balancers move their requests elsewhere, and returns after shutdown_delay or when ctx ends. Meanwhile
// /readyz answers 503, but the node serves every request, and a leader still leads.
func (s *Server) delayShutdown(ctx context.Context) {
	s.http.DisableKeepAlives()
	s.isStopping.Store(true)

	delay, cancel := process.StartShutdownDelay(s.cfg.ShutdownDelay, s.cfg.Hurry, s.log)
	defer cancel()
	select {
	case <-delay.Done():
	case <-ctx.Done():
	}
}

func serveOps(ctx context.Context, l net.Listener, h http.Handler, log *slog.Logger) {
	srv := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second, MaxHeaderBytes: 16 << 10}
	stop := context.AfterFunc(ctx, func() { _ = srv.Close() })
	defer stop()
	if err := srv.Serve(listen.Retrying(l, log)); err != nil && !errors.Is(err, http.ErrServerClosed) {
		log.Error("the operations listener stopped", "error", err)
	}
}

// drainAndClose waits for running requests, transfers leadership and closes the stores.
func (s *Server) drainAndClose() error {
	start := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), s.cfg.ShutdownTimeout)
	defer cancel()
	half, cancelHalf := context.WithTimeout(ctx, s.cfg.ShutdownTimeout/2)
	defer cancelHalf()
	if err := s.http.Shutdown(half); err != nil {
		s.log.Warn("requests were aborted during shutdown", "error", err)
	}
	s.finishRefreshes(ctx)
	s.finishResets(ctx)
	wait := s.finishAudit(ctx)
	err := s.closeNodeAndMail(ctx)
	wait()
	s.log.Info("stopped", "after", time.Since(start).Round(time.Millisecond).String())
	return err
}

// becomeReady waits until the node can serve requests, then prints a JSON line that announces this.
func (s *Server) becomeReady(ctx context.Context) error {
	for waited := false; ; waited = true {
		wait, cancel := context.WithTimeout(ctx, readyWithin)
		err := s.awaitReady(wait)
		if err == nil {
			cancel()
			break
		}

		<-wait.Done() // a stopping node fails at once, and the loop must not spin
		cancel()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if waited {
			s.log.Warn("still not ready", "reason", err)
		}
	}

	s.awaitMembership(ctx)
	s.addrs.ClusterAddr = s.node.ClusterAddr()
	s.addrs.GossipAddr, s.addrs.GatewayGossip = s.node.GossipAddrs()
	if err := s.saveAddrs(); err != nil {
		return err
	}

	if err := s.updateIssuer(ctx); err != nil {
		return err
	}
	if err := s.prepareDev(ctx); err != nil {
		return err
	}
	return s.printReady()
}

// membershipTimeout limits the wait for promotion to voter and for the gossip ports before the node reports
// ready.
const membershipTimeout = 10 * time.Second

// awaitMembership waits until the node has its Raft vote, if it should vote, and knows its gossip ports.
// Without this wait, three nodes could report ready before the cluster can survive the loss of one.
func (s *Server) awaitMembership(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	for {
		isVoter, shouldVote := s.node.VoterStatus()
		nodes, gateways := s.node.GossipAddrs()
		nodePoolReady := s.cfg.GossipAddr == "" || nodes != ""
		gatewayPoolReady := s.cfg.GatewayGossipAddr == "" || gateways != ""
		placed := isVoter == shouldVote && s.node.HasPublishedRegion()
		if placed && nodePoolReady && gatewayPoolReady || s.node.IsStranded() {
			return
		}

		select {
		case <-ctx.Done():
			s.log.Warn("this node serves, but does not vote yet; it will once it has caught up", "votes", isVoter, "should", shouldVote)
			return
		case <-time.After(5 * time.Millisecond):
		}
	}
}

func (s *Server) awaitReady(ctx context.Context) error {
	for {
		err := s.checkStarted()
		if err == nil || s.issuesCutOff() {
			return nil
		}

		select {
		case <-ctx.Done():
			return err
		case <-time.After(2 * time.Millisecond):
		}
	}
}

// checkStarted returns why this node cannot serve yet after its start, or nil if it can.
func (s *Server) checkStarted() error {
	if err := s.node.CheckReady(); err != nil {
		return err
	}
	if err := s.checkPeersAsked(); err != nil {
		return err
	}
	return s.checkSigningKey()
}
