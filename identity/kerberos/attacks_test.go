package kerberos_test

import (
	"encoding/asn1"
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/cryptobyte"
	casn1 "golang.org/x/crypto/cryptobyte/asn1"

	"github.com/keyraft/keyraft/identity/kerberos"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// newTestService returns a service, a ticket issuer that needs no KDC, and the test's time.
func newTestService(t *testing.T) (s *kerberos.Service, svc *testpeer.Service, now time.Time) {
	t.Helper()
	svc, now = testpeer.NewService(t, "HTTP/localhost"), time.Unix(1_800_000_000, 0)
	return &kerberos.Service{Realm: svc.Realm, Names: []string{svc.Name}, Keys: mustReadKeytab(t, svc.Keytab)}, svc, now
}

func assertErrorContains(t *testing.T, name, want string, err error) {
	t.Helper()
	assert.ErrorContains(t, err, want, name)
}

// TestNonUserPrincipalsAreRefused checks that principal names with an embedded realm or several components are
// rejected.
func TestNonUserPrincipalsAreRefused(t *testing.T) {
	t.Parallel()
	s, svc, now := newTestService(t)
	for _, name := range []string{"bob/admin", "bob@EVIL.COM", "DESK17$", "bob\x00", `CORP\bob`, "", strings.Repeat("b", 300)} {
		_, err := s.Accept(mustDecodeToken(t, svc.Token(t, name, now)), now)
		assertErrorContains(t, name, "not a user", err)
	}
}

// TestForeignUserNeedsEveryRealmTrusted checks that users of another realm are accepted, under their full name, only if it and all
// transited realms are trusted.
func TestForeignUserNeedsEveryRealmTrusted(t *testing.T) {
	t.Parallel()
	s, svc, now := newTestService(t)
	guest := mustDecodeToken(t, svc.TokenOf(t, "SALES.COM", "bob", now))
	_, err := s.Accept(guest, now)
	assertErrorContains(t, "a realm that is not named", "from another realm", err)

	s.Trusted = map[string]string{"SALES.COM": "", "MID.COM": ""}
	got, err := s.Accept(guest, now)
	require.NoError(t, err, "a realm that is named")
	assert.Equal(t, "bob", got.Name, "a realm that is named")
	assert.Equal(t, "SALES.COM", got.Realm, "a realm that is named")

	got, err = s.Accept(mustDecodeToken(t, svc.Token(t, "bob", now)), now)
	require.NoError(t, err, "one of our own")
	assert.Equal(t, svc.Realm, got.Realm, "one of our own")

	for _, realm := range []string{"sales.com", "SALES.COM.", "A.SALES.COM", ""} {
		_, err := s.Accept(mustDecodeToken(t, svc.TokenOf(t, realm, "bob", now)), now)
		assertErrorContains(t, realm, "from another realm", err)
	}

	for _, c := range []struct{ client, transited, want string }{
		{"SALES.COM", "", ""},
		{"SALES.COM", "MID.COM", ""},
		{"SALES.COM", "EVIL.COM", "depends on \"EVIL.COM\""},
		{"SALES.COM", "MID.COM,EVIL.COM", "depends on \"EVIL.COM\""},
		{"SALES.COM", ",", "does not say"},
		{svc.Realm, "", ""},
		{svc.Realm, "MID.COM", "of a client of this realm"}, // another realm asserts a local user
	} {
		switch err := s.CheckTrust(c.client, c.transited); {
		case c.want != "":
			assertErrorContains(t, c.client+" through "+c.transited, c.want, err)
		case err != nil:
			t.Errorf("%s through %q: %v", c.client, c.transited, err)
		}
	}

	s.Trusted["SALES.COM"] = "S-1-5-21-1-2-3"
	_, err = s.Accept(guest, now)
	assertErrorContains(t, "a domain whose ticket has no PAC", "compare them", err)
}

// TestTransitPathsAreDecoded tests the examples of RFC 4120 §3.3.3.2 and invalid transit paths.
func TestTransitPathsAreDecoded(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ transited, client, want string }{
		{"", "A.COM", ""},
		{"EDU,MIT.,ATHENA.,WASHINGTON.EDU,CS.", "A.COM", "EDU MIT.EDU ATHENA.MIT.EDU WASHINGTON.EDU CS.WASHINGTON.EDU"},
		{",EDU", "ATHENA.MIT.EDU", "MIT.EDU EDU"},
		{"COM,", "A.ORG", "COM EXAMPLE.COM"},
		{",", "A.B.LOGIN.EXAMPLE.COM", "B.LOGIN.EXAMPLE.COM"},
		{`A\,B,C`, "A.ORG", "A,B C"},
		{"A.ORG,LOGIN.EXAMPLE.COM", "A.ORG", ""},
		{",", "A.ORG", "refused"},
		{strings.Repeat("A,", 40), "A.ORG", "refused"},
	} {
		got, err := kerberos.TransitedRealms(c.transited, c.client, "LOGIN.EXAMPLE.COM")
		path := strings.Join(got, " ")
		if err != nil {
			path = "refused"
		}
		assert.Equal(t, c.want, path, "%q from %s: %v", c.transited, c.client, err)
	}
}

