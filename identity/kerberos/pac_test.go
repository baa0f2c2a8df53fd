package kerberos_test

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/kerberos"
)

// Key usage numbers (RFC 4120 §7.5.1, MS-PAC §2.8).
const (
	usageTicket        = 2
	usageAuthenticator = 11
	usagePAC           = 17
)

// forgePAC uses the service key to modify the PAC in an AP-REQ. If sign is set, it recomputes the checksum.
func forgePAC(t *testing.T, message []byte, k kerberos.Key, sign bool, change func(pac []byte)) []byte {
	t.Helper()
	check := func(err error) {
		t.Helper()
		require.NoError(t, err)
	}

	var req messages.APReq
	check(req.Unmarshal(message))
	key := types.EncryptionKey{KeyType: k.Type, KeyValue: k.Value}
	plain, err := crypto.DecryptEncPart(req.Ticket.EncPart, key, usageTicket)
	check(err)
	var part messages.EncTicketPart
	check(part.Unmarshal(plain))
	var inner types.AuthorizationData
	check(inner.Unmarshal(part.AuthorizationData[0].ADData))

	at := bytes.Index(plain, inner[0].ADData)
	pac := plain[at : at+len(inner[0].ADData)]
	change(pac)

	if sign {
		server := pacBuffer(pac, 6)
		sum := server[4:min(len(server), 16)]
		clear(sum)
		clear(pacBuffer(pac, 7)[4:16])
		e, err := crypto.GetEtype(k.Type)
		check(err)
		made, err := e.GetChecksumHash(k.Value, pac, usagePAC)
		check(err)
		copy(sum, made)
	}

	req.Ticket.EncPart, err = crypto.GetEncryptedData(plain, key, usageTicket, req.Ticket.EncPart.KVNO)
	check(err)
	out, err := req.Marshal()
	check(err)
	return out
}

// pacBuffer returns the PAC buffer of the given type.
func pacBuffer(pac []byte, kind uint32) []byte {
	for i := range binary.LittleEndian.Uint32(pac) {
		if head := pac[8+16*i:]; binary.LittleEndian.Uint32(head) == kind {
			at := binary.LittleEndian.Uint64(head[8:])
			return pac[at : at+uint64(binary.LittleEndian.Uint32(head[4:]))]
		}
	}
	return nil
}

// testForgedPACs checks that groups come only from a PAC that the domain created for this ticket.
func testForgedPACs(t *testing.T, s *kerberos.Service, message []byte) {
	t.Helper()
	version := s.Keys[0]
	for _, k := range s.Keys {
		if _, err := crypto.GetEtype(k.Type); err == nil && k.Type == 18 {
			version = k
		}
	}

	nothing := func([]byte) {}
	got, err := s.Open(forgePAC(t, message, version, true, nothing), time.Now())
	require.NoError(t, err, "what is signed again is not taken, so nothing is shown")
	require.NotNil(t, got.PAC, "what is signed again is not taken, so nothing is shown")

	for _, c := range []struct {
		name, want string
		sign       bool
		change     func(pac []byte)
	}{
		{"a group more", "checksum", false, func(pac []byte) { logon := pacBuffer(pac, 1); logon[len(logon)/2]++ }},
		{"a checksum of another type", "checksum", false, func(pac []byte) { binary.LittleEndian.PutUint32(pacBuffer(pac, 6), 7) }},
		{"a checksum without a key", "checksum", false, func(pac []byte) { binary.LittleEndian.PutUint32(pacBuffer(pac, 6), 1) }},
		{"another user's", "another client", true, func(pac []byte) { pacBuffer(pac, 10)[10] = 'A' + 1 }},
		{"one of another login", "another login", true, func(pac []byte) { pacBuffer(pac, 10)[4]++ }},
	} {
		got, err := s.Open(forgePAC(t, message, version, c.sign, c.change), time.Now())
		require.NoError(t, err, c.name)
		assert.Nil(t, got.PAC, c.name)
		assert.Contains(t, got.NoPAC, c.want, c.name)
	}
}

// withClientRealm changes the client realm of an AP-REQ but keeps its PAC, to simulate a cross-realm ticket.
// Both realm names must have the same length.
func withClientRealm(t *testing.T, message []byte, k kerberos.Key, from, to string) []byte {
	t.Helper()
	check := func(err error) {
		t.Helper()
		require.NoError(t, err)
	}
	rewrite := func(e types.EncryptedData, key types.EncryptionKey, usage uint32) (types.EncryptedData, []byte) {
		t.Helper()
		plain, err := crypto.DecryptEncPart(e, key, usage)
		check(err)
		plain = bytes.Replace(plain, []byte(from), []byte(to), 1)
		e, err = crypto.GetEncryptedData(plain, key, usage, e.KVNO)
		check(err)
		return e, plain
	}
	var req messages.APReq
	check(req.Unmarshal(message))
	var plain []byte
	req.Ticket.EncPart, plain = rewrite(req.Ticket.EncPart, types.EncryptionKey{KeyType: k.Type, KeyValue: k.Value}, usageTicket)
	var part messages.EncTicketPart
	check(part.Unmarshal(plain))
	req.EncryptedAuthenticator, _ = rewrite(req.EncryptedAuthenticator, part.Key, usageAuthenticator)
	out, err := req.Marshal()
	check(err)
	return out
}

// testCrossRealmPAC checks that a trusted realm's PAC can assert only users and groups of its configured
// domain.
func testCrossRealmPAC(t *testing.T, s kerberos.Service, message []byte, domain string) {
	t.Helper()
	guest := "X" + s.Realm[1:]
	for _, k := range s.Keys {
		if k.Type == 18 {
			message = withClientRealm(t, message, k, s.Realm, guest)
			break
		}
	}
	for _, sid := range []string{"", "S-1-5-21-1-2-3"} {
		s.Trusted = map[string]string{guest: sid}
		_, err := s.Open(message, time.Now())
		assertErrorContains(t, "the domain "+sid, "compare them", err)
	}
	s.Trusted = map[string]string{guest: domain}
	s.Domain = "S-1-5-21-1-2-3"
	got, err := s.Open(message, time.Now())
	require.NoError(t, err, "a guest of the named domain")
	assert.Equal(t, guest, got.Realm, "a guest of the named domain")
	require.NotNil(t, got.PAC, "a guest of the named domain")
	assert.GreaterOrEqual(t, len(got.PAC.Groups), 2, "a guest of the named domain")
}
