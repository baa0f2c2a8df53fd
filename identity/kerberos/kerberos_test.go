package kerberos_test

import (
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/kerberos"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func mustReadKeytab(t *testing.T, keytab []byte) []kerberos.Key {
	t.Helper()
	keys, err := kerberos.ReadKeytab(keytab)
	require.NoError(t, err)
	return keys
}

func mustDecodeToken(t *testing.T, token string) []byte {
	t.Helper()
	raw, err := base64.StdEncoding.DecodeString(token)
	require.NoError(t, err)
	return raw
}

// TestTicketsOfMIT validates tickets from a real MIT KDC, as curl sends them.
func TestTicketsOfMIT(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	k := testpeer.StartKDC(t, "")
	keytab := k.ExportKeytab(t, "HTTP/localhost")
	s := &kerberos.Service{Realm: testpeer.Realm, Names: []string{"HTTP/localhost"}, Keys: mustReadKeytab(t, keytab)}
	k.SignIn(t, "alice", "10m")
	token := mustDecodeToken(t, k.Token(t))

	now := time.Now()
	got, err := s.Accept(token, now)
	require.NoError(t, err)
	require.Equal(t, "alice", got.Name)
	require.Equal(t, "HTTP/localhost", got.Service)
	require.NotEmpty(t, got.ID)
	assert.Nil(t, got.PAC)
	assert.Equal(t, "its PAC names no groups", got.NoPAC)

	next, err := s.Accept(mustDecodeToken(t, k.Token(t)), now)
	require.NoError(t, err, "another authenticator")
	assert.NotEqual(t, got.ID, next.ID, "another authenticator")

	refuses := func(name, want string, s kerberos.Service, now time.Time) {
		t.Helper()
		_, err := s.Accept(token, now)
		var refusal *kerberos.Refusal
		require.ErrorAs(t, err, &refusal, name)
		assert.Contains(t, refusal.Why, want, name)
	}

	other := *s
	other.Names = []string{"cifs/localhost"}
	refuses("another service", "settings don't name", other, now)
	other = *s
	other.Realm = "OTHER.COM"
	refuses("another realm", "is from the realm", other, now)

	refuses("a clock behind", "clock", *s, got.Made.Add(-kerberos.DefaultSkew-time.Second))
	refuses("a clock ahead", "clock", *s, got.Made.Add(kerberos.DefaultSkew+time.Second))
	refuses("an expired ticket", "expired", *s, now.Add(15*time.Minute+time.Minute))
	for _, at := range []time.Duration{-kerberos.DefaultSkew, kerberos.DefaultSkew} {
		_, err := s.Accept(token, got.Made.Add(at))
		assert.NoError(t, err, "just within the skew, %s", at)
	}

	// After a key change, older tickets need the old keys.
	other = *s
	other.Keys = mustReadKeytab(t, k.ExportKeytab(t, "HTTP/localhost"))
	refuses("a version that the keytab has not", "export it anew", other, now)
	both := *s
	both.Keys = slices.Concat(other.Keys, s.Keys)
	_, err = both.Accept(token, now)
	assert.NoError(t, err, "with both versions")

	for i := range token { // a modified ticket is rejected or identifies the same user
		changed := slices.Clone(token)
		changed[i] ^= 0x41
		if got, err := s.Accept(changed, now); err == nil && got.Name != "alice" {
			t.Errorf("with byte %d changed it is %+v", i, got)
		}
	}
}

// TestInvalidKeytabsAreRefused checks that invalid keytabs are rejected.
func TestInvalidKeytabsAreRefused(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ data, want string }{
		"nothing":          {"", "format"},
		"no keys":          {"\x05\x02", "no key"},
		"another format":   {"\x05\x01\x00\x00", "format"},
		"too long":         {"\x05\x02" + strings.Repeat("x", 10<<20), "longer"},
		"a length below 0": {"\x05\x02\x80\x00\x00\x00", "damaged"},
		"a length of 0":    {"\x05\x02\x00\x00\x00\x00", "damaged"},
		"a short record":   {"\x05\x02\x00\x00\x00\x02\x00\x01", "damaged"},
		"RC4 alone":        {"\x05\x02\x00\x00\x00\x28\x00\x01\x00\x01R\x00\x04HTTP\x00\x00\x00\x01\x00\x00\x00\x00\x01\x00\x17\x00\x100123456789abcdef", "AES"},
	} {
		_, err := kerberos.ReadKeytab([]byte(c.data))
		assert.ErrorContains(t, err, c.want, name)
	}
}

func FuzzKeytab(f *testing.F) {
	f.Add([]byte("\x05\x02\x00\x00\x00\x28\x00\x01\x00\x01R\x00\x04HTTP\x00\x00\x00\x01\x00\x00\x00\x00\x01\x00\x17\x00\x100123456789abcdef"))
	f.Fuzz(func(t *testing.T, data []byte) {
		keys, err := kerberos.ReadKeytab(data)
		if (err == nil) != (len(keys) > 0) {
			t.Errorf("%d keys, %v", len(keys), err)
		}
	})
}

// TestTicketsOfActiveDirectory validates tickets from a Samba domain controller and reads the groups
// from their PAC.
func TestTicketsOfActiveDirectory(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	d := testpeer.StartSamba(t)
	s := &kerberos.Service{Realm: d.Realm, Names: []string{"HTTP/localhost"}, Keys: mustReadKeytab(t, d.ExportKeytab(t, "HTTP/localhost"))}
	d.SignIn(t, "alice", "10m")
	token := mustDecodeToken(t, d.Token(t))
	got, err := s.Accept(token, time.Now())
	require.NoError(t, err)
	require.NotNil(t, got.PAC)
	assert.Equal(t, "alice", got.Name, "%+v of %s", got, d.SID)
	assert.Equal(t, d.SID, got.PAC.Domain, "%+v of %s", got, d.SID)
	assert.True(t, strings.HasPrefix(got.PAC.SID, d.SID+"-"), "%+v of %s: %+v", got, d.SID, got.PAC)
	assert.Contains(t, got.PAC.Groups, d.SID+"-513", "%+v of %s", got, d.SID)
	assert.GreaterOrEqual(t, len(got.PAC.Groups), 2, "%+v of %s", got, d.SID)
	message, err := kerberos.Unwrap(token)
	require.NoError(t, err)
	testForgedPACs(t, s, message)
	testCrossRealmPAC(t, *s, message, d.SID)
	s.NeedsDomain = true
	_, err = s.Accept(token, time.Now())
	assert.ErrorContains(t, err, d.SID, "without domain_sid, a ticket without a PAC would open a second account")
	s.Domain = "S-1-5-21-1-2-3" // another domain's groups count
	got, err = s.Accept(token, time.Now())
	require.NoError(t, err, "groups of another domain count")
	assert.Empty(t, got.PAC.Groups, "groups of another domain count")
}
