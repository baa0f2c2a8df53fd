package fsm

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// newFilledNode returns a node with rows in every table.
func newFilledNode(t testing.TB) *testNode {
	t.Helper()
	n := newBootedNode(t)
	fillTables(n)
	return n
}

func fillTables(n *testNode) {
	n.must(issueOpaqueCommand("o"))
	n.must(consumeCode("used"))
	n.must(&command.PutClient{Client: &state.Client{Tenant: "default", Id: "long-lived", AccessTokenLifetime: 7200}})

	user := testUser("u1", "alice")
	user.EmailKey = "alice@example.com"
	alice := n.must(&command.PutUser{User: user}).Generation
	session := testSession("of-u1", "cookie")
	session.AddSAMLLogin(&state.SAMLLogin{Provider: "p1", Subject: "alice"})
	n.must(&command.PutSession{Session: session, UserGeneration: alice})
	n.must(&command.PutConsent{Consent: testConsent("read")})
	n.must(&command.PutCredential{Credential: testCredential("u1", "p1", "passkey")})
	n.must(attemptCommand("u1", false))

	app := n.View().Client("default", "app")
	n.must(&command.Redeem{
		Authorization: &state.Authorization{
			Tenant: "default", ClientId: "app", User: "u1", Subject: "u1", Session: "of-u1", Sector: "app.example", Grant: "g1",
		},
		Family:  &state.RefreshFamily{Id: "g1", Hash: digest("r1"), ExpiresAt: seconds(600), Offline: true},
		Decided: &command.Decided{Client: app.GetGeneration(), Tenant: 1},
	})

	device, backchannel := startDevice("d1", "BCDF"), startBackchannel("b1")
	app = n.View().Client("default", "app")
	device.Request.ClientGeneration = app.GetGeneration()
	backchannel.Request.ClientGeneration = app.GetGeneration()
	n.must(device)
	n.must(backchannel)

	n.must(&command.PutSigningKey{Key: signingKey("k1", "ES256")})
	n.must(&command.PutSigningKey{Key: signingKey("k2", "ES256")})
	n.must(&command.PutJoinToken{Hash: digest("j"), Token: &state.JoinToken{ExpiresAt: t0 + 60_000}})
	n.must(&command.PutGateway{Gateway: &state.Gateway{Id: "g", Credential: digest("g")}})
	n.must(&command.PutGatewayInstance{Instance: &state.GatewayInstance{Id: "i", Gateway: "g", Status: state.InstanceActive}})
	n.must(revocation("subject", "alice", seconds(-1), seconds(600)))
	n.must(revocation("token", "j1", 0, seconds(600)))

	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "clerk"}})
	n.must(&command.AppendAudit{Tenant: "default", Rows: [][]byte{[]byte(`{"actor":"a"}`)}})
	n.must(&command.PutGroup{Group: &state.Group{Tenant: "default", Name: "staff", Roles: []string{"clerk"}}})
	n.must(&command.PutScope{Scope: &state.Scope{Tenant: "default", Name: "read", Roles: []string{"clerk"}}})
	n.must(&command.PutTrustedIssuer{Issuer: testIssuer("https://idp.example", 0)})
	n.must(&command.ClaimSubject{Tenant: "default", Subject: "job", Issuer: "https://idp.example"})

	n.must(&command.PutKeyManager{KeyManager: keyManager("okta")})
	m := n.View().KeyManager("default", "okta")
	n.must(&command.PutKeyManagerKeys{Keys: &state.KeyManagerKeys{Tenant: "default", Name: "okta", Id: m.GetId(), Jwks: []byte("{}")}})
	n.must(&command.PutAPI{Api: api("orders", "okta", m.GetId()), Documentation: &state.APIDocumentation{Document: []byte("x")}})
	n.must(&command.PutAPI{
		Api: &state.API{
			Tenant: "default", Name: "open", EveryKeyManager: true, NormalAudience: []string{"open"},
			Subscription: state.Open,
		},
	})

	n.must(&command.PutUserStore{Store: userStore("CORP")})
	n.must(&command.PutIdentityProvider{Provider: identityProvider("corp")})
	n.must(&command.PutServiceProvider{Provider: serviceProvider("urn:wiki")})
	n.must(&command.PutScimSource{Source: scimSource("hr")})
	leaver := scimUser("leaver", "leaver", true)
	leaver.Store = "p1"
	leaver.StoreUser = "subject"
	n.must(&command.PutUser{User: leaver})

	n.must(&command.PutCrossAppRule{Rule: crossAppRule("chat", "app")})
	n.must(useOf("app", app.GetCreatedAt(), "", t0))
	n.must(providerLogin("default", "u1", "l1"))
	n.must(signalStream("default"))
	n.must(putWebhook("default", "crm", 0))
	n.must(&command.PutOwnership{Ownership: ownership("Client/app")})

	n.must(&command.PutApplication{Application: testApplication("deleted")})
	n.must(&command.RequestSubscription{Tenant: "default", Api: "orders", Application: "deleted"})
	n.must(&command.DeleteApplication{Tenant: "default", Id: "deleted"})
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: "deleted"}})
	n.must(&command.DeleteRole{Tenant: "default", Name: "deleted"})
	n.must(&command.PutKerberosRealm{Realm: kerberosRealm("EXAMPLE.COM")})

	n.must(&command.PutApplication{Application: testApplication("a1")})
	n.changeApplication("a1", func(app *state.Application) { app.Groups = append(app.Groups, "leaving") })
	n.changeApplication("a1", func(app *state.Application) { app.Groups = app.GetGroups()[:len(app.GetGroups())-1] })
	n.must(putAPIKeyCommand("key1"))
	n.must(putAPIKeyCommand("key2"))
	n.must(&command.ReviewAPIKeys{Tenant: "default", Limit: 1})
	n.must(&command.PutApplicationKey{Key: applicationKey("k1", "okta", m.GetId())})
	n.must(&command.DeleteApplicationKey{Tenant: "default", Application: "a1", Id: "k1"})
	n.must(&command.PutApplicationKey{Key: applicationKey("k2", "okta", m.GetId())})

	n.must(&command.PutAPI{Api: &state.API{Tenant: "default", Name: "closed", EveryKeyManager: true,
		Audience: []string{"closed"}, NormalAudience: []string{"closed"}}})
	n.must(&command.RequestSubscription{Tenant: "default", Api: "closed", Application: "a1"})
	n.must(&command.PutPlan{Plan: testPlan("gold")})
	n.must(&command.PutAPI{Api: apiWithPlans("gold")})
	n.must(recordCalls(0, 1, callsAt(t0/1000-3600, 1), callsAt(t0/1000, 1)))

	n.applyWithKey(&command.PutTenant{Tenant: &state.Tenant{Id: "acme", Hosts: []string{"login.acme.example"}}}, "k", "b")
	n.must(tenantToken("acme", "ops"))
	n.must(idJAGRouteCommand())
	n.must(revocation("client", "gone", 0, seconds(600)))
	edge := n.View().Gateway("g")
	n.must(&command.PutGateway{Gateway: &state.Gateway{Id: "g", Credential: digest("g2")}, Expect: edge.GetGeneration()})

	n.must(initialToken(2))
	n.must(registerCommand("own"))
	n.must(documentTenant(0, "a.example"))
	n.must(documentCommand("https://a.example/c", 0))

	native := client("native")
	native.RedirectUris = []string{"com.example.app:/cb"}
	n.must(&command.PutClient{Client: native})
	n.must(agentCommand("planner"))
	n.mustStartChild("planner", "helper")
}

