package directory_test

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keyraft/keyraft/identity/directory"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testPassword = testpeer.UserPassword

func dial(ctx context.Context, address string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// openDirectory connects to a real LDAP server.
func openDirectory(t *testing.T, s *testpeer.Directory, change func(*directory.Config)) *directory.Directory {
	t.Helper()
	cfg := directory.Config{
		URLs: []string{s.TLSURL}, ServerName: testpeer.LDAPName, Authorities: x509.NewCertPool(),
		BindDN: testpeer.ReaderDN, BindPassword: testpeer.ReaderPassword,
		UserBase: "ou=people," + testpeer.BaseDN, GroupBase: "ou=groups," + testpeer.BaseDN,
		Attributes: []string{"mail"}, Dial: dial, Timeout: testwait.Patience,
	}
	cfg.Authorities.AppendCertsFromPEM([]byte(s.CA))
	if change != nil {
		change(&cfg)
	}
	d, err := directory.New(cfg)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	return d
}

// TestOpenLDAP runs against a real slapd with ten thousand users.
func TestOpenLDAP(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := testpeer.StartLDAP(t, 10_000)
	d := openDirectory(t, s, nil)
	ctx := t.Context()

	alice, err := d.VerifyPassword(ctx, "alice", testPassword)
	require.NoError(t, err)
	var groups []string
	for _, g := range alice.Groups {
		groups = append(groups, g.Name)
	}
	slices.Sort(groups)
	assert.Equal(t, "alice", alice.Name)
	require.Len(t, alice.ID, 36)
	assert.Equal(t, []string{"alice@example.com"}, alice.Attributes["mail"])
	assert.Equal(t, []string{"circle", "employees", "everybody", "staff"}, groups)
	flat, err := openDirectory(t, s, func(c *directory.Config) { c.Nesting = -1 }).VerifyPassword(ctx, "alice", testPassword)
	require.NoError(t, err, "without nesting")
	assert.Len(t, flat.Groups, 1, "without nesting")
	again, err := d.ByID(ctx, alice.ID)
	require.NoError(t, err, "by id")
	assert.Equal(t, alice.DN, again.DN, "by id")
	last, err := d.VerifyPassword(ctx, "u10000@example.com", testPassword)
	require.NoError(t, err, "the last of many, by address")
	assert.Equal(t, "u10000", last.Name, "the last of many, by address")

	for name, c := range map[string]struct {
		user, password string
		want           error
	}{
		"a wrong password":    {"alice", "wrong", directory.ErrRefused},
		"no password":         {"alice", "", directory.ErrRefused},
		"a NUL":               {"alice", "\x00", directory.ErrRefused},
		"a huge password":     {"alice", strings.Repeat("x", 64<<10), directory.ErrRefused},
		"nobody":              {"mallory", testPassword, directory.ErrUnknownUser},
		"everybody":           {"*", testPassword, directory.ErrUnknownUser},
		"a filter":            {"*)(uid=*))(|(uid=*", testPassword, directory.ErrUnknownUser},
		"an objectClass":      {"alice)(objectClass=*", testPassword, directory.ErrUnknownUser},
		"an escaped star":     {`\2a`, testPassword, directory.ErrUnknownUser},
		"an escaped NUL":      {`alice\00`, testPassword, directory.ErrUnknownUser},
		"a name that is a DN": {"uid=alice,ou=people," + testpeer.BaseDN, testPassword, directory.ErrUnknownUser},
	} {
		e, err := d.VerifyPassword(ctx, c.user, c.password)
		assert.ErrorIs(t, err, c.want, name)
		assert.Nil(t, e, name)
	}

	const eve = "eve*)(cn=*"
	s.ApplyLDIF(t, "dn: uid="+eve+",ou=people,"+testpeer.BaseDN+"\nchangetype: add\nobjectClass: inetOrgPerson\nuid: "+eve+"\ncn: Eve\nsn: Eve\nuserPassword: "+testPassword+
		"\n\ndn: cn=lonely,ou=groups,"+testpeer.BaseDN+"\nchangetype: add\nobjectClass: groupOfNames\ncn: lonely\nmember: uid="+eve+",ou=people,"+testpeer.BaseDN+"\n")
	e, err := d.VerifyPassword(ctx, eve, testPassword)
	require.NoError(t, err, "somebody whose DN is a filter")
	require.Len(t, e.Groups, 1, "somebody whose DN is a filter")
	assert.Equal(t, "lonely", e.Groups[0].Name, "somebody whose DN is a filter")
	s.ApplyLDIF(t, "dn: uid=bob,ou=people,"+testpeer.BaseDN+"\nchangetype: modify\nreplace: mail\nmail: alice@example.com\n")
	_, err = d.VerifyPassword(ctx, "alice@example.com", testPassword)
	assert.ErrorIs(t, err, directory.ErrUnknownUser, "an address that two people have")
	_, err = openDirectory(t, s, func(c *directory.Config) { c.UserFilter = "(employeeType=chief)" }).VerifyPassword(ctx,
		"alice", testPassword)
	assert.ErrorIs(t, err, directory.ErrUnknownUser, "somebody whom the filter keeps out")
	_, err = openDirectory(t, s, func(c *directory.Config) { c.UserBase = "ou=groups," + testpeer.BaseDN }).VerifyPassword(ctx,
		"alice", testPassword)
	assert.ErrorIs(t, err, directory.ErrUnknownUser, "somebody outside of the base")
	_, err = openDirectory(t, s, func(c *directory.Config) { c.URLs, c.StartTLS = []string{s.URL}, true }).VerifyPassword(ctx,
		"alice", testPassword)
	assert.NoError(t, err, "StartTLS")
}

// TestFailsOverAndReturnsToRecoveredServer checks failover to another server, and that a recovered server is used again.
func TestFailsOverAndReturnsToRecoveredServer(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	one, two := testpeer.StartLDAP(t, 0), testpeer.StartLDAP(t, 0)
	var clock sync.Mutex
	now := time.Now()
	both := openDirectory(t, one, func(c *directory.Config) {
		c.URLs = []string{one.URL, two.URL}
		c.Now = func() time.Time { clock.Lock(); defer clock.Unlock(); return now }
	})
	pass := func(d time.Duration) { clock.Lock(); defer clock.Unlock(); now = now.Add(d) }
	login := func(what string) {
		t.Helper()
		_, err := both.VerifyPassword(t.Context(), "alice", testPassword)
		assert.NoError(t, err, what)
	}

	login("both are there")

	one.Kill()
	login("the first was killed")

	one.Start(t)
	two.Kill()
	pass(time.Minute)
	login("the first is back, the second was killed")

	one.Kill()
	_, err := both.VerifyPassword(t.Context(), "alice", testPassword)
	assert.ErrorIs(t, err, directory.ErrUnavailable, "with no server")

	one.Start(t)
	pass(time.Minute)
	login("one is back")
}

// TestNoPasswordGoesToUnverifiedServer checks that no password is sent to a server whose certificate does not verify.
func TestNoPasswordGoesToUnverifiedServer(t *testing.T) {
	testsuite.Join(t, "directories")
	t.Parallel()
	s := testpeer.StartLDAP(t, 0)
	for name, change := range map[string]func(*directory.Config){
		"another name":                func(c *directory.Config) { c.ServerName = "other.example.com" },
		"its address is not its name": func(c *directory.Config) { c.ServerName = "" },
		"an unknown authority":        func(c *directory.Config) { c.Authorities = x509.NewCertPool() },
		"another name by StartTLS": func(c *directory.Config) {
			c.URLs = []string{s.URL}
			c.StartTLS = true
			c.ServerName = "other.example.com"
		},
	} {
		_, err := openDirectory(t, s, change).VerifyPassword(t.Context(), "alice", testPassword)
		assert.ErrorIs(t, err, directory.ErrUnavailable, name)
	}
	_, err := directory.New(directory.Config{URLs: []string{"ldap://ldap.example.com"}, UserBase: testpeer.BaseDN, Dial: dial})
	var field *validation.FieldError
	require.ErrorAs(t, err, &field, "plain LDAP over the network")
	assert.Equal(t, "start_tls", field.Field, "plain LDAP over the network")
}

// TestCallsToHostileServerReturnInTime checks that calls to a malicious or hanging server return in time, and fail
// immediately when capacity is exhausted.
func TestCallsToHostileServerReturnInTime(t *testing.T) {
	t.Parallel()
	for name, serve := range map[string]func(net.Conn){
		"one that says nothing": func(c net.Conn) { _, _ = io.Copy(io.Discard, c) },
		"one that hangs up":     func(net.Conn) {},
		"a length without end": func(c net.Conn) {
			_, _ = c.Write([]byte{0x30, 0x84, 0x7f, 0xff, 0xff, 0xff, 0x04, 0x84, 0x7f, 0xff, 0xff, 0xf0})
			writeForever(c)
		},
		"nesting without end": func(c net.Conn) { _, _ = c.Write([]byte(strings.Repeat("\x30\x80", 1<<16))); writeForever(c) },
		"no LDAP":             func(c net.Conn) { _, _ = c.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			var serving sync.WaitGroup
			serving.Go(func() {
				for {
					c, err := ln.Accept()
					if err != nil {
						return
					}
					serving.Go(func() { defer func() { _ = c.Close() }(); serve(c) })
				}
			})

			d, err := directory.New(directory.Config{
				URLs: []string{"ldap://" + ln.Addr().String()}, UserBase: testpeer.BaseDN, Dial: dial, Timeout: 200 * time.Millisecond, Connections: 1,
			})
			require.NoError(t, err)

			var callers sync.WaitGroup
			for range 40 {
				callers.Go(func() {
					if _, err := d.VerifyPassword(t.Context(), "alice", testPassword); !errors.Is(err, directory.ErrBusy) {
						assert.ErrorIs(t, err, directory.ErrUnavailable)
					}
				})
			}
			callers.Wait()

			d.Close()
			_ = ln.Close()
			serving.Wait()
		})
	}
}