// TestRC4AndNotYetValidTicketsAreRefused checks that RC4 is rejected with a specific error even if a key exists, as is a ticket
// that is not yet valid.
func TestRC4AndNotYetValidTicketsAreRefused(t *testing.T) {
	t.Parallel()
	s, svc, now := newTestService(t)
	message, err := kerberos.Unwrap(mustDecodeToken(t, svc.Token(t, "alice", now)))
	require.NoError(t, err)
	var req messages.APReq
	require.NoError(t, req.Unmarshal(message))
	_, err = s.Accept(mustDecodeToken(t, svc.PostdatedToken(t, "alice", now)), now)
	assertErrorContains(t, "a postdated ticket", "not valid yet", err)
	s.Keys = append(s.Keys, kerberos.Key{Principal: svc.Name, Realm: svc.Realm, Version: 1, Type: 23, Value: make([]byte, 16)})
	for kind, name := range map[int32]string{23: "rc4-hmac", 3: "encryption type 3", 16: "encryption type 16"} {
		req.Ticket.EncPart.EType = kind
		old, err := req.Marshal()
		require.NoError(t, err)
		_, err = s.Open(old, now)
		assertErrorContains(t, name, name+", which is not accepted", err)
	}
}

// Apache Kerby's ApRequest sets this option on ordinary tickets. A ticket from user to user would not open with the keytab.
func TestTheOptionUseSessionKeyIsIgnored(t *testing.T) {
	t.Parallel()
	s, svc, now := newTestService(t)
	message, err := kerberos.Unwrap(mustDecodeToken(t, svc.Token(t, "alice", now)))
	require.NoError(t, err)
	var req messages.APReq
	require.NoError(t, req.Unmarshal(message))
	req.APOptions.Bytes[0] |= 0x40
	message, err = req.Marshal()
	require.NoError(t, err)
	_, err = s.Open(message, now)
	assert.NoError(t, err)
}

// TestSPNEGOMustListKerberosFirst checks that only an initial SPNEGO message that lists Kerberos first is accepted.
func TestSPNEGOMustListKerberosFirst(t *testing.T) {
	t.Parallel()
	s, svc, now := newTestService(t)
	good := mustDecodeToken(t, svc.Token(t, "alice", now)) // Kerberos alone

	krb, old, ntlm := asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}, asn1.ObjectIdentifier{1, 2, 840,
		48018, 1, 2, 2}, asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 311, 2, 2, 10}
	tag := func(n uint8) casn1.Tag { return casn1.Tag(n).ContextSpecific().Constructed() }
	negotiate := func(token, mic []byte, mechanisms ...asn1.ObjectIdentifier) []byte {
		var b cryptobyte.Builder
		b.AddASN1(casn1.Tag(0x60), func(b *cryptobyte.Builder) {
			b.AddASN1ObjectIdentifier(asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 2})
			b.AddASN1(tag(0), func(b *cryptobyte.Builder) {
				b.AddASN1(casn1.SEQUENCE, func(b *cryptobyte.Builder) {
					b.AddASN1(tag(0), func(b *cryptobyte.Builder) {
						b.AddASN1(casn1.SEQUENCE, func(b *cryptobyte.Builder) {
							for _, m := range mechanisms {
								b.AddASN1ObjectIdentifier(m)
							}
						})
					})
					b.AddASN1(tag(2), func(b *cryptobyte.Builder) { b.AddASN1OctetString(token) })
					if mic != nil {
						b.AddASN1(tag(3), func(b *cryptobyte.Builder) { b.AddASN1OctetString(mic) })
					}
				})
			})
		})
		return b.BytesOrPanic()
	}

	for name, token := range map[string][]byte{
		"Kerberos": negotiate(good, nil, krb, ntlm), "as Windows writes it": negotiate(good, nil, old, krb, ntlm), "no SPNEGO": good,
	} {
		got, err := s.Accept(token, now)
		require.NoError(t, err, name)
		assert.Equal(t, "alice", got.Name, name)
	}

	for name, c := range map[string]struct {
		token []byte
		want  string
	}{
		"NTLM in front":             {negotiate(good, nil, ntlm, krb), "NTLM"},
		"NTLM under Kerberos' name": {negotiate([]byte("NTLMSSP\x00\x01\x00\x00\x00"), nil, krb), "no Kerberos token"},
		"NTLM alone":                {[]byte("NTLMSSP\x00\x01\x00\x00\x00"), "NTLM"},
		"a list of none":            {negotiate(good, nil), "malformed"},
		"a MIC that is wrong":       {negotiate(good, []byte("a MIC"), krb), "malformed"},
		"a token in a token":        {negotiate(negotiate(good, nil, krb), nil, krb), "no Kerberos token"},
		"two tokens":                {slices.Concat(good, good), "neither"},
		"a length without end":      {slices.Concat([]byte{0x60, 0x80}, good[2:], []byte{0, 0}), "neither"},
		"an AP-REQ without a frame": {good[17:], "neither"},
		"64 KiB and more":           {make([]byte, 1<<16+1), "longer"},
	} {
		_, err := s.Accept(c.token, now)
		assertErrorContains(t, name, c.want, err)
	}
}

func BenchmarkAccept(b *testing.B) {
	svc, now := testpeer.NewService(b, "HTTP/localhost"), time.Unix(1_800_000_000, 0)
	keys, err := kerberos.ReadKeytab(svc.Keytab)
	if err != nil {
		b.Fatal(err)
	}
	s := &kerberos.Service{Realm: svc.Realm, Names: []string{svc.Name}, Keys: keys}
	token, err := base64.StdEncoding.DecodeString(svc.Token(b, "alice", now))
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := s.Accept(token, now); err != nil {
			b.Fatal(err)
		}
	}
}
