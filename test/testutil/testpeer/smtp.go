package testpeer

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	_ "embed"
	"encoding/json"
	"encoding/pem"
	"io"
	"math/big"
	"mime"
	"mime/multipart"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

//go:embed smtp.py
var smtpScript string

// The account at the mail server.
const (
	SMTPUsername = "keyraft"
	SMTPPassword = "the password of the relay"
)

// MailServer is a running aiosmtpd. It refuses recipients that start with "unknown". It delays the first
// mail to each recipient that starts with "later". Use it from one goroutine at a time.
type MailServer struct {
	Plain    string // host:port without TLS and without authentication
	StartTLS string // host:port that requires STARTTLS and authentication
	TLS      string // host:port with implicit TLS, which offers only AUTH LOGIN

	CAFile       string `json:"-"`
	PasswordFile string `json:"-"`

	process *process
	taken   map[string]int // mails that Next has returned, by recipient
}

// Mail is a mail that the server has accepted.
type Mail struct {
	Hello         string   // the name in EHLO
	From          string   // of the envelope
	To            []string // of the envelope
	Raw           string
	Authenticated bool
	Encrypted     bool

	Header        mail.Header `json:"-"`
	Subject, Body string      `json:"-"` // decoded
	HTML          string      `json:"-"` // the alternative to Body, if there is one
}

// StartSMTP starts a mail server from Debian's package python3-aiosmtpd.
func StartSMTP(t testing.TB) *MailServer {
	t.Helper()
	testsuite.Program(t, "/usr/bin/aiosmtpd", "python3-aiosmtpd")
	dir := t.TempDir()
	s := &MailServer{CAFile: filepath.Join(dir, "cert.pem"), PasswordFile: filepath.Join(dir, "password"), taken: map[string]int{}}
	keyFile := filepath.Join(dir, "key.pem")
	writeLoopbackCertificate(t, s.CAFile, keyFile)
	write(t, s.PasswordFile, "%s\n", SMTPPassword)
	s.process = start(t, nil, "/usr/bin/python3", "-c", smtpScript, s.CAFile, keyFile, SMTPUsername, SMTPPassword)
	s.process.waitFor(t, "the mail server does not listen", func() bool { return len(s.readReports()) > 0 })
	require.NoError(t, json.Unmarshal([]byte(s.readReports()[0]), s))
	return s
}

// writeLoopbackCertificate writes a self-signed certificate for 127.0.0.1, and its key.
func writeLoopbackCertificate(t testing.TB, certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(1), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(time.Hour),
	}
	cert.Subject.CommonName = "test mail server"
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, &key.PublicKey, key)
	require.NoError(t, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	write(t, certFile, "%s", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	write(t, keyFile, "%s", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}))
}

// readReports returns the JSON texts that the server has printed completely.
func (s *MailServer) readReports() (reports []string) {
	for line := range strings.Lines(s.process.out.String()) {
		if report, ok := strings.CutPrefix(line, "report "); ok && strings.HasSuffix(report, "\n") {
			reports = append(reports, report)
		}
	}
	return reports
}

// Unread returns the mails to a recipient that have arrived, and that Next has not returned yet.
func (s *MailServer) Unread(t testing.TB, to string) (mails []Mail) {
	t.Helper()
	for _, report := range s.readReports()[1:] {
		var m Mail
		require.NoError(t, json.Unmarshal([]byte(report), &m))
		if !slices.Contains(m.To, to) {
			continue
		}
		parsed, err := mail.ReadMessage(strings.NewReader(m.Raw))
		require.NoError(t, err)
		m.Header = parsed.Header
		m.Subject, err = new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
		require.NoError(t, err)
		m.Body, m.HTML = readTexts(t, parsed)
		mails = append(mails, m)
	}
	return mails[s.taken[to]:]
}

// Next waits for the next mail to a recipient.
func (s *MailServer) Next(t testing.TB, to string) Mail {
	t.Helper()
	testwait.Until(t, "a mail to "+to, func() bool { return len(s.Unread(t, to)) > 0 })
	m := s.Unread(t, to)[0]
	s.taken[to]++
	return m
}

// readTexts decodes a mail's plain text, and its HTML if it has that too.
func readTexts(t testing.TB, m *mail.Message) (plain, html string) {
	t.Helper()
	read := func(r io.Reader) string {
		text, err := io.ReadAll(r)
		require.NoError(t, err)
		return string(text)
	}

	mediaType, params, err := mime.ParseMediaType(m.Header.Get("Content-Type"))
	require.NoError(t, err)
	if mediaType != "multipart/alternative" {
		return read(quotedprintable.NewReader(m.Body)), ""
	}

	parts := multipart.NewReader(m.Body, params["boundary"])
	var texts [2]string
	for i := range texts {
		part, err := parts.NextPart()
		require.NoError(t, err)
		texts[i] = read(part)
	}
	return texts[0], texts[1]
}
