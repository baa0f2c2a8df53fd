// Package directory looks up and authenticates users in LDAP servers: OpenLDAP, 389 Directory Server,
// FreeIPA, Active Directory and Samba. It never writes.
//
// It finds a user by searching below the store's base. It verifies the password by binding as that user on a
// separate connection (RFC 4513 §5.1.3). Connections require TLS with server name verification, except on
// loopback. Referrals are not followed.
//
// A store has several servers, and the first working server is used. A failed server is retried after an
// increasing backoff. Connections are pooled and limited. Every call has a deadline, and an unhealthy store
// fails fast instead of queuing callers.
//
// Errors: ErrUnknownUser, ErrRefused, ErrMustChange, ErrTooManyGroups, ErrUnavailable and ErrBusy, wrapped with
// the cause. No error contains a password or entry data. A Directory is safe for concurrent use. Sizes are bytes.
//
// Sources: RFC 4511 to 4515, 2696 (paged results), 4530 (entryUUID); MS-ADTS;
// draft-behera-ldap-password-policy.
package directory

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-ldap/ldap/v3"

	"github.com/keyraft/keyraft/internal/validation"
)

// Errors returned by directory queries.
var (
	// ErrUnknownUser means that no entry, or more than one entry, has the name.
	ErrUnknownUser = errors.New("no user in the directory has this name")
	// ErrRefused means that the password is wrong or the user may not sign in.
	ErrRefused = errors.New("the directory refuses this login")
	// ErrUnusable is an ErrRefused for an entry that lacks an attribute or is too large, which may be a fault of the settings.
	ErrUnusable = fmt.Errorf("%w", ErrRefused)
	// ErrMustChange means that the password is right, but the directory demands a new password first.
	ErrMustChange = errors.New("the password must be changed in the directory first")
	// ErrTooManyGroups means that the user is in more than MaxGroups groups, or in more than the server returns.
	ErrTooManyGroups = errors.New("the user is in too many groups of the directory")
	// ErrUnavailable means that none of the store's servers responded.
	ErrUnavailable = errors.New("no directory server is available")
	// ErrBusy means that too many calls are waiting for a connection.
	ErrBusy = errors.New("too many logins wait for the directory")
)

// Config configures one directory. URLs, UserBase and Dial are required.
type Config struct {
	Type        string // one of Types; "": LDAP
	URLs        []string
	StartTLS    bool   // for ldap:// URLs
	ServerName  string // required in certificates; "": the URL's host
	Authorities *x509.CertPool

	BindDN, BindPassword string // the account for searches; "": anonymous

	UserBase   string
	UserFilter string
	Login      []string // attributes matched against the login name; the first gives the user name
	ID         string   // attribute that never changes
	Attributes []string // additional attributes to read

	GroupBase   string // "": no groups
	GroupFilter string
	GroupName   string
	Member      string // attribute that lists a group's members; "": the attributes of the type
	Nesting     int    // maximum depth of nested groups; 0: 5, negative: no nesting

	Timeout     time.Duration // per server and call; 0: 3 s
	Connections int           // concurrent logins and lookups; 0: 8

	// Dial connects to an address, host:port, that the store names.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Now  func() time.Time // nil: time.Now
}

// Entry is a user's entry in the directory.
type Entry struct {
	ID         string // never changes; hexadecimal where the attribute is binary
	DN         string
	Name       string              // value of the first Config.Login attribute
	SID        string              // Active Directory security identifier, S-1-5-21-…
	Created    time.Time           // by the server's clock; zero if it does not say
	Attributes map[string][]string // keyed by the names in Config.Attributes
	Groups     []Group             // direct and nested groups
}

// Group is a group of the directory.
type Group struct{ DN, Name string }

// Directory is a client for the LDAP servers of one user store.
type Directory struct {
	cfg     Config
	ids     []string // ID attributes; the first one that an entry has is used
	members []string // attributes that list a group's members
	base    *ldap.DN
	servers []*server
	slots   chan struct{}
	waiting chan struct{}
}

const (
	defaultTimeout     = 3 * time.Second
	defaultConnections = 8
	defaultNesting     = 5
	maxNesting         = 20
	// waitersPerSlot is the maximum number of waiting calls per connection.
	waitersPerSlot = 16
)

