package directory_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

const (
	people = "ou=people," + testpeer.BaseDN
	groups = "ou=groups," + testpeer.BaseDN
)

// setAttributes replaces attributes of a user. Each line is "name: value", or only a name to remove the attribute.
func setAttributes(t *testing.T, s *testpeer.Directory, user string, lines ...string) {
	t.Helper()
	ldif := "dn: uid=" + user + "," + people + "\nchangetype: modify\n"
	for _, line := range lines {
		name, _, hasValue := strings.Cut(line, ":")
		ldif += "replace: " + name + "\n"
		if hasValue {
			ldif += line + "\n"
		}
		ldif += "-\n"
	}
	s.ApplyLDIF(t, ldif)
}

// openAs connects to a real server with the preset of the given type.
func openAs(t *testing.T, s *testpeer.Directory, kind string) *directory.Directory {
	t.Helper()
	return openDirectory(t, s, func(c *directory.Config) {
		c.Type = kind
		c.Timeout = time.Minute
	})
}

func expectLogin(t *testing.T, d *directory.Directory, what, user, password string, want error) {
	t.Helper()
	_, err := d.VerifyPassword(t.Context(), user, password)
	assert.ErrorIs(t, err, want, what)
}

func expectGroups(t *testing.T, d *directory.Directory, user string, want ...string) *directory.Entry {
	t.Helper()
	e, err := d.VerifyPassword(t.Context(), user, testPassword)
	require.NoError(t, err)
	var names []string
	for _, g := range e.Groups {
		names = append(names, g.Name)
	}
	slices.Sort(names)
	assert.Empty(t, cmp.Diff(want, names, cmpopts.EquateEmpty()), user)
	return e
}

// expectReport checks that the report of Check has a line with the given text.
func expectReport(t *testing.T, d *directory.Directory, user, want string) {
	t.Helper()
	var report string
	for _, s := range d.Check(t.Context(), user) {
		report += fmt.Sprintf("%v %s: %s -> %s\n", s.OK, s.Step, s.Detail, s.Fix)
	}
	assert.Contains(t, report, want)
}

func ldapTime(offset time.Duration) string {
	return time.Now().Add(offset).UTC().Format("20060102150405Z")
}

// TestOpenLDAPPoliciesDatesAndGroupsAreRead checks password policies, account dates and kinds of groups in a real slapd.
func TestOpenLDAPPoliciesDatesAndGroupsAreRead(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := testpeer.StartLDAP(t, 0)
	d := openAs(t, s, directory.OpenLDAP)
	policy := func(name, rules string) string {
		s.ApplyLDIF(t, "dn: cn="+name+","+testpeer.BaseDN+"\nobjectClass: device\nobjectClass: pwdPolicy\ncn: "+name+"\npwdAttribute: userPassword\n"+rules)
		return "pwdPolicySubentry: cn=" + name + "," + testpeer.BaseDN
	}

	setAttributes(t, s, "bob", policy("reset", "pwdMustChange: TRUE\n"), "pwdReset: TRUE")
	expectLogin(t, d, "pwdReset", "bob", testPassword, directory.ErrMustChange)
	expectLogin(t, d, "pwdReset and a wrong password", "bob", "wrong", directory.ErrRefused)
	expectLogin(t, d, "the next user on the same connection", "alice", testPassword, nil)
	expectReport(t, d, "bob", "false password of bob: the password has expired or was reset")
	asBob := openDirectory(t, s, func(c *directory.Config) { c.BindDN, c.BindPassword = "uid=bob,"+people, testPassword })
	expectLogin(t, asBob, "the service account must change its password", "alice", testPassword, directory.ErrUnavailable)
	expectReport(t, asBob, "", "must change its password first")

	setAttributes(t, s, "carol", policy("short", "pwdMaxAge: 1\npwdGraceAuthNLimit: 0\n"))
	setAttributes(t, s, "carol", "userPassword: "+testPassword)
	testwait.Until(t, "the password expires", func() bool {
		_, err := d.VerifyPassword(t.Context(), "carol", testPassword)
		return errors.Is(err, directory.ErrMustChange)
	})
	expectLogin(t, d, "an expired password and a wrong guess", "carol", "wrong", directory.ErrRefused)
	setAttributes(t, s, "carol", policy("grace", "pwdMaxAge: 1\npwdGraceAuthNLimit: 5\n"))
	expectLogin(t, d, "a grace login", "carol", testPassword, nil)

	s.ApplyLDIF(t, "dn: cn=unique,"+groups+"\nobjectClass: groupOfUniqueNames\ncn: unique\nuniqueMember: cn=staff,"+groups+
		"\n\ndn: cn=posix,"+groups+"\nobjectClass: posixGroup\ncn: posix\ngidNumber: 7\nmemberUid: alice\n")
	alice := expectGroups(t, d, "alice", "circle", "employees", "everybody", "posix", "staff", "unique")
	expectGroups(t, openAs(t, s, directory.LDAP), "alice", "circle", "employees", "everybody", "staff", "unique")
	expectGroups(t, openDirectory(t, s, func(c *directory.Config) { c.Member = "memberUid" }), "alice", "posix")
	expectReport(t, openDirectory(t, s, func(c *directory.Config) { c.Nesting = 1 }), "alice", "2 more groups are nested deeper")
	expectReport(t, openDirectory(t, s, func(c *directory.Config) { c.Member = "owner" }), "",
		"false groups: 6 below "+groups+", but none lists members in owner")
	expectReport(t, openAs(t, s, directory.FreeIPA), "", "looks like the type openldap")

	s.ApplyLDIF(t, "dn: "+alice.DN+"\nchangetype: modify\nadd: objectClass\nobjectClass: shadowAccount\n")
	for line, want := range map[string]error{
		"pwdEndTime: " + ldapTime(-time.Hour):   directory.ErrRefused,
		"pwdEndTime: " + ldapTime(time.Hour):    nil,
		"pwdStartTime: " + ldapTime(time.Hour):  directory.ErrRefused,
		"pwdStartTime: " + ldapTime(-time.Hour): nil,
		"shadowExpire: 1":                       directory.ErrRefused,
		"shadowExpire: -1":                      nil,
		"shadowExpire: 99999":                   nil,
	} {
		setAttributes(t, s, "alice", line)
		_, err := d.ByID(t.Context(), alice.ID)
		assert.ErrorIs(t, err, want, "a refresh with %s", line)
		name, _, _ := strings.Cut(line, ":")
		setAttributes(t, s, "alice", name)
	}
}