// blockBoundaries returns the offsets between the blocks of a snapshot stream, and the tables it contains.
func blockBoundaries(t *testing.T, stream []byte) (ends []int, seen map[byte]bool) {
	t.Helper()
	seen = map[byte]bool{}
	at := len(snapMagic) + 4
	ends = append(ends, 0, at)
	at += int(binary.BigEndian.Uint32(stream[at-4:]))
	ends = append(ends, at)
	for {
		size := int(binary.BigEndian.Uint32(stream[at:]))
		at += 4
		if size == 0 {
			return append(ends, at, at+8), seen
		}
		seen[stream[at]] = true
		at += size
		ends = append(ends, at)
		at += 4 + int(binary.BigEndian.Uint32(stream[at:]))
		ends = append(ends, at)
	}
}

// TestEveryTableIsInTheSnapshot checks that a snapshot contains rows of every table.
func TestEveryTableIsInTheSnapshot(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	n.addPopularAPI().must(deletePopular()) // the filled node has no change under way, which would refuse restores
	n.must(n.fillAuditBlock(t, "default"))
	n.must(&command.PutOwnership{Ownership: ownership("Role/counted")})
	n.must(scimGroup("sales", "trade", n.addLargeGroup()))
	_, seen := blockBoundaries(t, n.snapshot())
	for _, table := range state.Tables() {
		assert.True(t, seen[table.Number], "table %q (%#x) is not in the snapshot; add a row to the test state above", table.Name, table.Number)
	}
}

