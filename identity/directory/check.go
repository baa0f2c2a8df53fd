package directory

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/go-ldap/ldap/v3"
)

// Step is one entry in a check report: the test, its result and a suggested fix.
type Step struct {
	Step   string `json:"step"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail"`
	Fix    string `json:"fix,omitempty"`
}

const (
	// sampleSize is the maximum number of entries that a check counts.
	sampleSize = 1000
	// maxSkew is the clock skew that Kerberos (RFC 4120 §1.6) and account expiry checks tolerate.
	maxSkew = 5 * time.Minute
)

// lockoutAttribute matches the attributes that directories set after wrong passwords.
var lockoutAttribute = regexp.MustCompile(`(?i)pwdAccountLockedTime|lockoutTime|accountUnlockTime`)

// Check tests each server and the searches that a login needs, and returns a report. name is an optional user
// to look up. It does not use pooled connections.
func (d *Directory) Check(ctx context.Context, name string) []Step {
	var out []Step
	workingIndex := -1
	for i, s := range d.servers {
		steps, ok := d.checkServer(ctx, s)
		out = append(out, steps...)
		if ok && workingIndex < 0 {
			workingIndex = i
		}
	}
	if workingIndex < 0 {
		return out
	}

	probe := &Directory{
		cfg: d.cfg, ids: d.ids, members: d.members, base: d.base, slots: make(chan struct{}, 1), waiting: make(chan struct{}, 1),
	}
	s := d.servers[workingIndex]
	probe.servers = []*server{{url: s.url, address: s.address, name: s.name, tls: s.tls, startTLS: s.startTLS}}
	defer probe.Close()

	out = append(out, probe.checkUsers(ctx))
	if attribute := lockoutAttribute.FindString(d.cfg.UserFilter); attribute != "" {
		out = append(out, Step{
			"user_filter", true, "if it hides locked accounts, a stranger's wrong passwords can end a user's tokens, agents and API keys",
			fmt.Sprintf("take %s out of user_filter; a locked account gets no password login anyway", attribute),
		})
	}
	if d.cfg.GroupBase != "" {
		out = append(out, probe.checkGroups(ctx))
	}
	if name != "" {
		out = append(out, probe.checkPerson(ctx, name)...)
	}
	return out
}

// checkServer tests the connection to one LDAP server and compares its clock with the node's clock. It
// returns the test results and whether it could connect and bind.
func (d *Directory) checkServer(ctx context.Context, s *server) ([]Step, bool) {
	step := fmt.Sprintf("connect to %s", s.url)
	c, err := d.openConn(ctx, s, search, time.Now().Add(d.cfg.Timeout))
	if err != nil {
		detail, fix := explainConnectError(err, s)
		if _, ok := errors.AsType[*bindError](err); ok {
			step = fmt.Sprintf("bind at %s", s.url)
		}
		return []Step{{step, false, detail, fix}}, false
	}
	defer func() { _ = c.Close() }()

	transport := fmt.Sprintf("over TLS, with a certificate for %s", s.name)
	if !s.tls && !s.startTLS {
		transport = "in clear text, on this machine"
	}
	account := fmt.Sprintf("as %s", d.cfg.BindDN)
	if d.cfg.BindDN == "" {
		account = "without an account"
	}
	out := []Step{{step, true, fmt.Sprintf("%s, %s", transport, account), ""}}

	c.resetLimits(time.Now().Add(d.cfg.Timeout))
	root, err := c.Search(&ldap.SearchRequest{Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"currentTime"}})
	if err != nil || len(root.Entries) != 1 || root.Entries[0].GetAttributeValue("currentTime") == "" {
		return out, true // only Active Directory reports its time
	}
	serverTime, err := time.Parse("20060102150405.0Z", root.Entries[0].GetAttributeValue("currentTime"))
	if err != nil {
		return out, true
	}

	skew := d.cfg.Now().Sub(serverTime).Round(time.Second)
	clock := Step{fmt.Sprintf("clock of %s", s.url), skew.Abs() < maxSkew, fmt.Sprintf("this node's clock is %s ahead of it", skew), ""}
	if !clock.OK {
		clock.Fix = "synchronize both with one time server, or tickets and expiry dates are checked incorrectly"
	}
	return append(out, clock), true
}

// checkUsers counts users and checks that they have the login and ID attributes.
func (d *Directory) checkUsers(ctx context.Context) Step {
	step := d.count(ctx, "users", "user_base", d.cfg.UserBase, d.cfg.UserFilter, [][]string{d.cfg.Login[:1], d.ids})
	if step.OK {
		return step
	}
	if kind := d.detectType(ctx); kind != "" && kind != d.cfg.Type {
		step.Fix = fmt.Sprintf("%s; the server looks like the type %s, whose defaults may fit better", step.Fix, kind)
	}
	return step
}