// TestDS389 checks users, groups and password policies in a real 389 Directory Server.
func TestDS389(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := testpeer.StartDS389(t)
	d := openAs(t, s, directory.DS389)
	s.ApplyLDIF(t, "dn: cn=unique,"+groups+"\nobjectClass: groupOfUniqueNames\ncn: unique\nuniqueMember: uid=alice,"+people+
		"\naci: (targetattr=\"cn || uniqueMember\")(version 3.0; acl \"read\"; allow (read, search)(userdn=\"ldap:///all\");)\n")
	for _, kind := range []string{directory.DS389, directory.LDAP} {
		d := openAs(t, s, kind)
		alice := expectGroups(t, d, "alice", "staff", "unique")
		again, err := d.ByID(t.Context(), alice.ID)
		require.NoError(t, err, "%s by ID", kind)
		assert.Equal(t, alice.DN, again.DN, "%s by ID", kind)
		expectReport(t, d, "", "true users: 2 below "+people)
	}
	expectReport(t, openAs(t, s, directory.OpenLDAP), "", "looks like the type 389ds")

	configure := func(name, value string) {
		s.ApplyLDIF(t, "dn: cn=config\nchangetype: modify\nreplace: "+name+"\n"+name+": "+value+"\n")
	}
	configure("passwordMustChange", "on")
	setAttributes(t, s, "bob", "userPassword: initial password")
	expectLogin(t, d, "a password from the administrator", "bob", "initial password", directory.ErrMustChange)
	expectLogin(t, d, "a wrong guess", "bob", "wrong", directory.ErrRefused)
	expectLogin(t, d, "the next user on the same connection", "alice", testPassword, nil)

	configure("passwordExp", "on")
	setAttributes(t, s, "alice", "passwordExpirationTime: "+ldapTime(-time.Hour))
	expectLogin(t, d, "an expired password", "alice", testPassword, directory.ErrMustChange)
	expectLogin(t, d, "an expired password and a wrong guess", "alice", "wrong", directory.ErrRefused)
	configure("passwordGraceLimit", "5")
	expectLogin(t, d, "a grace login", "alice", testPassword, nil)
	setAttributes(t, s, "alice", "passwordExpirationTime: "+ldapTime(time.Hour))
	expectLogin(t, d, "a password that expires soon", "alice", testPassword, nil)

	setAttributes(t, s, "alice", "nsAccountLock: true")
	expectLogin(t, d, "a locked account", "alice", testPassword, directory.ErrRefused)
	_, err := d.ByName(t.Context(), "alice")
	assert.ErrorIs(t, err, directory.ErrRefused, "a refresh of a locked account")
}

