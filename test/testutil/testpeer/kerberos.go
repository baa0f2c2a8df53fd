package testpeer

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// Realm is the default Kerberos realm for tests.
const Realm = "EXAMPLE.COM"

// KDC is a running MIT Kerberos KDC. It has the service HTTP/localhost and the users alice and bob, whose
// password is UserPassword.
type KDC struct {
	Realm         string
	dir           string
	addr          string // host and port
	env           []string
	commandPrefix []string // runs a client program in the KDC's network namespace
}

// StartKDC starts a KDC for realm, or for Realm if realm is empty.
func StartKDC(t testing.TB, realm string) *KDC {
	t.Helper()
	krb5kdc, kdb5 := testsuite.Program(t, "krb5kdc", "krb5-kdc"), testsuite.Program(t, "kdb5_util", "krb5-kdc")
	testsuite.Program(t, "kadmin.local", "krb5-admin-server")

	realm = cmp.Or(realm, Realm)
	k := &KDC{Realm: realm, dir: shortTempDir(t)}
	port := freePort(t)
	k.addr = fmt.Sprintf("127.0.0.1:%d", port)
	k.writeClientConfig(t, k.addr)
	write(t, k.filePath("kdc.conf"), `[kdcdefaults]
 kdc_listen = 127.0.0.1:%[2]d
 kdc_tcp_listen = 127.0.0.1:%[2]d
[realms]
 %[1]s = {
  database_name = %[3]s/principal
  key_stash_file = %[3]s/stash
  acl_file = %[3]s/acl
  max_life = 10h
  supported_enctypes = aes256-cts-hmac-sha1-96:normal aes128-cts-hmac-sha1-96:normal
 }
[logging]
 kdc = FILE:%[3]s/log
`, realm, port, k.dir)

	k.run(t, kdb5, "create", "-s", "-r", realm, "-P", "master")
	k.RunKadmin(t, "addprinc -pw \""+UserPassword+"\" alice")
	k.RunKadmin(t, "addprinc -pw \""+UserPassword+"\" bob")
	k.RunKadmin(t, "addprinc -randkey HTTP/localhost")

	p := start(t, k.env, krb5kdc, "-n", "-r", realm)
	p.awaitListening(t, k.addr)
	return k
}

// AddCrossRealmTrust lets this realm's users get tickets for the other realm's services. Their requests for
// localhost then go to the other realm.
func (k *KDC) AddCrossRealmTrust(t testing.TB, other *KDC) {
	t.Helper()
	for _, one := range []*KDC{k, other} {
		one.RunKadmin(t, "addprinc -pw \"the key of a trust\" krbtgt/"+other.Realm+"@"+k.Realm)
	}
	conf, err := os.ReadFile(k.filePath("krb5.conf"))
	require.NoError(t, err)
	const services = "[domain_realm]\n localhost = "
	realms := fmt.Sprintf(" %s = {\n  kdc = %s\n }\n%s%s", other.Realm, other.addr, services, other.Realm)
	write(t, k.filePath("krb5.conf"), "%s", strings.Replace(string(conf), services+k.Realm, realms, 1))
}

// writeClientConfig writes krb5.conf and sets the environment for clients of the KDC at address.
func (k *KDC) writeClientConfig(t testing.TB, address string) {
	t.Helper()
	k.env = []string{
		"KRB5_CONFIG=" + k.filePath("krb5.conf"), "KRB5_KDC_PROFILE=" + k.filePath("kdc.conf"),
		"KRB5CCNAME=FILE:" + k.filePath("tickets"), "KRB5_TRACE=",
	}
	write(t, k.filePath("krb5.conf"), `[libdefaults]
 default_realm = %[1]s
 dns_lookup_kdc = false
 dns_lookup_realm = false
 dns_canonicalize_hostname = false
 rdns = false
 udp_preference_limit = 1
 clockskew = 300
[realms]
 %[1]s = {
  kdc = %[2]s
 }
[domain_realm]
 localhost = %[1]s
`, k.Realm, address)
}

// Env returns the variables with which Kerberos programs use this KDC and its ticket cache.
func (k *KDC) Env() []string { return slices.Clone(k.env) }

func (k *KDC) filePath(name string) string { return filepath.Join(k.dir, name) }

func (k *KDC) run(t testing.TB, program string, args ...string) string {
	t.Helper()
	return Run(t, k.env, program, args...)
}

// RunKadmin runs a kadmin command.
func (k *KDC) RunKadmin(t testing.TB, command string) {
	t.Helper()
	out := k.run(t, testsuite.Program(t, "kadmin.local", "krb5-admin-server"), "-r", k.Realm, "-q", command)
	require.NotContains(t, out, "while", "kadmin %s failed", command)
}

// ExportKeytab generates new keys for a service and returns them as a keytab.
func (k *KDC) ExportKeytab(t testing.TB, service string) []byte {
	t.Helper()
	file := k.filePath("keytab")
	_ = os.Remove(file) // ktadd would append to an existing file
	k.RunKadmin(t, "ktadd -k "+file+" "+service)
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return data
}

// SignIn obtains Kerberos tickets for a user, with a lifetime such as "10m".
func (k *KDC) SignIn(t testing.TB, name, lifetime string) {
	t.Helper()
	write(t, k.filePath("typed"), "%s\n", UserPassword)
	at := strings.Join(k.commandPrefix, " ")
	kinit := testsuite.Program(t, "kinit", "krb5-user")
	kvno := testsuite.Program(t, "kvno", "krb5-user")
	k.run(t, "/bin/sh", "-c", fmt.Sprintf("%s %s -l %s %s < %s && %s %s HTTP/localhost", at, kinit, lifetime, name, k.filePath("typed"), at, kvno))
}

// RunCurl runs curl with the tickets from the last SignIn.
func (k *KDC) RunCurl(t testing.TB, args ...string) string {
	t.Helper()
	return k.run(t, testsuite.Program(t, "curl", "curl"), append([]string{"-s", "--negotiate", "-u", ":"}, args...)...)
}

// OpenInChromium loads a page with the tickets from the last SignIn and returns the final DOM. Tickets are
// sent only to localhost. With a new profile, Chromium may not have loaded GSS-API yet and then sends no
// ticket.
func (k *KDC) OpenInChromium(t testing.TB, page string) string {
	t.Helper()
	return k.run(t, testsuite.Program(t, "chromium", "chromium"), "--headless", "--no-sandbox", "--disable-gpu",
		"--user-data-dir="+k.filePath("browser"), "--auth-server-allowlist=localhost", "--dump-dom", page)
}

// Token returns a real SPNEGO token for HTTP/localhost, captured from curl with MIT's library.
func (k *KDC) Token(t testing.TB) string {
	t.Helper()
	seen := make(chan string, 10)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Negotiate "); ok {
			seen <- token
			return
		}
		w.Header().Set("WWW-Authenticate", "Negotiate")
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer s.Close()
	out := k.RunCurl(t, strings.Replace(s.URL, "127.0.0.1", "localhost", 1))
	select {
	case token := <-seen:
		if _, err := base64.StdEncoding.DecodeString(token); err != nil {
			t.Fatal(err)
		}
		return token
	default:
		t.Fatalf("curl sent no ticket: %s", out)
		return ""
	}
}
