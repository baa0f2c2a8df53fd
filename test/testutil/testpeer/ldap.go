package testpeer

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// Names and passwords in the test LDAP directory.
const (
	BaseDN          = "dc=example,dc=com"
	ReaderDN        = "cn=reader,dc=example,dc=com"
	ReaderPassword  = "the reader's own phrase"
	ManagerDN       = "cn=manager,dc=example,dc=com"
	ManagerPassword = "the manager's own phrase"
	UserPassword    = "a long phrase of mine" // for all users
	LDAPName        = "ldap.example.com"      // host name in the certificate
)

// Directory is a running OpenLDAP server or 389 Directory Server with test users and groups.
type Directory struct {
	URL, TLSURL string // ldap:// and ldaps://
	CA          string // PEM of the CA certificate
	dir         string
	command     []string // starts the server in the foreground
	running     *process
}

// StartLDAP starts OpenLDAP with alice, bob, carol and extraUsers more users (u00001 and so on). Groups are
// nested: alice is in staff, staff in employees, and employees in everybody. The groups everybody and circle
// contain each other. A user is subject to the password policy that their pwdPolicySubentry names. Carol can
// serve as a service account that has OpenLDAP's default limits.
func StartLDAP(t testing.TB, extraUsers int) *Directory {
	t.Helper()
	slapd := testsuite.Program(t, "slapd", "slapd")

	d := &Directory{dir: shortTempDir(t)}
	d.writeCertificate(t, time.Now().Add(24*time.Hour))
	require.NoError(t, os.Mkdir(filepath.Join(d.dir, "db"), 0o700))
	write(t, d.filePath("slapd.conf"), `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
pidfile %[1]s/pid
TLSCertificateFile %[1]s/cert.pem
TLSCertificateKeyFile %[1]s/key.pem
sizelimit 500
database mdb
maxsize 268435456
suffix %[2]q
rootdn %[3]q
rootpw %[4]q
directory %[1]s/db
index objectClass,uid,mail,member,entryUUID eq
access to attrs=userPassword by anonymous auth by * none
access to * by dn.exact=%[5]q read by dn.exact="uid=carol,ou=people,%[2]s" read by * none
limits dn.exact=%[5]q size.soft=500 size.hard=500 size.prtotal=unlimited
overlay ppolicy
`, d.dir, BaseDN, ManagerDN, ManagerPassword, ReaderDN)

	d.writeUsers(t, extraUsers)
	Run(t, nil, slapd, "-T", "add", "-q", "-f", d.filePath("slapd.conf"), "-l", d.filePath("people.ldif"))

	plain, secure := freePort(t), freePort(t)
	d.URL = fmt.Sprintf("ldap://127.0.0.1:%d", plain)
	d.TLSURL = fmt.Sprintf("ldaps://127.0.0.1:%d", secure)
	d.command = []string{slapd, "-d", "0", "-f", d.filePath("slapd.conf"), "-h", d.URL + " " + d.TLSURL}
	d.Start(t)
	return d
}

func (d *Directory) filePath(name string) string { return filepath.Join(d.dir, name) }

// Start restarts the server at the same addresses after Kill.
func (d *Directory) Start(t testing.TB) {
	t.Helper()
	d.running = start(t, nil, d.command[0], d.command[1:]...)
	d.running.awaitListening(t, d.URL[len("ldap://"):])
}

// Kill stops the server immediately.
func (d *Directory) Kill() { d.running.killGroup() }

// ReplaceCertificate restarts the server with a certificate from a new CA that expires at until.
func (d *Directory) ReplaceCertificate(t testing.TB, until time.Time) {
	t.Helper()
	d.Kill()
	d.writeCertificate(t, until)
	d.Start(t)
}

// PauseServer suspends the server, leaving its connections open, until resume is called.
func (d *Directory) PauseServer(t testing.TB) (resume func()) {
	t.Helper()
	signal := func(s syscall.Signal) {
		if err := syscall.Kill(-d.running.cmd.Process.Pid, s); err != nil {
			t.Error(err)
		}
	}
	signal(syscall.SIGSTOP)
	return func() { signal(syscall.SIGCONT) }
}