// New validates cfg and returns a Directory without connecting. An invalid setting gives a *validation.FieldError.
func New(cfg Config) (*Directory, error) {
	if cfg.Dial == nil {
		return nil, errors.New("directory: Config needs Dial")
	}

	p := presetFor(&cfg)
	cfg.setDefaults(p)
	d := &Directory{
		cfg: cfg, ids: p.ids, members: p.members, slots: make(chan struct{}, cfg.Connections),
		waiting: make(chan struct{}, cfg.Connections*waitersPerSlot),
	}

	var err error
	if d.base, err = ldap.ParseDN(cfg.UserBase); err != nil || len(d.base.RDNs) == 0 {
		return nil, validation.Errorf("user_base", "a distinguished name such as ou=people,dc=example,dc=com is needed")
	}
	for _, dn := range [...]struct{ field, value string }{{"group_base", cfg.GroupBase}} {
		if _, err := ldap.ParseDN(dn.value); err != nil {
			return nil, validation.Errorf(dn.field, "it is not a distinguished name")
		}
	}
	for _, f := range [...]struct{ field, value string }{{"user_filter", cfg.UserFilter}, {"group_filter", cfg.GroupFilter}} {
		if _, err := ldap.CompileFilter(f.value); err != nil {
			return nil, validation.Errorf(f.field, "must be a filter such as (objectClass=person) (RFC 4515)")
		}
	}

	for _, a := range [...]struct {
		field string
		names []string
	}{
		{"login_attributes", cfg.Login}, {"id_attribute", d.ids}, {"group_name_attribute", []string{cfg.GroupName}},
		{"member_attribute", d.members}, {"claim_mapping", cfg.Attributes},
	} {
		if slices.ContainsFunc(a.names, func(name string) bool { return !validAttribute(name) }) {
			return nil, validation.Errorf(a.field, "an attribute name must consist of letters, digits and hyphens")
		}
	}

	if len(cfg.URLs) == 0 || len(cfg.URLs) > maxServers {
		return nil, validation.Errorf("urls", "1 to %d URLs such as ldaps://dc1.example.com are needed", maxServers)
	}
	for _, raw := range cfg.URLs {
		s, err := d.parseServer(raw)
		if err != nil {
			return nil, err
		}
		d.servers = append(d.servers, s)
	}
	return d, nil
}

const maxServers = 16

// setDefaults fills unset fields from the preset p and the general defaults.
func (c *Config) setDefaults(p preset) {
	c.UserFilter = cmp.Or(c.UserFilter, p.users)
	c.GroupFilter = cmp.Or(c.GroupFilter, p.groups)
	c.GroupName = cmp.Or(c.GroupName, "cn")
	if len(c.Login) == 0 {
		c.Login = p.login
	}
	c.Nesting = cmp.Or(c.Nesting, defaultNesting)
	c.Nesting = min(c.Nesting, maxNesting)
	if c.Timeout <= 0 {
		c.Timeout = defaultTimeout
	}
	if c.Connections <= 0 {
		c.Connections = defaultConnections
	}
	if c.Now == nil {
		c.Now = time.Now
	}
}

func validAttribute(name string) bool {
	return name != "" && len(name) <= 128 && strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.;") == ""
}

// parseServer parses and validates one LDAP server URL.
func (d *Directory) parseServer(raw string) (*server, error) {
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "ldap" && u.Scheme != "ldaps" || u.Hostname() == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, validation.Errorf("urls", "%.100q is not a URL such as ldaps://dc1.example.com:636", raw)
	}

	s := &server{url: raw, name: d.cfg.ServerName, tls: u.Scheme == "ldaps"}
	s.name = cmp.Or(s.name, u.Hostname())
	port := u.Port()
	if port == "" {
		port = map[bool]string{true: ldap.DefaultLdapsPort, false: ldap.DefaultLdapPort}[s.tls]
	}
	s.address = net.JoinHostPort(u.Hostname(), port)

	s.startTLS = !s.tls && d.cfg.StartTLS
	if !s.tls && !s.startTLS && !isLoopback(u.Hostname()) {
		return nil, validation.Errorf("start_tls", "%.100q would send passwords in clear text: use ldaps://, or set start_tls", raw)
	}
	return s, nil
}

func isLoopback(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.Unmap().IsLoopback()
}

// Close closes the idle connections. Connections in use close when their call ends.
func (d *Directory) Close() {
	for _, s := range d.servers {
		s.close()
	}
}
