package mailer

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func newTestMailer(t *testing.T, cfg Config) *Mailer {
	t.Helper()
	cfg.From = "Anmeldung für alle <login@example.com>"
	cfg.Timeout = time.Minute
	m, err := New(cfg)
	require.NoError(t, err)
	return m
}

// startQueue runs the queue of m. The result stops it and waits for its end.
func startQueue(t *testing.T, m *Mailer) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.Run(ctx)
	}()
	stop = func() {
		cancel()
		<-done
	}
	t.Cleanup(stop)
	return stop
}

func messageTo(to string) Message {
	return Message{Tenant: "acme", To: to, Subject: "Grüße", Body: "Öffnen Sie\n.\n" + strings.Repeat("a=b", 100) + "\n", Language: "de"}
}

// TestMailReachesRealSMTPServer sends mails to aiosmtpd.
func TestMailReachesRealSMTPServer(t *testing.T) {
	testsuite.Join(t, "mail")
	t.Parallel()
	server := testpeer.StartSMTP(t)
	secure := Config{
		Addr: server.StartTLS, Security: StartTLS, CAFile: server.CAFile, Username: testpeer.SMTPUsername, PasswordFile: server.PasswordFile,
	}
	changed := func(change func(*Config)) Config {
		cfg := secure
		change(&cfg)
		return cfg
	}

	t.Run("each kind of connection", func(t *testing.T) {
		for _, cfg := range []Config{
			secure, changed(func(c *Config) { c.Addr, c.Security = server.TLS, ImplicitTLS }), {Addr: server.Plain, Security: NoTLS},
		} {
			msg := messageTo(cfg.Security + "@example.com")
			require.NoError(t, newTestMailer(t, cfg).Send(t.Context(), msg))
			got := server.Next(t, msg.To)
			want := cfg.Security != NoTLS
			assert.Contains(t, got.Hello, ".", "the name in EHLO")
			assert.Equal(t, want, got.Encrypted, cfg.Security)
			assert.Equal(t, want, got.Authenticated, cfg.Security)
			assert.Equal(t, "login@example.com", got.From, "%s: %s", cfg.Security, got.Raw)
			assert.Equal(t, msg.Subject, got.Subject, cfg.Security)
			assert.Equal(t, msg.Body, strings.ReplaceAll(got.Body, "\r", ""), cfg.Security)
			assert.Equal(t, "auto-generated", got.Header.Get("Auto-Submitted"), cfg.Security)
			assert.True(t, strings.HasSuffix(got.Header.Get("Message-ID"), "@example.com>"), cfg.Security)
		}
	})

	t.Run("no mail without the demanded protection", func(t *testing.T) {
		for want, cfg := range map[string]Config{
			"does not support STARTTLS": {Addr: server.Plain, Security: StartTLS},
			"certificate":               changed(func(c *Config) { c.CAFile = "" }),
			"x509":                      changed(func(c *Config) { c.Addr, c.Security, c.CAFile = server.TLS, ImplicitTLS, "" }),
			"530":                       changed(func(c *Config) { c.Username = "" }),
		} {
			assert.ErrorContains(t, newTestMailer(t, cfg).Send(t.Context(), messageTo("a@example.com")), want)
		}
	})

	t.Run("a new password needs no restart", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "password")
		require.NoError(t, os.WriteFile(file, []byte("an old secret\n"), 0o600))
		m := newTestMailer(t, changed(func(c *Config) { c.PasswordFile = file }))
		err := m.Send(t.Context(), messageTo("b@example.com"))
		require.Error(t, err, "with a wrong password")
		assert.False(t, isPermanent(err), "with a wrong password: %v", err)
		assert.NotContains(t, err.Error(), "an old secret", "with a wrong password")
		require.NoError(t, os.WriteFile(file, []byte(testpeer.SMTPPassword), 0o600))
		require.NoError(t, m.Send(t.Context(), messageTo("b@example.com")))
	})

	t.Run("no header injection", func(t *testing.T) {
		m := newTestMailer(t, secure)
		for _, msg := range []Message{
			{To: "a@example.com\r\nBcc: b@example.com"}, {To: "a@example.com, b@example.com"}, {To: "A <a@example.com>"},
			{To: "a@example.com", Subject: "x\r\nBcc: b@example.com"},
		} {
			assert.Error(t, m.Send(t.Context(), msg), "%+v was sent", msg)
		}
	})

	t.Run("the queue repeats only temporary failures", func(t *testing.T) {
		m := newTestMailer(t, changed(func(c *Config) { c.Pauses = []time.Duration{0, 0} }))
		startQueue(t, m)
		m.Enqueue(messageTo("later@example.com"))
		m.Enqueue(messageTo("unknown@example.com"))
		testwait.Until(t, "an empty queue", func() bool { return m.Stats().Queued == 0 })
		server.Next(t, "later@example.com")
		assert.Equal(t, Stats{Sent: 1, Retried: 1, Failed: 1}, m.Stats())
	})

	t.Run("a stop does not wait for a pause", func(t *testing.T) {
		m := newTestMailer(t, changed(func(c *Config) { c.Pauses = []time.Duration{time.Hour} }))
		startQueue(t, m)
		m.Enqueue(messageTo("later2@example.com"))
		testwait.Until(t, "a failed attempt", func() bool { return m.Stats().Retried == 1 })
		left := m.Drain(t.Context())
		assert.Zero(t, left)
		assert.EqualValues(t, 1, m.Stats().Sent)
	})
}

func TestASilentServerDoesNotHoldUpAStop(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	m := newTestMailer(t, Config{Addr: silent.Addr().String(), Security: NoTLS})
	stop := startQueue(t, m)
	m.Enqueue(messageTo("alice@example.com"))
	conn, err := silent.Accept()
	require.NoError(t, err)
	defer conn.Close()
	limit, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	left := m.Drain(limit)
	stop()
	got := m.Stats()
	assert.Equal(t, 1, left)
	assert.Equal(t, Stats{Failed: 1}, got)
}

func TestTheQueueIsBoundedForEachTenant(t *testing.T) {
	t.Parallel()
	m := newTestMailer(t, Config{Addr: "127.0.0.1:1", Security: NoTLS})
	for tenant := range MaxQueued/MaxQueuedPerTenant + 1 {
		accepted := 0
		for range MaxQueuedPerTenant + 1 {
			if m.Enqueue(Message{Tenant: fmt.Sprint(tenant)}) {
				accepted++
			}
		}
		assert.Equal(t, min(MaxQueuedPerTenant, MaxQueued-tenant*MaxQueuedPerTenant), accepted, "%d", tenant)
	}
}

// TestSendGivesUpOnSilentServer checks that the end of the context closes the connection.
func TestSendGivesUpOnSilentServer(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	m := newTestMailer(t, Config{Addr: listener.Addr().String(), Security: StartTLS})
	m.cfg.Timeout = time.Hour
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- m.Send(ctx, messageTo("a@example.com")) }()
	conn, err := listener.Accept()
	require.NoError(t, err)
	defer conn.Close()
	cancel()
	assert.Error(t, <-result, "a mail counts as sent")
	io.Copy(io.Discard, conn) // ends when the client has closed the connection
}

func TestNewNamesTheWrongSetting(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]Config{
		"smtp.ca_file": {CAFile: os.DevNull}, "smtp.password_file": {Username: "u", PasswordFile: os.DevNull},
	} {
		cfg.Addr = "mail.example:587"
		cfg.From = "a@example.com"
		_, err := New(cfg)
		require.Error(t, err, want)
		assert.True(t, strings.HasPrefix(err.Error(), want), "error %v, want %s", err, want)
	}
}
