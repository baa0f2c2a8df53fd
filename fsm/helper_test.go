package fsm

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/storage"
)

func TestMain(m *testing.M) {
	// 40 checks are enough for these tests and fast under -race. Set RAPID_CHECKS for a longer search.
	if err := flag.Set("rapid.checks", cmp.Or(os.Getenv("RAPID_CHECKS"), "40")); err != nil {
		panic(err)
	}
	goleak.VerifyTestMain(m)
}

// t0 is the cluster time of every test's first entry: a whole minute.
const t0 = int64(1_700_000_040_000)

// largeElapsed is an elapsed time for which the clock is never clamped.
const largeElapsed = 1 << 39

// testNode wraps an FSM and applies entries to it.
type testNode struct {
	*FSM
	t     testing.TB
	dir   string
	opts  storage.Options
	index uint64
	now   int64 // the leader's clock

	mu    sync.Mutex
	halts []error
	seen  []*state.View // only the first ones, because each keeps its rows in memory
}

func smallStoreOptions() storage.Options {
	return storage.Options{MemTableBytes: 256 << 10, CacheBytes: 1 << 20}
}

// openNodeIn opens an FSM in dir. When the test ends, it checks the lookups and kills the FSM.
func openNodeIn(t testing.TB, dir string, o storage.Options) *testNode {
	t.Helper()
	n := &testNode{t: t, dir: dir, opts: o, now: t0}
	require.NoError(t, n.open())
	t.Cleanup(func() {
		if err := n.View().CheckLookups(); !errors.Is(err, storage.ErrClosed) && n.haltedBy() == nil {
			assert.NoError(t, err, "the lookups after the test")
		}
		_ = n.Kill()
	})
	return n
}

func (n *testNode) open() error {
	f, err := Open(Config{
		Dir: n.dir, Storage: n.opts, Logger: slog.New(slog.DiscardHandler),
		Halt: func(err error) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.halts = append(n.halts, err)
		},
		Observe: func(v *state.View) {
			if len(n.seen) < 10 {
				n.seen = append(n.seen, v)
			}
		},
	})
	if err == nil {
		n.FSM = f
		n.index = f.View().Index()
	}
	return err
}

// newEmptyNode returns a node whose store is in memory.
func newEmptyNode(t testing.TB) *testNode {
	t.Helper()
	o := smallStoreOptions()
	o.FS = vfs.NewMem()
	return openNodeIn(t, t.TempDir(), o)
}

// newDiskNode returns an empty node for a test that looks at its files.
func newDiskNode(t testing.TB) *testNode {
	t.Helper()
	return openNodeIn(t, t.TempDir(), smallStoreOptions())
}

// newBootedNode returns a bootstrapped node with the tenant "default" and the client "app".
func newBootedNode(t testing.TB) *testNode {
	t.Helper()
	return newNodeAtLevel(t, command.Level)
}

// newNodeAtLevel is newBootedNode for a test of how an older log replays, or of the rise from its level.
func newNodeAtLevel(t testing.TB, level uint32) *testNode {
	t.Helper()
	n := newEmptyNode(t)
	n.must(bootstrapAtLevel(level))
	n.must(&command.PutClient{Client: client("app")})
	return n
}

// haltedBy returns the error that halted the node, or nil.
func (n *testNode) haltedBy() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	assert.LessOrEqual(n.t, len(n.halts), 1, "%v", n.halts)
	if len(n.halts) == 0 {
		return nil
	}
	return n.halts[0]
}

func (n *testNode) header() command.Header {
	return command.Header{Stamp: n.now, Elapsed: largeElapsed, Epoch: n.View().Epoch()}
}

// do applies one entry of these commands at the next index.
func (n *testNode) do(cmds ...command.Command) []command.Result {
	n.t.Helper()
	envelopes := make([][]byte, len(cmds))
	for i, c := range cmds {
		envelopes[i] = mustEncode(n.t, c, key(fmt.Sprint(n.index+1, i)), [8]byte{}, false)
	}
	return n.applyRaw(entry(n.header(), envelopes...))
}