// TestFreeIPAPreset checks entries of FreeIPA's form in a real 389 Directory Server, on which FreeIPA is
// built. Debian has no FreeIPA server, so its plug-ins are not part of this test.
func TestFreeIPAPreset(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	testsuite.Program(t, "ns-slapd", "389-ds-base")
	kerberos, err := os.ReadFile("/usr/share/dirsrv/data/60kerberos.ldif")
	require.NoError(t, err)
	s := testpeer.StartDS389(t, string(kerberos), `dn: cn=schema
attributeTypes: ( 2.16.840.1.113730.3.8.3.1 NAME 'ipaUniqueID' EQUALITY caseIgnoreMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.15 )
objectClasses: ( 2.16.840.1.113730.3.8.4.2 NAME 'ipaObject' AUXILIARY MUST ipaUniqueID )
objectClasses: ( 2.16.840.1.113730.3.8.4.4 NAME 'ipaUserGroup' SUP groupOfNames STRUCTURAL )
`)
	const ada = "uid=ada," + people
	s.ApplyLDIF(t, "dn: "+testpeer.BaseDN+"\nchangetype: modify\nadd: aci\naci: (targetattr!=\"userPassword\")(version 3.0; acl \"read\"; allow (read, search)(userdn=\"ldap:///all\");)\n\n"+
		"dn: "+ada+"\nobjectClass: inetOrgPerson\nobjectClass: krbPrincipalAux\nobjectClass: ipaObject\nuid: ada\ncn: Ada\nsn: A\nipaUniqueID: 5f1c\nuserPassword: "+testPassword+"\n\n"+
		"dn: cn=ipausers,"+groups+"\nobjectClass: ipaUserGroup\ncn: ipausers\nmember: "+ada+"\n\n"+
		"dn: cn=helpdesk,"+groups+"\nobjectClass: groupOfNames\ncn: helpdesk\nmember: "+ada+"\n")
	d := openAs(t, s, directory.FreeIPA)
	assert.Equal(t, "5f1c", expectGroups(t, d, "ada", "ipausers").ID)
	expectLogin(t, d, "an entry like those below cn=compat", "alice", testPassword, directory.ErrUnknownUser)
	setAttributes(t, s, "ada", "krbPasswordExpiration: "+ldapTime(-time.Minute))
	expectLogin(t, d, "a password from the administrator", "ada", testPassword, directory.ErrMustChange)
	expectLogin(t, d, "a wrong guess", "ada", "wrong", directory.ErrRefused)
	setAttributes(t, s, "ada", "krbPrincipalExpiration: "+ldapTime(-time.Minute))
	_, err = d.ByID(t.Context(), "5f1c")
	assert.ErrorIs(t, err, directory.ErrRefused, "a refresh of an expired account")
}

// TestBinaryAttributesAreRenderedAsText checks the text forms of binary attributes.
func TestBinaryAttributesAreRenderedAsText(t *testing.T) {
	t.Parallel()
	const guid = "\xae\x4f\x1d\xf8\xec\x7d\xd0\x11\xa7\x65\x00\xa0\xc9\x1e\x6b\xf6"
	for _, row := range []struct{ attribute, raw, want string }{
		{"objectGUID", guid, "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"},
		{"mS-DS-ConsistencyGuid", guid, "f81d4fae-7dec-11d0-a765-00a0c91e6bf6"},
		{"sIDHistory", "\x01\x02\x00\x00\x00\x00\x00\x05\x20\x00\x00\x00\x20\x02\x00\x00", "S-1-5-32-544"},
		{"jpegPhoto", "abc", "YWJj"},
		{"userCertificate;binary", "abc", "YWJj"},
		{"ownAttribute", "\xff\xd8", "/9g="},
		{"ownAttribute", "\x00\x01", "AAE="},
		{"postalAddress", "Straße 1\r\nWien", "Straße 1\r\nWien"},
	} {
		assert.Equal(t, row.want, directory.FormatValue(row.attribute, []byte(row.raw)), row.attribute)
	}
}

// FuzzParseTime checks that every form of a GeneralizedTime gives the same instant, and that nothing panics.
func FuzzParseTime(f *testing.F) {
	for _, text := range []string{
		"20260102030000Z", "20260102030000.0Z", "202601020300Z", "2026010203Z", "20260102040000+0100", "2026010201-02",
	} {
		at, ok := directory.ParseTime(text)
		require.True(f, ok, text)
		assert.True(f, at.Equal(time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)), "%s: %v", text, at)
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, ok := directory.ParseTime(text); ok && len(text) < len("2026010203Z") {
			t.Errorf("%q passes for a time", text)
		}
	})
}
