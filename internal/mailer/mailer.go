// Package mailer sends mails through one SMTP server.
//
// Send makes one attempt and reports the result. Enqueue returns at once, and Run then sends the mail and
// repeats failed attempts. The queue is in memory and has a fixed size. A mail contains secret links, so it is
// never stored or logged. Everything is safe for concurrent use.
//
// Sources: RFC 5321 (SMTP), 3207 (STARTTLS), 8314 (implicit TLS), 4954 (authentication), 3834 (Auto-Submitted).
package mailer

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	netmail "net/mail"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wneessen/go-mail"

	"github.com/keyraft/keyraft/internal/textfile"
)

// The values of Config.Security.
const (
	StartTLS    = "starttls" // the server must offer STARTTLS; there is no fallback to clear text
	ImplicitTLS = "tls"
	NoTLS       = "none"
)

// Config describes the mail server. Addr, From, Security and Timeout are required.
type Config struct {
	Addr         string // host:port
	From         string // an address, with or without a display name
	Security     string
	Username     string
	PasswordFile string
	CAFile       string        // "": the system's CAs
	Timeout      time.Duration // for one attempt
	Log          *slog.Logger
	// Pauses lists the waits before each further attempt. Nil selects five retries within about 20 minutes.
	Pauses []time.Duration
}

// Message is one mail to one recipient.
type Message struct {
	Tenant   string // whose share of the queue the mail uses
	Sender   string // replaces the display name of Config.From, unless it is ""
	To       string
	Subject  string
	Body     string
	HTML     string // an alternative to Body, or ""
	Language string // for Content-Language
}

// maxConnections limits the connections for queued mails. Send has the same number of its own, so that a
// long queue does not delay a caller who waits.
const maxConnections = 4

// Mailer sends mails. Create it with New.
type Mailer struct {
	cfg  Config
	host string
	from *netmail.Address
	name string // of this side, for EHLO
	tls  *tls.Config

	direct, background chan struct{} // one element for each open connection
	queue              chan Message
	draining           chan struct{} // closed by Drain
	emptied            chan struct{} // gets an element when the last queued mail has ended

	mu       sync.Mutex
	queued   int            // mails that wait, are being sent, or wait for a retry
	byTenant map[string]int // the same for each tenant

	sent, retried, failed, dropped atomic.Uint64
}