func (n *testNode) applyRaw(data []byte) []command.Result {
	n.t.Helper()
	n.index++
	r := n.Apply(n.index, 1, data)
	if err := n.haltedBy(); err != nil {
		n.t.Fatalf("entry %d halted the node: %v", n.index, err)
	}
	return r
}

func (n *testNode) applyOne(c command.Command) command.Result {
	n.t.Helper()
	return n.do(c)[0]
}

// must applies one command that has to be accepted.
func (n *testNode) must(c command.Command) command.Result {
	n.t.Helper()
	r := n.applyOne(c)
	require.Equal(n.t, command.Accepted, r.Reject, "%T", c)
	return r
}

// mustReject applies c and checks that it is rejected with want and changes nothing.
func (n *testNode) mustReject(c command.Command, want command.Reject) {
	n.t.Helper()
	before := n.dump()
	assert.Equal(n.t, want, n.applyOne(c).Reject, "%T", c)
	after := n.dump()
	assert.Equal(n.t, rowsOnly(before), rowsOnly(after), "%T was refused and changed the state:\n%s\nbefore:\n%s", c, after, before)
}

// applyWithKey applies c and stores its result under an idempotency key.
func (n *testNode) applyWithKey(c command.Command, k, body string) command.Result {
	n.t.Helper()
	var b [8]byte
	copy(b[:], body)
	return n.applyRaw(entry(n.header(), mustEncode(n.t, c, key(k), b, true)))[0]
}

func (n *testNode) mustChecksum() string {
	n.t.Helper()
	index, sum, err := n.Checksum()
	require.NoError(n.t, err)
	return fmt.Sprintf("%d %x", index, sum)
}

func (n *testNode) snapshot() []byte {
	n.t.Helper()
	s, err := n.Snapshot(n.now)
	require.NoError(n.t, err)
	defer s.Release()
	var out bytes.Buffer
	size, err := s.WriteTo(&out)
	require.NoError(n.t, err)
	if size != int64(out.Len()) {
		n.t.Errorf("the snapshot says it has %d bytes, it has %d", size, out.Len())
	}
	return out.Bytes()
}

func (n *testNode) mustRestore(r io.Reader) {
	n.t.Helper()
	require.NoError(n.t, n.Restore(r))
	require.NoError(n.t, n.haltedBy())
	n.index = max(n.index, n.View().Index())
}

func key(name string) command.Key {
	sum := sha256.Sum256([]byte(name))
	return command.Key(sum[:16])
}

func digest(name string) []byte {
	sum := sha256.Sum256([]byte("hash " + name))
	return sum[:]
}

func digest32(name string) [32]byte { return [32]byte(digest(name)) }

func mustEncode(t testing.TB, c command.Command, k command.Key, body [8]byte, remember bool) []byte {
	t.Helper()
	e, err := command.Encode(c, k, body, remember)
	require.NoError(t, err)
	return e
}

func entry(h command.Header, envelopes ...[]byte) []byte {
	out := command.AppendHeader(nil, h, len(envelopes))
	for _, e := range envelopes {
		out = append(out, e...)
	}
	return out
}

// bootstrap starts a cluster at the newest level. Only a test of a replay or of a rise names an older one.
func bootstrap() *command.Bootstrap { return bootstrapAtLevel(command.Level) }

func bootstrapAtLevel(level uint32) *command.Bootstrap {
	return &command.Bootstrap{
		Cluster: &state.Cluster{Id: "c1", Generation: 1, SealCheck: []byte("check"), CreatedAt: t0, Issuer: "https://sts.example"},
		Tenant: &state.Tenant{
			Id: "default", DisplayName: "Default", CreatedAt: t0, Settings: &state.TenantSettings{AccessTokenLifetime: 600},
		},
		Keys: []*state.ClusterKey{
			{Name: "ca", Version: 1, Sealed: []byte("ca key"), PublicPart: []byte("ca cert"), Status: "active"},
			{Name: "hash", Version: 1, Sealed: []byte("hash key"), Status: "active"},
		},
		Node:       &state.Node{Id: "n1", ClusterAddr: "127.0.0.1:7401", PublicKey: digest("n1 key"), JoinedAt: t0, FeatureLevel: level},
		AdminToken: digest("admin"), FeatureLevel: level,
	}
}