// checkGroups counts groups and checks that the account can see the members of at least one group.
func (d *Directory) checkGroups(ctx context.Context) Step {
	step := d.count(ctx, "groups", "group_base", d.cfg.GroupBase, d.cfg.GroupFilter, [][]string{{d.cfg.GroupName}})
	if !step.OK {
		return step
	}

	withMembers := 0
	filter := "(&" + d.cfg.GroupFilter + "(|(" + strings.Join(d.members, "=*)(") + "=*)))"
	err := d.searchPaged(ctx, d.cfg.GroupBase, filter, []string{"1.1"}, 1, func(*ldap.Entry) { withMembers++ })
	if err == nil && withMembers == 0 {
		step.OK = false
		step.Detail = fmt.Sprintf("%s, but none lists members in %s", step.Detail, strings.Join(d.members, ", "))
		step.Fix = "set member_attribute to the attribute that the groups use, or let the account read that attribute"
	}
	return step
}

// count checks that the directory has entries below base that match filter and have the needed attributes.
// Each item of needed lists alternatives. step is the title of the result. field names the setting to fix if
// base does not exist.
func (d *Directory) count(ctx context.Context, step, field, base, filter string, needed [][]string) Step {
	n, usableCount := 0, 0
	var names []string
	for _, alternatives := range needed {
		names = append(names, strings.Join(alternatives, "/"))
	}

	err := d.do(ctx, search, func(c *conn, deadline time.Time) error {
		c.resetLimits(deadline)
		_, err := c.Search(&ldap.SearchRequest{BaseDN: base, Scope: ldap.ScopeBaseObject, Filter: "(objectClass=*)", Attributes: []string{"1.1"}})
		return err
	})
	if ldap.IsErrorWithCode(err, ldap.LDAPResultNoSuchObject) {
		return Step{step, false, fmt.Sprintf("%s does not exist, or the account may not see it", base), fmt.Sprintf("set %s to an existing DN; the directory's own base is often dc=example,dc=com", field)}
	}
	if err == nil {
		err = d.searchPaged(ctx, base, filter, slices.Concat(needed...), sampleSize, func(e *ldap.Entry) {
			n++
			for _, alternatives := range needed {
				if !slices.ContainsFunc(alternatives, func(attribute string) bool { return e.GetEqualFoldAttributeValue(attribute) != "" }) {
					return
				}
			}
			usableCount++
		})
	}

	switch {
	case err != nil:
		return Step{step, false, fmt.Sprintf("the search failed: %s", resultOf(err)), fmt.Sprintf("let %s read %s", d.cfg.BindDN, base)}
	case n == 0:
		return Step{step, false, fmt.Sprintf("nothing below %s matches %s", base, filter), "change the filter to match the entries, or let the account see them"}
	case usableCount == 0:
		return Step{
			step, false, fmt.Sprintf("%d entries were found, but none has %s", n, strings.Join(names, ", ")),
			"configure attributes that the entries have, or let the account read them",
		}
	case usableCount < n:
		return Step{
			step, true, fmt.Sprintf("%d of %d entries below %s; the others lack one of %s", usableCount, n, base, strings.Join(names, ", ")),
			"configure attributes that the entries have, or let the account read them",
		}
	case n >= sampleSize:
		return Step{step, true, fmt.Sprintf("at least %d below %s", n, base), ""}
	}
	return Step{step, true, fmt.Sprintf("%d below %s", n, base), ""}
}

// checkPerson looks up the named user as part of an LDAP connection test. The returned test results show any
// problem that would block the user's login or omit some of their groups.
func (d *Directory) checkPerson(ctx context.Context, name string) []Step {
	step := fmt.Sprintf("find %s", name)
	var e *Entry
	found, err := d.findUser(ctx, d.nameFilter(name))
	if err == nil {
		e, err = d.buildEntry(ctx, found)
	}
	switch {
	case errors.Is(err, ErrUnknownUser):
		return []Step{
			{step, false, "no user or more than one user has this name", fmt.Sprintf("look at user_base, user_filter and login_attributes (%s)", strings.Join(d.cfg.Login, ", "))},
		}
	case errors.Is(err, ErrRefused):
		return []Step{{step, false, err.Error(), "enable the account in the directory"}}
	case errors.Is(err, ErrTooManyGroups):
		return []Step{{step, false, fmt.Sprintf("the user is in more than %d groups, and can't sign in", MaxGroups), "narrow group_base or group_filter to the groups that give roles"}}
	case err != nil:
		return []Step{{step, false, "the directory did not answer", "try again"}}
	}

	names := make([]string, len(e.Groups))
	for i, g := range e.Groups {
		names[i] = g.Name
	}
	out := []Step{{step, true, fmt.Sprintf("%s, in %d groups: %s", e.DN, len(names), strings.Join(names, ", ")), ""}}
	if all, err := d.resolveGroups(ctx, found, maxNesting); err == nil && len(all) > len(e.Groups) && d.cfg.Nesting > 0 {
		out[0].Fix = fmt.Sprintf("%d more groups are nested deeper than %d levels and give no roles; raise group_nesting to include them", len(all)-len(e.Groups), d.cfg.Nesting)
	}

	step = fmt.Sprintf("password of %s", name)
	switch {
	case d.isPasswordExpired(found):
		out = append(out, Step{step, false, "the password has expired or was reset, and must be changed before the next login", "let the user change it in the directory; password_change_url adds a link to the login page"})
	case d.isLockedOut(found):
		out = append(out, Step{step, false, "the directory has locked the account after wrong passwords", "unlock the account in the directory, or wait until its lockout ends"})
	}
	return out
}

