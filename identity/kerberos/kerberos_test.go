package kerberos_test

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/keyraft/keyraft/identity/kerberos"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

func mustReadKeytab(t *testing.T, keytab []byte) []kerberos.Key {
	t.Helper()
	keys, err := kerberos.ReadKeytab(keytab)
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

func mustDecodeToken(t *testing.T, token string) []byte {
	t.Helper()
	raw, err := base64.StdEncoding.DecodeString(token)
	if err != nil {
		t.Fatal(err)
	}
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
	if err != nil || got.Name != "alice" || got.Service != "HTTP/localhost" || got.ID == "" {
		t.Fatalf("%+v, %v", got, err)
	}
	if got.PAC != nil || got.NoPAC.String() != "its PAC names no groups" {
		t.Errorf("a PAC of MIT's gives %v, %q", got.PAC, got.NoPAC)
	}
	if next, err := s.Accept(mustDecodeToken(t, k.Token(t)), now); err != nil || next.ID == got.ID {
		t.Errorf("another authenticator: %+v, %v", next, err)
	}
	refuses := func(name, want string, s kerberos.Service, now time.Time) {
		t.Helper()
		_, err := s.Accept(token, now)
		var refusal *kerberos.Refusal
		if !errors.As(err, &refusal) || !strings.Contains(refusal.Why.String(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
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
		if _, err := s.Accept(token, got.Made.Add(at)); err != nil {
			t.Errorf("just within the skew, %s: %v", at, err)
		}
	}
	// After a key change, older tickets need the old keys.
	other = *s
	other.Keys = mustReadKeytab(t, k.ExportKeytab(t, "HTTP/localhost"))
	refuses("a version that the keytab has not", "export it anew", other, now)
	both := *s
	both.Keys = slices.Concat(other.Keys, s.Keys)
	if _, err := both.Accept(token, now); err != nil {
		t.Errorf("with both versions: %v", err)
	}
	for i := range token { // a modified ticket is rejected or identifies the same user
		changed := slices.Clone(token)
		changed[i] ^= 0x41
		if got, err := s.Accept(changed, now); err == nil && got.Name != "alice" {
			t.Errorf("with byte %d changed it is %+v", i, got)
		}
	}
}

// TestKeytabs checks that invalid keytabs are rejected.
func TestKeytabs(t *testing.T) {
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
		if _, err := kerberos.ReadKeytab([]byte(c.data)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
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
	if err != nil || got.PAC == nil {
		t.Fatalf("%+v, %v", got, err)
	}
	if got.Name != "alice" || got.PAC.Domain != d.SID || !strings.HasPrefix(got.PAC.SID, d.SID+"-") || !slices.Contains(got.PAC.Groups, d.SID+"-513") || len(got.PAC.Groups) < 2 {
		t.Errorf("%+v of %s: %+v", got, d.SID, got.PAC)
	}
	message, err := kerberos.Unwrap(token)
	if err != nil {
		t.Fatal(err)
	}
	testForgedPACs(t, s, message)
	testCrossRealmPAC(t, *s, message, d.SID)
	s.Domain = "S-1-5-21-1-2-3" // another domain's groups count
	if got, err = s.Accept(token, time.Now()); err != nil || len(got.PAC.Groups) != 0 {
		t.Errorf("groups of another domain count: %+v, %v", got, err)
	}
}