// TestSnapshotRoundTrip checks that a restored node has the source's state, without deleted rows or its own
// former state. Both nodes must then behave the same.
func TestSnapshotRoundTrip(t *testing.T) {
	t.Parallel()
	a, b := newFilledNode(t), newDiskNode(t)
	b.must(bootstrap())
	b.must(&command.PutClient{Client: client("only here")})
	b.must(&command.PutGateway{Gateway: &state.Gateway{Id: "g2", Credential: digest("g2")}})
	stale := b.View()
	a.must(&command.DeleteGateway{Id: "g"})

	stream := a.snapshot()
	h, rows, err := InspectSnapshot(bytes.NewReader(stream))
	want := (Header{
		Cluster: "c1", Generation: 1, Index: a.index, Term: 1, Epoch: 1, Head: a.View().Head(),
		FeatureLevel: command.Level, Clock: t0, TakenAt: t0,
	})
	assert.Equal(t, want, h)
	assert.NoError(t, err)
	if want := int64(strings.Count(a.dump(), "\n")); rows != want {
		t.Errorf("%d rows in the stream, %d in the store", rows, want)
	}

	p, err := ReadHeader(bytes.NewReader(stream[:200]))
	require.NoError(t, err, "peek")
	assert.Equal(t, h, p, "peek")

	b.mustRestore(bytes.NewReader(stream))
	assert.Equal(t, b.dump(), a.dump(), "restored")
	assert.Equal(t, b.mustChecksum(), a.mustChecksum(), "restored")
	assert.NoError(t, b.View().CheckMemory())
	assert.NotSame(t, stale, b.View(), "the observer was not told of the restored state")
	assert.Same(t, b.View(), b.seen[len(b.seen)-1], "the observer was not told of the restored state")
	assert.NotNil(t, stale.Client("default", "only here"), "a view that a request still holds has changed under it")

	for _, n := range []*testNode{a, b} {
		n.must(&command.PutClient{Client: client("after")})
	}
	assert.Equal(t, b.View().Applied(), a.View().Applied(), "the nodes part after the restore")

	left, _ := filepath.Glob(filepath.Join(b.dir, "db-*"))
	assert.Equal(t, []string{filepath.Join(b.dir, storeName(2))}, left, "stores after the restore")

	require.NoError(t, b.Close())
	err = b.open()
	require.NoError(t, err)
	assert.Equal(t, a.mustChecksum(), b.mustChecksum())
}

// TestDamagedSnapshotsChangeNothing checks that a truncated or corrupted stream is rejected and leaves the state, files
// and view unchanged.
func TestDamagedSnapshotsChangeNothing(t *testing.T) {
	t.Parallel()
	stream := newFilledNode(t).snapshot()
	buffer := bufio.NewReaderSize(nil, snapshotBuffer) // or each call would allocate one
	inspect := func(stream []byte) error {
		buffer.Reset(bytes.NewReader(stream))
		_, _, err := InspectSnapshot(buffer)
		return err
	}

	for i := range stream {
		if err := inspect(stream[:i]); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("cut at %d of %d: %v", i, len(stream), err)
		}

		bad := bytes.Clone(stream)
		bad[i] ^= 0x10
		if err := inspect(bad); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("flipped at %d of %d: %v", i, len(stream), err)
		}
	}

	n := newEmptyNode(t)
	n.must(bootstrap())
	view, dump := n.View(), n.dump()
	refuse := func(what string, at int, bad []byte) {
		t.Helper()
		require.Error(t, n.Restore(bytes.NewReader(bad)), "%s at %d was restored", what, at)
		require.Same(t, view, n.View(), "%s at %d changed the node", what, at)
		require.Equal(t, dump, n.dump())
		require.NoError(t, n.haltedBy())
		names, err := n.opts.FS.List(n.dir)
		require.NoError(t, err, "%s %d", what, at)
		require.Equal(t, []string{storeName(1)}, names)
	}

	ends, _ := blockBoundaries(t, stream)
	for _, at := range ends {
		refuse("cut", at, stream[:at])
		bad := bytes.Clone(stream)
		bad[at] ^= 1
		refuse("flipped", at, bad)
	}

	refuse("two streams", 0, append(bytes.Clone(stream), stream...))
	n.mustRestore(bytes.NewReader(stream))
}