// explainConnectError describes a connection error and suggests a fix.
func explainConnectError(err error, s *server) (detail, fix string) {
	var name x509.HostnameError
	var authority x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	var dns *net.DNSError

	switch {
	case errors.As(err, &name) && len(name.Certificate.DNSNames)+len(name.Certificate.IPAddresses) == 0:
		return "the certificate has no subjectAltName, so it fits no server name",
			fmt.Sprintf("give the directory a certificate with the subjectAltName %s; in Samba, set tls certfile, tls keyfile and tls cafile in smb.conf", s.name)
	case errors.As(err, &name):
		return fmt.Sprintf("the certificate is not for %s but for %s", s.name, certNames(name.Certificate)), "use that name in urls, or set server_name to a name in the certificate"
	case strings.Contains(err.Error(), "x509: negative serial number"): // Samba's own certificate may have one; Go has no error type for it
		return "the certificate has a negative serial number, which RFC 5280 §4.1.2.2 forbids",
			fmt.Sprintf("give the directory a certificate with the subjectAltName %s; in Samba, set tls certfile, tls keyfile and tls cafile in smb.conf", s.name)
	case errors.As(err, &authority):
		return "the certificate was issued by an authority that this server doesn't know", "put that authority's certificate into certificates, as PEM"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("the certificate is valid from %s to %s, and the time here is %s",
				invalid.Cert.NotBefore.Format(time.RFC3339), invalid.Cert.NotAfter.Format(time.RFC3339), time.Now().Format(time.RFC3339)),
			"renew the certificate, or set this node's clock"
	case errors.As(err, &dns):
		return fmt.Sprintf("the name %s does not resolve to an address", dns.Name), "look at the name in urls, and at this node's DNS"
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf("nothing listens at %s", s.address), "start the directory, or set the port: 636 for ldaps://, 389 for ldap://"
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("no answer in time from %s", s.address), "look for a firewall between this node and the directory"
	}
	return explainRefusal(err)
}

// adReasons explains the detail codes that Active Directory adds to "invalid credentials" (MS-ERREF).
var adReasons = [...]struct{ code, text string }{
	{"data 525", "the account does not exist"}, {"data 52e", "the password is wrong"},
	{"data 533", "the account is disabled"}, {"data 701", "the account has expired"}, {"data 775", "the account is locked"},
}

func explainRefusal(err error) (detail, fix string) {
	var bindErr *bindError
	if !errors.As(err, &bindErr) {
		return err.Error(), "look at urls and start_tls: ldaps:// is TLS from the start, start_tls is for ldap://"
	}
	if errors.Is(err, ErrMustChange) {
		return fmt.Sprintf("the directory refuses bind_dn: %s", "the account must change its password first"), "give the account a password that does not expire, and set bind_password again"
	}
	if ldap.IsErrorAnyOf(err, ldap.LDAPResultStrongAuthRequired, ldap.LDAPResultConfidentialityRequired) {
		return "the directory accepts passwords only over TLS", "use ldaps:// in urls, or set start_tls"
	}
	if isServerFailure(bindErr.error) {
		return "no answer in time from the directory, which has taken the connection", "look at the directory's load and its log"
	}
	for _, r := range adReasons {
		if strings.Contains(bindErr.Error(), r.code) {
			return fmt.Sprintf("the directory refuses bind_dn: %s", r.text), "set bind_dn and bind_password to an account that may read the users"
		}
	}
	return fmt.Sprintf("the directory refuses bind_dn or its password: %s", resultOf(bindErr.error)), "set bind_dn (a whole distinguished name) and bind_password again"
}

func certNames(c *x509.Certificate) string {
	out := append([]string{}, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		out = append(out, ip.String())
	}
	return strings.Join(out, ", ")
}