// New returns a Mailer. It returns an error if a setting is malformed or a file cannot be read. It opens no
// connection, so a node starts even if the mail server is down.
func New(cfg Config) (*Mailer, error) {
	host, _, err := net.SplitHostPort(cfg.Addr)
	if err != nil {
		return nil, fmt.Errorf("smtp.addr: %w", err)
	}
	from, err := netmail.ParseAddress(cfg.From)
	if err != nil {
		return nil, fmt.Errorf("smtp.from: %w", err)
	}

	if cfg.Pauses == nil {
		cfg.Pauses = []time.Duration{5 * time.Second, 30 * time.Second, 2 * time.Minute, 5 * time.Minute, 15 * time.Minute}
	}
	cfg.Log = cmp.Or(cfg.Log, slog.New(slog.DiscardHandler))
	m := &Mailer{
		cfg: cfg, host: host, from: from, name: findFullName(from), tls: &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12},
		direct: make(chan struct{}, maxConnections), background: make(chan struct{}, maxConnections),
		queue: make(chan Message, MaxQueued), byTenant: map[string]int{},
		draining: make(chan struct{}), emptied: make(chan struct{}, 1),
	}

	if cfg.CAFile != "" {
		pem, err := textfile.ReadFile(cfg.CAFile)
		if err != nil {
			return nil, fmt.Errorf("smtp.ca_file: %w", err)
		}
		m.tls.RootCAs = x509.NewCertPool()
		if !m.tls.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("smtp.ca_file: %s holds no PEM certificate", cfg.CAFile)
		}
	}

	if cfg.Username != "" {
		if _, err := m.readPassword(); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// findFullName returns the fully qualified name that EHLO needs (RFC 5321 §4.1.4). Most machines and all pods know only a short
// one, which strict servers refuse, so the sender's domain stands in.
func findFullName(from *netmail.Address) string {
	if name, err := os.Hostname(); err == nil && strings.Contains(name, ".") {
		return name
	}
	return from.Address[strings.LastIndexByte(from.Address, '@')+1:]
}

func (m *Mailer) readPassword() (string, error) {
	text, err := textfile.ReadFile(m.cfg.PasswordFile)
	if err != nil {
		return "", fmt.Errorf("smtp.password_file: %w", err)
	}
	password := strings.TrimRight(string(text), "\r\n")
	if password == "" {
		return "", fmt.Errorf("smtp.password_file: %s is empty", m.cfg.PasswordFile)
	}
	return password, nil
}

// Send makes one attempt to send msg. A nil error means that the mail server has accepted the mail. An error
// may quote the server, so show it only to operators.
func (m *Mailer) Send(ctx context.Context, msg Message) error {
	built, err := m.build(msg)
	if err != nil {
		m.recordResult(msg, err)
		return err
	}
	err = m.attempt(ctx, m.direct, built)
	m.recordResult(msg, err)
	return err
}

func (m *Mailer) recordResult(msg Message, err error) {
	if err == nil {
		m.sent.Add(1)
		return
	}
	m.failed.Add(1)
	m.cfg.Log.Warn("a mail was not sent; check the smtp settings with keyraft operator test-mail", "tenant", msg.Tenant, "subject", msg.Subject, "err", err)
}

// build encodes msg. The Message-ID is fixed here, so that a recipient can recognize a repeated mail.
func (m *Mailer) build(msg Message) (*mail.Msg, error) {
	to, err := netmail.ParseAddress(msg.To)
	if err != nil || to.Address != msg.To || strings.ContainsAny(msg.Sender+msg.Subject+msg.Language, "\r\n") {
		return nil, errors.New("the recipient is not one plain address, or a header has a line break")
	}
	built := mail.NewMsg(mail.WithNoDefaultUserAgent())
	built.FromMailAddress(&netmail.Address{Name: cmp.Or(msg.Sender, m.from.Name), Address: m.from.Address})
	built.ToMailAddress(to)
	built.Subject(msg.Subject)
	built.SetDate()
	built.SetMessageIDWithValue(rand.Text() + m.from.Address[strings.LastIndexByte(m.from.Address, '@'):])
	built.SetGenHeader("Auto-Submitted", "auto-generated")
	if msg.Language != "" {
		built.SetGenHeader(mail.HeaderContentLang, msg.Language)
	}
	built.SetBodyString(mail.TypeTextPlain, msg.Body)
	if msg.HTML != "" {
		built.AddAlternativeString(mail.TypeTextHTML, msg.HTML)
	}
	return built, nil
}

// attempt waits for a free element of slots, and then sends a mail over a new connection.
func (m *Mailer) attempt(ctx context.Context, slots chan struct{}, built *mail.Msg) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return fmt.Errorf("wait for a connection to the mail server: %w", ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timeout)
	defer cancel()
	client, err := m.newClient(ctx)
	if err != nil {
		return err
	}
	err = client.DialAndSendWithContext(ctx, built)
	switch {
	case err == nil, built.IsDelivered(): // an error in RSET or QUIT must not cause a second mail
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("the mail server did not answer in time; check smtp.addr and smtp.security: %w", err)
	}
	return err
}

// newClient returns an SMTP client whose connection is closed when ctx is done.
func (m *Mailer) newClient(ctx context.Context) (*mail.Client, error) {
	policy := mail.TLSMandatory
	if m.cfg.Security == ImplicitTLS || m.cfg.Security == NoTLS {
		policy = mail.NoTLS // this policy is only about STARTTLS
	}
	options := []mail.Option{
		mail.WithTLSPolicy(policy), mail.WithTLSConfig(m.tls), mail.WithTimeout(m.cfg.Timeout), mail.WithoutNoop(), mail.WithHELO(m.name),
		mail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return m.dial(ctx) }),
	}
	if m.cfg.Username != "" {
		password, err := m.readPassword()
		if err != nil {
			return nil, err
		}
		options = append(options, mail.WithUsername(m.cfg.Username), mail.WithPassword(password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin, mail.SMTPAuthSCRAMSHA256, mail.SMTPAuthCramMD5))
	}
	return mail.NewClient(m.host, options...)
}

// dial connects to the mail server. go-mail 0.8.1 ignores the context after the dial, and leaves the
// connection open if the handshake fails. So the end of ctx closes the connection.
func (m *Mailer) dial(ctx context.Context) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", m.cfg.Addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	if m.cfg.Security != ImplicitTLS {
		return conn, nil
	}
	secure := tls.Client(conn, m.tls)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	return secure, nil
}

// isPermanent reports whether the server refused this mail for good (RFC 5321 §4.2.1). A failed login is not
// permanent, because the operator can correct the password file.
func isPermanent(err error) bool {
	sendErr, ok := errors.AsType[*mail.SendError](err)
	return ok && sendErr.ErrorCode() >= 500
}