func TestCheckDoesNotBlameThePasswordForASilentServer(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0") // the kernel takes connections, and nobody reads them
	require.NoError(t, err)
	defer func() { _ = ln.Close() }()
	d, err := directory.New(directory.Config{
		URLs: []string{"ldap://" + ln.Addr().String()}, UserBase: testpeer.BaseDN, Dial: dial, Timeout: 200 * time.Millisecond,
		BindDN: "cn=reader", BindPassword: testPassword,
	})
	require.NoError(t, err)
	defer d.Close()

	report := fmt.Sprint(d.Check(t.Context(), ""))

	assert.Contains(t, report, "no answer in time")
	assert.NotContains(t, report, "bind_dn")
}

func writeForever(c net.Conn) {
	for block := make([]byte, 1<<16); ; {
		if _, err := c.Write(block); err != nil {
			return
		}
	}
}

func TestSID(t *testing.T) {
	t.Parallel()
	raw := []byte{1, 5, 0, 0, 0, 0, 0, 5, 21, 0, 0, 0, 1, 0, 0, 0, 2, 0, 0, 0, 3, 0, 0, 0, 0x50, 4, 0, 0}
	assert.Equal(t, "S-1-5-21-1-2-3-1104", directory.FormatSID(raw))
	assert.Empty(t, directory.FormatSID(raw[:27]), "a part of one passes for one")
	assert.Empty(t, directory.FormatSID(nil), "a part of one passes for one")
}

// FuzzFilters checks that user input cannot change the filter's structure and appears only as the name.
func FuzzFilters(f *testing.F) {
	for _, seed := range []string{"alice", "*", "*)(uid=*))(|(uid=*", `\00`, `\2a`, ")(objectClass=*", "\x00", "ä", "\xff", `\`} {
		f.Add(seed)
	}
	d, err := directory.New(directory.Config{URLs: []string{"ldaps://x"}, UserBase: testpeer.BaseDN, Dial: dial, Login: []string{"uid"}})
	require.NoError(f, err)
	f.Fuzz(func(t *testing.T, name string) {
		filter := d.FilterForName(name)
		packet, err := ldap.CompileFilter(filter)
		require.NoError(t, err, "%q", filter)
		require.Len(t, packet.Children, 1, "%q", filter)
		assert.EqualValues(t, ldap.FilterEqualityMatch, packet.Children[0].Tag)
		assert.Equal(t, name, packet.Children[0].Children[1].Data.String())
	})
}
