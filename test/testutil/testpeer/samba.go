package testpeer

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// Domain is a running Samba Active Directory domain controller, which also acts as a KDC. It has the service
// HTTP/localhost and the users alice (in the group clerks) and bob, whose password is UserPassword.
type Domain struct {
	KDC
	running *process
	Name    string // NetBIOS name
	SID     string
	URL     string // ldap://
	TLSURL  string // ldaps://
}

// Distinguished names in the test Samba domain.
const (
	DomainBase   = "dc=lab,dc=example"
	DomainReader = "cn=web,cn=users,dc=lab,dc=example" // its password is UserPassword
)

const domainAdminPassword = "An.Administrators.Phrase1"

// StartSamba starts a domain controller. Its ports and the winbindd socket are fixed, so it runs in its own
// network and mount namespaces. This requires root. settings are further lines for the section [global] of
// smb.conf.
func StartSamba(t testing.TB, settings ...string) *Domain {
	t.Helper()
	samba, tool := testsuite.Program(t, "samba", "samba"), testsuite.Program(t, "samba-tool", "samba")
	testsuite.Program(t, "winbindd", "winbind")
	if _, err := TryRun(t, nil, testsuite.Program(t, "unshare", "util-linux"), "-n", "-m", "true"); err != nil {
		testsuite.Missing(t, "a domain controller needs its own network namespace, which this user cannot create: run the test as root")
	}

	d := &Domain{KDC: KDC{Realm: "LAB.EXAMPLE", dir: shortTempDir(t)}, Name: "LAB"}
	const address = "10.53.57.1"
	out := d.provisionDomain(t, tool, address)
	_, d.SID, _ = strings.Cut(out, "DOMAIN SID:")
	d.SID, _, _ = strings.Cut(strings.TrimSpace(d.SID), "\n")
	write(t, d.ConfigPath(), `[global]
 netbios name = DC1
 realm = %[1]s
 workgroup = %[2]s
 server role = active directory domain controller
 server services = rpc, ldap, cldap, kdc, winbindd
 interfaces = %[3]s/32
 bind interfaces only = yes
 ntlm auth = ntlmv2-only
 ldap server require strong auth = no
 kdc default domain supported enctypes = aes128-cts-hmac-sha1-96 aes256-cts-hmac-sha1-96
 private dir = %[4]s/private
 state directory = %[4]s/state
 cache directory = %[4]s/cache
 lock directory = %[4]s
 pid directory = %[4]s/pid
 binddns dir = %[4]s/bind-dns
 ncalrpc dir = %[4]s/ncalrpc
 ntp signd socket directory = %[4]s/signd
 usershare path = %[4]s/shares
 log file = %[4]s/log
%[5]s
[sysvol]
 path = %[4]s/state/sysvol
[netlogon]
 path = %[4]s/state/sysvol
`, d.Realm, d.Name, address, d.dir, strings.Join(settings, "\n"))

	for _, command := range []string{
		"domain passwordsettings set --complexity=off", "user create alice", "user create bob", "user create web", "spn add HTTP/localhost web",
		"group add clerks", "group addmembers clerks alice",
	} {
		args := strings.Fields(command)
		if strings.HasPrefix(command, "user create") {
			args = append(args, UserPassword)
		}
		d.RunTool(t, args...)
	}

	d.running = start(t, nil, testsuite.Program(t, "unshare", "util-linux"), "-n", "-m", "/bin/sh", "-c", fmt.Sprintf(
		"ip link set lo up && ip addr add %s/32 dev lo && mkdir -p /run/samba && mount -t tmpfs none /run/samba && exec %s -i -M single -s %s", address, samba, d.ConfigPath()))
	p := d.running
	d.commandPrefix = []string{testsuite.Program(t, "nsenter", "util-linux"), "-t", strconv.Itoa(p.cmd.Process.Pid), "-n", "-m"}
	d.writeClientConfig(t, address+":88")
	p.waitFor(t, "nobody can sign in", func() bool {
		args := append(d.NTLMAuthCommand(t)[1:], "--domain="+d.Name, "--username=alice", "--password="+UserPassword)
		_, err := TryRun(t, nil, d.commandPrefix[0], args...)
		return err == nil
	})

	d.URL = "ldap://" + d.forwardPort(t, p.cmd.Process.Pid, address+":389")
	d.TLSURL = "ldaps://" + d.forwardPort(t, p.cmd.Process.Pid, address+":636")
	return d
}

