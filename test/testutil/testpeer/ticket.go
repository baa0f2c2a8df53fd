package testpeer

import (
	"encoding/asn1"
	"encoding/base64"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/cryptobyte"
	casn1 "golang.org/x/crypto/cryptobyte/asn1"
)

// Service creates Kerberos service tickets without a KDC, for tests that use a fake clock.
type Service struct {
	Realm, Name string
	Keytab      []byte
	keys        *keytab.Keytab
}

const aes256 = 18

// NewService creates a Kerberos service with its own key in Realm.
func NewService(t testing.TB, name string) *Service {
	t.Helper()
	s := &Service{Realm: Realm, Name: name, keys: keytab.New()}
	err := s.keys.AddEntry(name, Realm, "the service's password", time.Unix(1, 0), 1, aes256)
	require.NoError(t, err)
	s.Keytab, err = s.keys.Marshal()
	require.NoError(t, err)
	return s
}

// Token returns a base64 Kerberos token that authenticates the named client principal at the given time.
func (s *Service) Token(t testing.TB, client string, at time.Time) string {
	t.Helper()
	return s.token(t, Realm, client, at, at, at)
}

// TokenOf returns a base64 Kerberos token that authenticates client@realm at the given time.
func (s *Service) TokenOf(t testing.TB, realm, client string, at time.Time) string {
	t.Helper()
	return s.token(t, realm, client, at, at, at)
}

// TokenWithAuthTime returns a base64 Kerberos token that the client creates at time `at`. The ticket in it
// says that the client logged in to the KDC at authTime.
func (s *Service) TokenWithAuthTime(t testing.TB, client string, at, authTime time.Time) string {
	t.Helper()
	return s.token(t, Realm, client, at, authTime, at)
}

// PostdatedToken returns a base64 Kerberos token that becomes valid one hour after the given time.
func (s *Service) PostdatedToken(t testing.TB, client string, at time.Time) string {
	t.Helper()
	return s.token(t, Realm, client, at, at, at.Add(time.Hour))
}

func (s *Service) token(t testing.TB, realm, client string, at, authTime, begins time.Time) string {
	t.Helper()
	at = at.UTC().Truncate(time.Second)
	who, to := types.NewPrincipalName(1, client), types.NewPrincipalName(2, s.Name)
	ticket, key, err := messages.NewTicket(who, realm, to, Realm, types.NewKrbFlags(), s.keys, aes256, 1,
		authTime.UTC().Truncate(time.Second), begins.UTC().Truncate(time.Second), begins.Add(10*time.Minute), begins.Add(10*time.Minute))
	require.NoError(t, err)
	auth, err := types.NewAuthenticator(realm, who)
	require.NoError(t, err)
	auth.CTime = at
	auth.Cusec = 0
	req, err := messages.NewAPReq(ticket, key, auth)
	require.NoError(t, err)
	raw, err := req.Marshal()
	require.NoError(t, err)
	var b cryptobyte.Builder
	b.AddASN1(casn1.Tag(0x60), func(b *cryptobyte.Builder) {
		b.AddASN1ObjectIdentifier(asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2})
		b.AddBytes([]byte{1, 0})
		b.AddBytes(raw)
	})
	return base64.StdEncoding.EncodeToString(b.BytesOrPanic())
}
