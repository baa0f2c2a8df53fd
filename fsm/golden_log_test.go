package fsm

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
)

// A golden log freezes rules that show only over many entries. Its file has a paragraph for each entry: the command, its result, hashes
// of the entry's bytes and of all rows, and the rows that were written (+) or removed (-). The hashes cover whatever is cut short.

const (
	maxShownRows  = 24
	maxShownBytes = 640 // of a line

	// latest stands in a command's Expect for the generation that its record has when the command is proposed.
	latest = 1 << 60
)

// goldenLog applies entries to a node, a second apart, and describes what each has done.
type goldenLog struct {
	n         *testNode
	level     uint32 // at which bootstrap begins
	rows      []string
	text      strings.Builder
	reporters int                     // so far; each reports once
	observe   func([]command.Command) // is called after each accepted entry; may be nil
}

// goldenLogs returns the scripts of each feature level, by the names of their files.
func goldenLogs() map[uint32]map[string]func(*goldenLog) {
	return map[uint32]map[string]func(*goldenLog){2: level2Logs(), 3: level3Logs()}
}

// checkGoldenLogs runs each script, and compares the outcome with its file in the level's folder of testdata.
func checkGoldenLogs(t *testing.T, level uint32, scripts map[string]func(*goldenLog)) {
	folder := fmt.Sprint("level", level)
	paths, err := filepath.Glob(filepath.Join("testdata", folder, "*.txt"))
	require.NoError(t, err)
	for _, path := range paths {
		assert.NotNil(t, scripts[strings.TrimSuffix(filepath.Base(path), ".txt")], "%s is read by no test", path)
	}

	for name, script := range scripts {
		t.Run(folder+"/"+name, func(t *testing.T) {
			t.Parallel()
			l := &goldenLog{n: newEmptyNode(t), level: level}
			script(l)

			path := filepath.Join("testdata", folder, name+".txt")
			if *write && !t.Failed() {
				require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
				writeNew(t, path, []byte(l.text.String()))
			}

			want, got := strings.Split(readGolden(t, path), "\n\n"), strings.Split(l.text.String(), "\n\n")
			for i := range min(len(want), len(got)) {
				require.Equal(t, want[i], got[i], "the first entry of %s that replays otherwise", path)
			}
			assert.Equal(t, len(want), len(got), "the length of %s; further entries go into a new log", path)
		})
	}
}

func readGolden(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err, "a new case gets its files by make golden")
	return string(text)
}

// bootstrap begins at the level of the log's folder, so that a later level can repeat a script.
func (l *goldenLog) bootstrap() *command.Bootstrap { return bootstrapAtLevel(l.level) }

// note says what the next entries are about.
func (l *goldenLog) note(text string) { fmt.Fprintf(&l.text, "# %s\n", text) }

// wait lets so many seconds pass before the next entry.
func (l *goldenLog) wait(seconds int64) { l.n.now += seconds * 1000 }

// must applies each command in an entry of its own.
func (l *goldenLog) must(cmds ...command.Command) {
	l.n.t.Helper()
	for _, c := range cmds {
		l.apply(command.Accepted, c)
	}
}

// mustRepeat applies count commands in one entry.
func (l *goldenLog) mustRepeat(count int, build func(i int) command.Command) {
	l.n.t.Helper()
	cmds := make([]command.Command, count)
	for i := range cmds {
		cmds[i] = build(i)
	}
	l.apply(command.Accepted, cmds...)
}

// apply applies one entry. want keeps a script from recording a refusal by mistake, which would freeze nothing.
func (l *goldenLog) apply(want command.Reject, cmds ...command.Command) {
	n := l.n
	n.t.Helper()
	envelopes := make([][]byte, len(cmds))
	for i, c := range cmds {
		l.resolveLatest(c)
		if n.View().Counters().Level >= 3 {
			askForRulesOfLevel3(c)
		}
		envelopes[i] = mustEncode(n.t, c, key(fmt.Sprint(n.index+1, i)), [8]byte{}, false)
	}
	data := entry(n.header(), envelopes...)

	results := n.applyRaw(data)
	outcome := []byte(n.dump())
	l.describe(cmds, results[len(results)-1])
	rows := strings.Split(rowsOnly(string(outcome)), "\n")
	for _, r := range results {
		assert.Equal(n.t, want.Error(), r.Reject.Error(), "entry %d, %T", n.index, cmds[0])
		outcome = r.AppendTo(outcome)
	}

	fmt.Fprintf(&l.text, "entry %.8x, results and rows %.8x\n", sha256.Sum256(data), sha256.Sum256(outcome))
	l.describeChanges(rows)
	if l.observe != nil && want == command.Accepted {
		l.observe(cmds)
	}
	l.wait(1)
}

func (l *goldenLog) describe(cmds []command.Command, last command.Result) {
	m := cmds[len(cmds)-1].ProtoReflect()
	line := fmt.Sprintf("%s %s", m.Descriptor().Name(), formatMessage(m))
	if len(cmds) > 1 {
		line = fmt.Sprintf("the last of %d: %s", len(cmds), line)
	}
	fmt.Fprintf(&l.text, "%d. %s\n", l.n.index, shorten(line))
	fmt.Fprintf(&l.text, "reject %d, seq %d, generation %d, head %d; ", uint8(last.Reject), last.Seq, last.Generation, last.Head)
}

