package kerberos_test

import (
	"encoding/base64"
	"errors"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/kerberos"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// FuzzTokens checks that any token is rejected or authenticates the user of the seed ticket.
func FuzzTokens(f *testing.F) {
	svc, now := testpeer.NewService(f, "HTTP/localhost"), time.Unix(1_800_000_000, 0)
	keys, err := kerberos.ReadKeytab(svc.Keytab)
	require.NoError(f, err)
	s := &kerberos.Service{Realm: svc.Realm, Names: []string{svc.Name}, Keys: keys}

	good, err := base64.StdEncoding.DecodeString(svc.Token(f, "alice", now))
	require.NoError(f, err)
	got, err := s.Accept(good, now)
	require.NoError(f, err)
	require.Equal(f, "alice", got.Name)

	inner, err := kerberos.Unwrap(good)
	require.NoError(f, err)
	f.Add(good, inner)
	f.Add([]byte("NTLMSSP\x00\x01\x00\x00\x00"), []byte{0x6e, 0x80})
	f.Add([]byte{0x60, 0x84, 0xff, 0xff, 0xff, 0xff, 6, 6, 0x2b, 6, 1, 5, 5, 2}, []byte{0x6e, 0x03, 0x30, 0x01, 0x00})

	f.Fuzz(func(t *testing.T, token, message []byte) {
		one, err1 := s.Accept(token, now)
		two, err2 := s.Open(message, now)

		var refusal *kerberos.Refusal
		for _, err := range []error{err1, err2} {
			if err != nil && !errors.As(err, &refusal) {
				t.Errorf("%v is no refusal", err)
			}
		}
		if one != nil {
			assert.Equal(t, "alice", one.Name)
		}
		if two != nil {
			assert.Equal(t, "alice", two.Name)
		}
	})
}

// FuzzPAC fuzzes the PAC parser, seeded with a real domain controller's PAC.
func FuzzPAC(f *testing.F) {
	seed, err := os.ReadFile("testdata/samba.pac")
	require.NoError(f, err)
	p, err := kerberos.ReadPAC(seed)
	require.NoError(f, err)
	require.NotEmpty(f, p.SID)
	require.Contains(f, p.Groups, p.Domain+"-513")
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, err := kerberos.ReadPAC(data); err == nil {
			assert.NotEmpty(t, p.SID)
			assert.LessOrEqual(t, len(p.Groups), 20_000)
		}
	})
}

// FuzzPaths checks that parsing a transit path terminates, and that the result omits the client and service
// realms.
func FuzzPaths(f *testing.F) {
	for _, seed := range []string{"", ",", "EDU,MIT.,ATHENA.,WASHINGTON.EDU,CS.", `A\,B\`, ",EDU", "COM,", ".,.,."} {
		f.Add(seed, "A.COM", "LOGIN.EXAMPLE.COM")
	}
	f.Fuzz(func(t *testing.T, transited, client, service string) {
		path, err := kerberos.TransitedRealms(transited, client, service)
		if err == nil {
			assert.NotContains(t, path, client)
			assert.NotContains(t, path, service)
		}
	})
}