// forwardPort proxies a loopback port to address in the network namespace of process pid. It returns the
// loopback address.
func (d *Domain) forwardPort(t testing.TB, pid int, address string) string {
	t.Helper()
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", pid))
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)

	var all sync.WaitGroup
	all.Go(func() {
		for {
			near, err := ln.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer func() { _ = near.Close() }()
				far, err := dialWithin(namespace, address)
				if err != nil {
					return
				}
				defer func() { _ = far.Close() }()
				go func() { _, _ = io.Copy(far, near); _ = far.Close() }()
				_, _ = io.Copy(near, far)
			})
		}
	})

	t.Cleanup(func() { _ = ln.Close(); d.running.killGroup(); all.Wait(); _ = namespace.Close() })
	return ln.Addr().String()
}

// provisionDomain creates the domain's database and returns the output of samba-tool.
func (d *Domain) provisionDomain(t testing.TB, tool, address string) string {
	t.Helper()
	return Run(t, nil, testsuite.Program(t, "unshare", "util-linux"), "-n", tool, "domain", "provision",
		"--realm="+d.Realm, "--domain="+d.Name, "--server-role=dc", "--dns-backend=NONE",
		"--host-name=dc1", "--host-ip="+address, "--targetdir="+d.dir,
		"--option=interfaces="+address+"/32", "--option=bind interfaces only=yes", "--adminpass="+domainAdminPassword)
}

// RunTool runs a command of samba-tool, such as "user disable alice".
func (d *Domain) RunTool(t testing.TB, args ...string) {
	t.Helper()
	Run(t, nil, testsuite.Program(t, "samba-tool", "samba"), append(args, "--configfile="+d.ConfigPath())...)
}

// ApplyLDIF applies LDIF changes as the domain's administrator. A record without a changetype adds an entry.
func (d *Domain) ApplyLDIF(t testing.TB, ldif string) {
	t.Helper()
	write(t, d.filePath("change.ldif"), "%s", ldif)
	ldapmodify := testsuite.Program(t, "ldapmodify", "ldap-utils")
	Run(t, nil, ldapmodify, "-a", "-x", "-H", d.URL, "-D", "Administrator@"+d.Realm, "-w", domainAdminPassword,
		"-f", d.filePath("change.ldif"))
}

// NTLMAuthCommand returns the command line that runs ntlm_auth against this domain's winbindd.
func (d *Domain) NTLMAuthCommand(t testing.TB) []string {
	t.Helper()
	return append(slices.Clone(d.commandPrefix), testsuite.Program(t, "ntlm_auth", "winbind"), "--configfile="+d.ConfigPath())
}

// ConfigPath returns the path of the domain controller's smb.conf.
func (d *Domain) ConfigPath() string { return filepath.Join(d.dir, "etc", "smb.conf") }

// ExportKeytab exports the keys of a service.
func (d *Domain) ExportKeytab(t testing.TB, service string) []byte {
	t.Helper()
	file := d.filePath("keytab")
	_ = os.Remove(file) // the export would append to an existing file
	tool := testsuite.Program(t, "samba-tool", "samba")
	Run(t, nil, tool, "domain", "exportkeytab", file, "--principal="+service, "--configfile="+d.ConfigPath())
	data, err := os.ReadFile(file)
	require.NoError(t, err)
	return data
}
