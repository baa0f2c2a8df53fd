// Package faketime runs tests on the clock of testing/synctest, which moves only while all goroutines wait.
// Computing and disk writes take no time on that clock, so a slow machine causes no timeout, and waiting is
// free.
//
// Three things stop the clock: a wait for a real socket (use Network), a loop that never waits (add a
// time.Sleep), and a wait for a mutex whose holder sleeps.
package faketime

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// testVariable tells a child process the name of its test.
const testVariable = "KEYRAFT_FAKETIME_TEST"

// hangLimit is the real time after which a child process prints its goroutines and fails.
const hangLimit = 10 * testwait.Patience

// Run is like synctest.Test, but runs test in a process of its own. Pebble and fasthttp keep wait groups and
// timers in global pools, and the runtime ends a process that uses one of them under two clocks. Tests that
// need neither library can call RunInProcess.
//
// A test or subtest may call Run once. The code around the call runs in both processes. To debug a single
// test without a second process, set KEYRAFT_FAKETIME_TEST to its full name.
func Run(t *testing.T, test func(*testing.T)) {
	t.Helper()
	switch os.Getenv(testVariable) {
	case "":
		runChild(t)
	case t.Name():
		runHere(t, test)
	default:
		t.Skip("this process runs only the test in " + testVariable)
	}
}

// RunInProcess is synctest.Test with the whole process on one thread until test returns. In Go 1.26, the race
// detector can crash if a fake clock is used from several threads (https://go.dev/issue/78156). It still finds
// races on one. Parallel tests may call RunInProcess, and then take turns.
func RunInProcess(t *testing.T, test func(*testing.T)) {
	t.Helper()
	threads.Lock()
	defer threads.Unlock()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, test)
}

// threads guards GOMAXPROCS.
var threads sync.Mutex

func runChild(t *testing.T) {
	t.Helper()
	binary, err := os.Executable()
	require.NoError(t, err)

	limit := hangLimit
	if deadline, ok := t.Deadline(); ok { // the child must report before this process gives up
		limit = max(time.Second, min(limit, time.Until(deadline)*9/10))
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"
	args := []string{"-test.v", "-test.run=" + pattern, "-test.timeout=" + limit.String()}
	for _, name := range []string{"test.short", "test.gocoverdir"} {
		args = append(args, fmt.Sprintf("-%s=%s", name, flag.Lookup(name).Value))
	}

	cmd := exec.CommandContext(t.Context(), binary, args...)
	cmd.Env = append(os.Environ(), testVariable+"="+t.Name())
	raw, err := cmd.CombinedOutput()
	switch output := string(raw); {
	case err != nil:
		t.Fatalf("%v\n%s", err, output)
	case strings.Contains(output, "--- SKIP: "+t.Name()+" "):
		t.Skip(output)
	case !strings.Contains(output, "--- PASS: "+t.Name()+" "):
		t.Fatalf("the child process did not run the test:\n%s", output)
	default:
		if logged := strings.TrimSpace(progressLine.ReplaceAllString(output, "")); logged != "" {
			t.Log(logged)
		}
	}
}

var progressLine = regexp.MustCompile(`(?m)^ *(=== .*|--- PASS: .*|PASS)\n`)

func runHere(t *testing.T, test func(*testing.T)) {
	t.Helper()
	defer func() {
		// Raft and fasthttp leave goroutines behind. A TestMain with goleak can tell them from leaks.
		if r := recover(); r != nil && !strings.Contains(fmt.Sprint(r), "blocked goroutines remain") {
			panic(r)
		}
	}()
	today := time.Now()
	RunInProcess(t, func(t *testing.T) {
		time.Sleep(time.Until(today.Truncate(time.Second))) // the fake clock starts in the year 2000
		// The clock stops with the test, so goroutines that end on a timer need their time now.
		t.Cleanup(func() { time.Sleep(testwait.Patience) })
		test(t)
	})
}