// forgeSnapshot returns a snapshot stream with the given header and rows and a valid checksum.
func forgeSnapshot(t *testing.T, h Header, rows [][2][]byte) []byte {
	t.Helper()
	var buf bytes.Buffer
	out := newChecksumWriter(&buf)
	_, _ = out.Write(h.appendTo(nil))
	for _, r := range rows {
		_, _ = out.Write(appendRow(nil, r[0], r[1]))
	}
	require.NoError(t, out.writeTrailer(uint64(len(rows))))
	return buf.Bytes()
}

func (n *testNode) rows() (rows [][2][]byte) {
	n.t.Helper()
	err := n.db.Scan(nil, nil, func(k, v []byte) error {
		rows = append(rows, [2][]byte{bytes.Clone(k), bytes.Clone(v)})
		return nil
	})
	require.NoError(n.t, err)
	return rows
}

// TestForgedSnapshotsAreRejected tests snapshots with a valid checksum whose header does not match their content.
func TestForgedSnapshotsAreRejected(t *testing.T) {
	t.Parallel()
	a := newFilledNode(t)
	rows, good := a.rows(), headerOf(a.View())
	n := newEmptyNode(t)
	n.must(bootstrap())
	before := n.dump()

	for name, change := range map[string]func(h *Header, rows [][2][]byte) [][2][]byte{
		"another index":     func(h *Header, r [][2][]byte) [][2][]byte { h.Index++; return r },
		"another term":      func(h *Header, r [][2][]byte) [][2][]byte { h.Term++; return r },
		"another cluster":   func(h *Header, r [][2][]byte) [][2][]byte { h.Cluster = "c2"; return r },
		"a lower head":      func(h *Header, r [][2][]byte) [][2][]byte { h.Head--; return r },
		"another epoch":     func(h *Header, r [][2][]byte) [][2][]byte { h.Epoch++; return r },
		"a later clock":     func(h *Header, r [][2][]byte) [][2][]byte { h.Clock++; return r },
		"a newer level":     func(h *Header, r [][2][]byte) [][2][]byte { h.FeatureLevel = command.Level + 1; return r },
		"a lower level":     func(h *Header, r [][2][]byte) [][2][]byte { h.FeatureLevel = 0; return r },
		"no position":       func(_ *Header, r [][2][]byte) [][2][]byte { return r[1:] },
		"no counters":       func(_ *Header, r [][2][]byte) [][2][]byte { return append(r[:1], r[2:]...) },
		"a row twice":       func(_ *Header, r [][2][]byte) [][2][]byte { return append(r, r[len(r)-1]) },
		"rows out of order": func(_ *Header, r [][2][]byte) [][2][]byte { slices.Reverse(r); return r },
		"a damaged client": func(_ *Header, r [][2][]byte) [][2][]byte {
			for i := range r {
				if r[i][0][0] == 0x03 {
					r[i][1] = []byte{0xff}
				}
			}
			return r
		},
	} {
		h := good
		changed := change(&h, slices.Clone(rows))

		err := n.Restore(bytes.NewReader(forgeSnapshot(t, h, changed)))
		require.Error(t, err, name)
		assert.NotContains(t, err.Error(), "not empty", name)
		require.Equal(t, before, n.dump(), "%s: the node changed", name)
	}

	n.mustRestore(bytes.NewReader(forgeSnapshot(t, good, rows)))
}

// TestAnEntryBelowARestoreHaltsTheNode checks that a snapshot with an index above the log's does not make the
// node skip later commands.
func TestAnEntryBelowARestoreHaltsTheNode(t *testing.T) {
	t.Parallel()
	a, n := newFilledNode(t), newEmptyNode(t)
	n.must(bootstrap())
	n.mustRestore(bytes.NewReader(a.snapshot()))
	oldEntry := entry(n.header(), mustEncode(t, consumeCode("x"), key("k"), [8]byte{}, false))
	assert.Nil(t, n.Apply(2, 1, oldEntry), "the results of an entry below the restored index")
	assert.Error(t, n.haltedBy(), "the node must halt")
}

