package server

import (
	"context"
	"crypto/x509"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/crypto/signers"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
	"github.com/keyraft/keyraft/tokens"
)

// Config configures New and Assemble. Only the node's settings (config.Config) are required.
type Config struct {
	config.Config // the settings of docs/reference/configuration.md
	process.Process
	// Origins tells which settings have their default values. If it is nil, a joining node changes no address.
	Origins config.Settings

	// Now is the clock of the node and its services. The default is time.Now.
	Now func() time.Time
	// Fetch, if set, replaces the download of key sets, SAML metadata and request objects.
	Fetch FetchFunc
	// OutboundCAs, if set, replaces the system's root certificates for calls to other servers.
	OutboundCAs *x509.CertPool
	// Vendors lists the types of external key managers. New defaults to all connectors and plug-ins.
	Vendors []keymanagers.Vendor
	// UserPolicy overrides the default password and lockout rules.
	UserPolicy identity.Policy
	// RSAKeys and PasswordCost let tests save the work of real keys and hashes. No setting reaches them, and
	// their zero values are the secure ones.
	RSAKeys      tokens.RSAKeySource
	PasswordCost seal.PasswordCost
	// RecheckPatience lets tests on a slow machine wait longer than a second for an identity provider. No setting reaches it.
	RecheckPatience time.Duration
	// ConfigureGrants, if set, can replace dependencies of the token endpoint. It is meant for tests.
	ConfigureGrants func(*grants.Config)
	// Hooks lets the simulation replace the network and the disk.
	Hooks Hooks

	// Seed, if set, fills a development node through its admin API before the node is ready. An error ends the node.
	Seed func(context.Context, DevAccess) error

	// LibraryMetrics, if set, is exported with the node's metrics. Raft and memberlist report to one sink for
	// the whole process, so only the program can collect their series.
	LibraryMetrics prometheus.Collector
	// OnFatal, if set, is called after an error that the node cannot survive. Run then returns that error, unless
	// it hangs too, for example on a dead disk. OnFatal must not block.
	OnFatal func()

	log      *slog.Logger
	logLevel *process.LogLevel
	heldLog  *heldLog    // nil unless the log waits for the welcome lines
	forkOf   *Services   // in a dry run, the real services
	signers  signers.Set // started by New, as is openssl
	openssl  *signers.Helper
	// admitPasswordCheck refuses logins while the disk is full. It is nil without a real node.
	admitPasswordCheck func() error
	peerTicket         string // see peerproof.Question.Ticket
}

// FetchFunc downloads a document of at most limit bytes.
type FetchFunc = func(ctx context.Context, url string, limit int64) ([]byte, error)

// LoadConfig returns a validated Config. The keys of flags are the flag names of
// "keyraft server", such as "data-dir". All other settings have their default values.
func LoadConfig(flags map[string]string) (Config, error) {
	settings, origins, err := config.Load(config.Sources{Flags: flags})
	return Config{Config: settings, Origins: origins}, err
}

func (c *Config) setDefaults() {
	c.Process.SetDefaults()
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.RSAKeys == nil {
		c.RSAKeys = tokens.GenerateRSAKey
	}
	if c.log == nil {
		c.logLevel = process.NewLogLevel(c.LogLevel)
		c.log = process.NewLogger(c.LogFormat, c.logLevel, c.Stderr)
	}
}