func (l *goldenLog) describeChanges(rows []string) {
	before, hasKey := map[string]bool{}, map[string]bool{}
	for _, row := range l.rows {
		before[row] = true
	}

	var changes []string
	for _, row := range rows {
		name, _, _ := strings.Cut(row, " = ")
		hasKey[name] = true
		if !before[row] && row != "" {
			changes = append(changes, "+ "+row)
		}
	}
	for _, row := range l.rows {
		if name, _, _ := strings.Cut(row, " = "); !hasKey[name] {
			changes = append(changes, "- "+name)
		}
	}
	l.rows = rows

	if len(changes) > 4*maxShownRows { // a crowd, whose rows all look alike
		changes = []string{changes[0], fmt.Sprintf("and %d more", len(changes)-1)}
	} else if len(changes) > maxShownRows {
		changes = append(changes[:maxShownRows], fmt.Sprintf("and %d more", len(changes)-maxShownRows))
	}
	for _, change := range changes {
		l.text.WriteString(shorten(change) + "\n")
	}
	l.text.WriteString("\n")
}

func shorten(line string) string {
	if len(line) > maxShownBytes {
		return line[:maxShownBytes] + "..."
	}
	return strings.TrimSpace(line)
}

func (l *goldenLog) resolveLatest(c command.Command) {
	m := c.ProtoReflect()
	if expect := m.Descriptor().Fields().ByName("expect"); expect != nil && m.Get(expect).Uint() == latest {
		generation := l.findRecordOf(c).GetGeneration()
		assert.NotZero(l.n.t, generation, "entry %d, %T, has no record to change", l.n.index+1, c)
		m.Set(expect, protoreflect.ValueOfUint64(generation))
	}
}

func (l *goldenLog) findRecordOf(c command.Command) interface{ GetGeneration() uint64 } {
	v, tenant := l.n.View(), tenantOf(c)
	switch c := c.(type) {
	case *command.PutTenant:
		return v.Tenant(c.GetTenant().GetId())
	case *command.PutClient:
		return v.Client(tenant, c.GetClient().GetId())
	case *command.PutUser:
		return recordOnly(v.User(tenant, c.GetUser().GetId()))
	case *command.PutGroup:
		return v.Group(tenant, c.GetGroup().GetName())
	case *command.PutScimGroup:
		return v.Group(tenant, c.GetName())
	case *command.PutScope:
		return v.Scope(tenant, c.GetScope().GetName())
	case *command.PutAPI:
		return recordOnly(v.API(tenant, c.GetApi().GetName()))
	case *command.PutSubscription:
		return recordOnly(v.Subscription(tenant, c.GetSubscription().GetApi(), c.GetSubscription().GetHolder()))
	case *command.PutKeyManager:
		return v.KeyManager(tenant, c.GetKeyManager().GetName())
	case *command.PutIdentityProvider:
		return v.IdentityProvider(tenant, c.GetProvider().GetName())
	case *command.PutTrustedIssuer:
		return v.TrustedIssuer(tenant, c.GetIssuer().GetIssuer())
	case *command.PutSession:
		return recordOnly(v.Session(tenant, c.GetSession().GetId()))
	case *command.Undelete:
		return l.n.binEntry(tenant, c.GetRecordKind(), c.GetId())
	case *command.Purge:
		return l.n.binEntry(tenant, c.GetRecordKind(), c.GetId())
	}
	panic(fmt.Sprintf("%T needs a case here", c))
}

// checkEarlierEntriesAtLevel2 replays the golden entries of level 1 twice more: in a cluster that began at level 2, and in one that
// rises to it afterwards. Each line of the file has a case's name, and a hash of the results and rows for either.
func checkEarlierEntriesAtLevel2(t *testing.T) {
	t.Parallel()
	cases := goldenCases()
	replay := func(name string) (line, dumps string) {
		late, early := newEmptyNode(t), newEmptyNode(t)
		var ofLate, ofEarly []byte
		find := func(name string) goldenCase {
			return cases[slices.IndexFunc(cases, func(g goldenCase) bool { return g.name == name })]
		}
		for _, step := range append(strings.Fields(find(name).after), name) {
			data := readHex(t, goldenFile(find(step), "entry"))
			ofEarly = early.applyRaw(data)[0].AppendTo(ofEarly)
			if step == "bootstrap" {
				data = entryOf(t, goldenCase{name: step, make: bootstrapAtLevel(2)})
			}
			ofLate = late.applyRaw(data)[0].AppendTo(ofLate)
		}
		ofEarly = early.must(&command.SetFeatureLevel{Level: 2}).AppendTo(ofEarly)

		began, rose := fmt.Sprintf("%x\n%s", ofLate, late.dump()), fmt.Sprintf("%x\n%s", ofEarly, early.dump())
		line = fmt.Sprintf("%s %.8x %.8x\n", name, sha256.Sum256([]byte(began)), sha256.Sum256([]byte(rose)))
		return line, "begun at level 2: " + began + "risen to it: " + rose
	}

	path := filepath.Join("testdata", "earlier_entries_at_level2.txt")
	if _, err := os.Stat(path); *write && os.IsNotExist(err) {
		var text []byte
		for _, g := range cases {
			line, _ := replay(g.name)
			text = append(text, line...)
		}
		writeNew(t, path, text)
	}

	for want := range strings.Lines(readGolden(t, path)) {
		got, dumps := replay(strings.Fields(want)[0])
		assert.Equal(t, want, got, dumps)
	}
}