// TestFailureAtTheSwapHaltsTheNode checks that a restore that fails at or after the rename halts instead of
// returning an error. The next start must find the complete old or new state.
func TestFailureAtTheSwapHaltsTheNode(t *testing.T) {
	t.Parallel()
	failed := errors.New("disk is gone")
	for name, swap := range map[string]func(dir, name string) error{
		"before the rename": func(string, string) error { return failed },
		"after the rename":  func(dir, name string) error { return errors.Join(setCurrent(dir, name), failed) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, n := newFilledNode(t), newEmptyNode(t)
			n.must(bootstrap())
			require.NoError(t, n.Flush())
			want, view := n.mustChecksum(), n.View()
			if strings.HasPrefix(name, "after") {
				want = a.mustChecksum()
			}
			stream := a.snapshot()

			n.swap = swap
			err := n.Restore(bytes.NewReader(stream))
			assert.NoError(t, err, "Restore returned %v: raft would go on with the old state", err)
			require.ErrorIs(t, n.haltedBy(), failed, "halt")

			r := n.Apply(n.index+1, 1, entry(n.header(), mustEncode(t, consumeCode("x"), key("k"), [8]byte{}, false)))
			assert.Nil(t, r, "a halted node goes on")
			assert.Same(t, view, n.View(), "a halted node goes on")
			assert.Error(t, n.Restore(bytes.NewReader(stream)), "a halted node restores once more")

			require.NoError(t, n.Close())
			require.NoError(t, n.open())
			assert.Equal(t, want, n.mustChecksum(), "after the restart the state is neither the old nor the new one")

			n.mu.Lock()
			n.halts = nil // another process
			n.mu.Unlock()
			r = n.Apply(n.index, 1, nil)
			assert.Nil(t, r, "the entry at the restored index is not passed over")
			assert.NoError(t, n.haltedBy(), "the entry at the restored index is not passed over")
			n.must(consumeCode("goes on"))
		})
	}
}

// TestASnapshotIgnoresLaterEntries checks that a snapshot contains the state from when it was taken.
func TestASnapshotIgnoresLaterEntries(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	want := n.snapshot()
	s, err := n.Snapshot(t0)
	require.NoError(t, err)
	defer s.Release()
	n.must(&command.DeleteClient{Tenant: "default", Id: "app"})
	var out bytes.Buffer
	_, err = s.WriteTo(&out)
	require.NoError(t, err)
	assert.True(t, bytes.Equal(out.Bytes(), want))
}

// TestSnapshotEndsWithItsStore checks that a snapshot does not wait forever for a flush when a restore closes
// its store.
func TestSnapshotEndsWithItsStore(t *testing.T) {
	t.Parallel()
	n := newFilledNode(t)
	s, err := n.Snapshot(t0)
	require.NoError(t, err)
	defer s.Release()
	s.flushed = make(chan struct{}) // a flush that was dropped
	_, err = s.WriteTo(writerFunc(func(p []byte) (int, error) { return len(p), nil }))
	assert.NoError(t, err)
	n.mustRestore(bytes.NewReader(n.snapshot()))
	_, err = s.WriteTo(&bytes.Buffer{})
	assert.Error(t, err, "a snapshot of a closed store was streamed")
	full := errors.New("no space")
	s2, err := n.Snapshot(t0)
	require.NoError(t, err)
	defer s2.Release()
	_, err = s2.WriteTo(writerFunc(func([]byte) (int, error) { return 0, full }))
	assert.ErrorIs(t, err, full)
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// TestFirstVersionOpens checks that the log, snapshot and data folder written by the first version still open
// and give the same state (I8).
func TestFirstVersionOpens(t *testing.T) {
	dir := filepath.Join("testdata", "v1")
	sum, err := os.ReadFile(filepath.Join(dir, "checksum"))
	require.NoError(t, err)
	dump, err := os.ReadFile(filepath.Join(dir, "dump"))
	require.NoError(t, err)
	check := func(what string, n *testNode) {
		t.Helper()
		got := n.mustChecksum()
		assert.Equal(t, strings.TrimSpace(string(sum)), got, "%s: %s %s", what, sum, dump)
		assert.Equal(t, string(dump), n.dump(), what)
		assert.NoError(t, n.View().CheckMemory(), what)
	}
	log := readHex(t, filepath.Join(dir, "log"))
	n := newEmptyNode(t)
	for len(log) > 0 {
		size := int(binary.BigEndian.Uint32(log))
		n.applyRaw(log[4 : 4+size])
		log = log[4+size:]
	}
	check("log", n)

	n = newEmptyNode(t)
	n.mustRestore(bytes.NewReader(readHex(t, filepath.Join(dir, "snapshot"))))
	check("snapshot", n)

	folder := t.TempDir()
	require.NoError(t, os.CopyFS(folder, os.DirFS(filepath.Join(dir, "folder"))))
	n = openNodeIn(t, folder, smallStoreOptions())
	check("data folder", n)
	n.must(consumeCode("goes on"))
}
