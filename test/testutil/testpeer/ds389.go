package testpeer

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"os/user"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// StartDS389 starts 389 Directory Server with the users alice and bob; alice is in the group staff. Their
// entries match those that the server's dsidm tool creates. As in a default installation, the search account
// (ReaderDN) can read only some attributes, and not entryUUID. schemas holds the contents of extra schema
// files.
func StartDS389(t testing.TB, schemas ...string) *Directory {
	t.Helper()
	server := testsuite.Program(t, "ns-slapd", "389-ds-base")

	d := &Directory{dir: shortTempDir(t)}
	for _, folder := range []string{"schema", "db"} {
		require.NoError(t, os.Mkdir(d.filePath(folder), 0o700))
	}
	Run(t, nil, "cp", "/etc/dirsrv/config/certmap.conf", "/etc/dirsrv/config/slapd-collations.conf", d.dir)
	Run(t, nil, "cp", "/etc/dirsrv/schema/99user.ldif", d.filePath("schema"))
	for i, schema := range schemas {
		write(t, d.filePath(fmt.Sprintf("schema/7%dtest.ldif", i)), "%s", schema)
	}
	d.importCertificate(t)

	plain, secure := freePort(t), freePort(t)
	d.URL = fmt.Sprintf("ldap://127.0.0.1:%d", plain)
	d.TLSURL = fmt.Sprintf("ldaps://127.0.0.1:%d", secure)
	d.writeDS389Config(t, plain, secure)
	d.command = []string{server, "-D", d.dir, "-i", d.filePath("pid"), "-d", "0"}
	d.Start(t)
	d.ApplyLDIF(t, fmt.Sprintf(ds389Entries, BaseDN, ReaderDN, ReaderPassword)+DS389User("alice", 1001)+DS389User("bob", 1002))
	return d
}

// importCertificate creates a server certificate and stores it in the NSS database that 389 DS reads.
func (d *Directory) importCertificate(t testing.TB) {
	t.Helper()
	d.writeCertificate(t, time.Now().Add(24*time.Hour))
	write(t, d.filePath("ca.pem"), "%s", d.CA)
	certutil := testsuite.Program(t, "certutil", "libnss3-tools")
	Run(t, nil, testsuite.Program(t, "openssl", "openssl"), "pkcs12", "-export", "-name", "Server-Cert", "-passout", "pass:x",
		"-in", d.filePath("cert.pem"), "-inkey", d.filePath("key.pem"), "-out", d.filePath("server.p12"))
	Run(t, nil, certutil, "-N", "-d", d.dir, "--empty-password")
	Run(t, nil, certutil, "-A", "-d", d.dir, "-n", "CA", "-t", "CT,,", "-a", "-i", d.filePath("ca.pem"))
	Run(t, nil, testsuite.Program(t, "pk12util", "libnss3-tools"), "-d", d.dir, "-W", "x", "-i", d.filePath("server.p12"))
}

// writeDS389Config fills in the configuration template of the Debian package. The tool dscreate does the
// same, but writes outside of the test's folder.
func (d *Directory) writeDS389Config(t testing.TB, plain, secure int) {
	t.Helper()
	template, err := os.ReadFile("/usr/share/dirsrv/data/template-dse.ldif")
	require.NoError(t, err)
	account, err := user.Current()
	require.NoError(t, err)
	password := sha256.Sum256([]byte(ManagerPassword))
	listen := fmt.Sprintf("\nnsslapd-listenhost: 127.0.0.1\nnsslapd-securelistenhost: 127.0.0.1\nnsslapd-security: on\nnsslapd-secureport: %d", secure)
	text := strings.NewReplacer(
		"%schema_dir%", d.filePath("schema"), "%db_dir%", d.filePath("db"), "%db_home_dir%", d.filePath("db"), "%db_lib%", "bdb",
		"%rootdn%", ManagerDN, "%ds_passwd%", "{SHA256}"+base64.StdEncoding.EncodeToString(password[:]), "%ds_suffix%", BaseDN,
		"%ds_port%", strconv.Itoa(plain)+listen, "%ds_user%", account.Username, "%fqdn%", "localhost",
		"%ldapi%", d.filePath("socket"), "%ldapi_enabled%", "off", "%ldapi_autobind%", "off",
	).Replace(string(template))
	write(t, d.filePath("dse.ldif"), "%s", regexp.MustCompile(`%[a-z]+_dir%`).ReplaceAllLiteralString(text, d.dir))
}

// DS389User returns the LDIF of a user with the object classes that dsidm uses, and with UserPassword.
func DS389User(name string, number int) string {
	return fmt.Sprintf(`
dn: uid=%[1]s,ou=people,%[2]s
objectClass: nsPerson
objectClass: nsAccount
objectClass: nsOrgPerson
objectClass: posixAccount
uid: %[1]s
cn: %[1]s
displayName: %[1]s
mail: %[1]s@example.com
uidNumber: %[3]d
gidNumber: %[3]d
homeDirectory: /home/%[1]s
userPassword: %[4]s
`, name, BaseDN, number, UserPassword)
}

// ds389Entries creates the database and its first entries. Its arguments are BaseDN, ReaderDN and
// ReaderPassword.
const ds389Entries = `dn: cn=userRoot,cn=ldbm database,cn=plugins,cn=config
objectClass: extensibleObject
objectClass: nsBackendInstance
cn: userRoot
nsslapd-suffix: %[1]s

dn: cn="%[1]s",cn=mapping tree,cn=config
objectClass: extensibleObject
objectClass: nsMappingTree
cn: %[1]s
nsslapd-state: backend
nsslapd-backend: userRoot

dn: %[1]s
objectClass: domain
dc: example
aci: (targetattr="dc || ou || objectClass")(version 3.0; acl "containers"; allow (read, search, compare)(userdn="ldap:///anyone");)

dn: %[2]s
objectClass: applicationProcess
objectClass: nsAccount
cn: reader
userPassword: %[3]s

dn: ou=people,%[1]s
objectClass: organizationalUnit
ou: people
aci: (targetattr="nsUniqueId || uid || cn || displayName || mail || nsAccountLock")(targetfilter="(objectClass=posixAccount)")(version 3.0; acl "users"; allow (read, search, compare)(userdn="ldap:///anyone");)
aci: (targetattr="userPassword")(version 3.0; acl "own password"; allow (write)(userdn="ldap:///self");)

dn: ou=groups,%[1]s
objectClass: organizationalUnit
ou: groups
aci: (targetattr="nsUniqueId || cn || member || memberUid")(targetfilter="(objectClass=groupOfNames)")(version 3.0; acl "groups"; allow (read, search, compare)(userdn="ldap:///anyone");)

dn: cn=staff,ou=groups,%[1]s
objectClass: groupOfNames
cn: staff
member: uid=alice,ou=people,%[1]s
`