func client(id string) *state.Client {
	return &state.Client{Tenant: "default", Id: id, Name: "Client " + id, AuthMethod: "client_secret_basic",
		Secrets: []*state.SecretHash{{Id: "s1", Hash: digest(id), KeyVersion: 1}}, Scopes: []string{"read", "write"},
		GrantTypes: []string{"client_credentials"}}
}

func signingKey(id, alg string) *state.SigningKey {
	return &state.SigningKey{Tenant: "default", Id: id, Alg: alg, Sealed: []byte("sealed " + id), PublicKey: []byte("public " + id)}
}

// seconds is the cluster time of a test plus d seconds, in seconds.
func seconds(d int64) int64 { return t0/1000 + d }

// dump returns all rows, one per line, in a format that does not depend on library versions.
func (n *testNode) dump() string {
	n.t.Helper()
	var out strings.Builder
	err := n.db.Scan(nil, nil, func(k, v []byte) error {
		line, err := dumpRow(k, v)
		out.WriteString(line + "\n")
		return err
	})
	require.NoError(n.t, err)
	return out.String()
}

// rowsOnly removes the position and counters, which every entry changes, from a dump.
func rowsOnly(dump string) string {
	var out []string
	for _, line := range strings.Split(dump, "\n") {
		if !strings.HasPrefix(line, "meta ") && !strings.HasPrefix(line, "event span ") { // both describe Raft entries
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n")
}

func dumpRow(k, v []byte) (string, error) {
	l := state.TableByNumber(k[0])
	if l == nil {
		return "", fmt.Errorf("table %#x is unknown", k[0])
	}

	line, rest, parts := l.Name, k[1:], l.Key
	if l.Name == "audience rule" && bytes.Contains(k, storage.AppendString(nil, "open audience")) {
		parts += "|name" // these rules have an API's audiences between its scope and its name
	}
	for part := range strings.FieldsFuncSeq(parts, func(r rune) bool { return r == '|' }) {
		var s string
		ok := true
		switch _, format, _ := strings.Cut(part, ":"); format {
		case "", "hex":
			if s, rest, ok = storage.CutString(rest); format == "" {
				s = strconv.Quote(s)
			} else {
				s = hex.EncodeToString([]byte(s))
			}
		case "uint":
			var num uint64
			num, rest, ok = storage.CutUint64(rest)
			s = strconv.FormatUint(num, 10)
		case "raw":
			s, rest = hex.EncodeToString(rest), nil
		}
		if !ok {
			return "", fmt.Errorf("key %x of table %s is cut short", k, l.Name)
		}
		line += " " + s
	}

	if len(rest) != 0 {
		return "", fmt.Errorf("key %x of table %s goes on behind its parts", k, l.Name)
	}

	if l.Record == nil {
		return line + " = " + hex.EncodeToString(v), nil
	}
	m, err := l.DecodeRecord(v)
	if err != nil {
		return "", err
	}
	return line + " = " + formatMessage(m.ProtoReflect()), nil
}

// formatMessage writes a record's fields in the order of their declaration. (The library's
// own text form changes from build to build on purpose.)
func formatMessage(m protoreflect.Message) string {
	var out []string
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) {
			continue
		}
		if f.IsList() {
			for l, j := m.Get(f).List(), 0; j < l.Len(); j++ {
				out = append(out, string(f.Name())+":"+formatValue(f, l.Get(j)))
			}
			continue
		}
		out = append(out, string(f.Name())+":"+formatValue(f, m.Get(f)))
	}
	return "{" + strings.Join(out, " ") + "}"
}

func formatValue(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind:
		return formatMessage(v.Message())
	case protoreflect.BytesKind:
		return hex.EncodeToString(v.Bytes())
	case protoreflect.StringKind:
		return strconv.Quote(v.String())
	default:
		return v.String()
	}
}

func (n *testNode) addRole(name string) {
	n.must(&command.PutRole{Role: &state.Role{Tenant: "default", Name: name}})
}