// ApplyLDIF applies LDIF changes as the directory manager. A record without a changetype adds an entry.
func (d *Directory) ApplyLDIF(t testing.TB, ldif string) {
	t.Helper()
	write(t, d.filePath("change.ldif"), "%s", ldif)
	ldapmodify := testsuite.Program(t, "ldapmodify", "ldap-utils")
	Run(t, nil, ldapmodify, "-a", "-x", "-H", d.URL, "-D", ManagerDN, "-w", ManagerPassword, "-f", d.filePath("change.ldif"))
}

func (d *Directory) writeUsers(t testing.TB, many int) {
	t.Helper()
	file, err := os.Create(d.filePath("people.ldif"))
	require.NoError(t, err)
	w := bufio.NewWriter(file)
	say := func(format string, args ...any) { _, _ = fmt.Fprintf(w, format+"\n", args...) } // Flush reports errors

	say("dn: %s\nobjectClass: dcObject\nobjectClass: organization\ndc: example\no: Example\n", BaseDN)
	say("dn: %s\nobjectClass: organizationalRole\nobjectClass: simpleSecurityObject\ncn: reader\nuserPassword: %s\n", ReaderDN, ReaderPassword)
	for _, unit := range []string{"people", "groups"} {
		say("dn: ou=%s,%s\nobjectClass: organizationalUnit\nou: %[1]s\n", unit, BaseDN)
	}

	person := func(uid, given, family string) {
		say("dn: uid=%s,ou=people,%s\nobjectClass: inetOrgPerson\nuid: %[1]s\ncn: %[3]s %[4]s\ndisplayName: %[3]s %[4]s\ngivenName: %[3]s\nsn: %[4]s\nmail: %[1]s@example.com\nemployeeType: clerk\nuserPassword: %[5]s\n",
			uid, BaseDN, given, family, UserPassword)
	}
	person("alice", "Alice", "Archer")
	person("bob", "Bob", "Baker")
	person("carol", "Carol", "Cooper")
	for i := 1; i <= many; i++ {
		person(fmt.Sprintf("u%05d", i), "Number", fmt.Sprintf("N%05d", i))
	}

	group := func(name, member string) {
		say("dn: cn=%s,ou=groups,%s\nobjectClass: groupOfNames\ncn: %[1]s\nmember: %[3]s,%[2]s\n", name, BaseDN, member)
	}
	group("staff", "uid=alice,ou=people")
	say("dn: cn=employees,ou=groups,%s\nobjectClass: groupOfNames\ncn: employees\nmember: cn=staff,ou=groups,%[1]s\n", BaseDN)
	say("dn: cn=everybody,ou=groups,%s\nobjectClass: groupOfNames\ncn: everybody\nmember: cn=employees,ou=groups,%[1]s\nmember: cn=circle,ou=groups,%[1]s\n", BaseDN)
	say("dn: cn=circle,ou=groups,%s\nobjectClass: groupOfNames\ncn: circle\nmember: cn=everybody,ou=groups,%[1]s\n", BaseDN)

	require.NoError(t, w.Flush())
	require.NoError(t, file.Close())
}

// writeCertificate creates a CA and a server certificate for LDAPName.
func (d *Directory) writeCertificate(t testing.TB, until time.Time) {
	t.Helper()
	must := func(err error) {
		require.NoError(t, err)
	}

	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	ca := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test authority"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	caDER, err := x509.CreateCertificate(rand.Reader, ca, ca, &caKey.PublicKey, caKey)
	must(err)

	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	leaf := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: LDAPName}, DNSNames: []string{LDAPName},
		NotBefore: ca.NotBefore, NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, &key.PublicKey, caKey)
	must(err)

	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	must(err)
	d.CA = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: caDER}))
	write(t, d.filePath("cert.pem"), "%s", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	write(t, d.filePath("key.pem"), "%s", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: pkcs8}))
}
