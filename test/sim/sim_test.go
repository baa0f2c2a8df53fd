package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/sim/seed"
)

// TestOneSeed is the main function of the process that seed.Run starts.
func TestOneSeed(t *testing.T) {
	encoded := os.Getenv(seed.PlanVariable)
	if encoded == "" {
		t.Skip("runs only in a process that seed.Run has started")
	}

	var plan seed.Plan
	require.NoError(t, json.Unmarshal([]byte(encoded), &plan))

	// The system ends an endless loop. A limit of real time would end healthy runs on a busy machine.
	limit := uint64(120 + 2*plan.Histories)
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_CPU, &syscall.Rlimit{Cur: limit, Max: limit}))
	if plan.Exact { // an endless loop also allocates without end, because it lets no garbage collection run
		memory := uint64(1000+4*plan.Histories) << 20
		require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memory, Max: memory}))
	}

	go watchClock(regexp.MustCompile(`(?m)^goroutine \d+ \[([^,\]]+).*synctest bubble`))
	stop := make(chan struct{})
	stopped := make(chan struct{})
	if name := os.Getenv(seed.ProfileVariable); name != "" {
		f, err := os.Create(name)
		require.NoError(t, err)
		require.NoError(t, pprof.StartCPUProfile(f))
	}
	go func() {
		<-stop
		pprof.StopCPUProfile()
		close(stopped)
	}()

	Run(t, plan, func() { close(stop); <-stopped })
}

// blockedByMutex is the message with which watchClock ends a run that only the seeded runtime could continue.
const blockedByMutex = "a goroutine sleeps while another waits for its mutex"

// watchClock ends the process if the simulated clock can never move again. It looks at the states of the
// goroutines, not at the time, so load cannot mislead it. header finds the state in a goroutine's stack trace.
func watchClock(header *regexp.Regexp) {
	stacks := make([]byte, 32<<20)
	var before time.Duration
	for range time.Tick(10 * time.Second) {
		// Looking at the goroutines allocates, and addresses decide the order of some maps. So a working process is left alone.
		used := usedCPU()
		isWorking := used-before > 50*time.Millisecond
		if before = used; isWorking {
			continue
		}

		all := stacks[:runtime.Stack(stacks, true)]
		var locked, active bool
		for _, match := range header.FindAllSubmatch(all, -1) {
			switch state := string(match[1]); {
			case state == "IO wait":
				panic(fmt.Sprintf("a node waits for a real socket or pipe, which stops the simulated clock; see \"IO wait\" below\n%s", all))
			case strings.Contains(state, "(durable)"):
			case strings.Contains(state, "Mutex"):
				locked = true
			default:
				active = true
			}
		}
		if locked && !active {
			panic(fmt.Sprintf("%s\n%s", blockedByMutex, all))
		}
	}
}

func usedCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for a wrong argument
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// TestFixedSeeds runs a few seeds with the standard runtime. All time is simulated, so load does not matter.
func TestFixedSeeds(t *testing.T) {
	binary, err := os.Executable()
	require.NoError(t, err)
	for number := uint64(1); number <= 3; number++ {
		t.Run(fmt.Sprint(number), func(t *testing.T) {
			var output bytes.Buffer
			got, err := seed.Run(t.Context(), binary, seed.Plan{Seed: number, Histories: 30}, &output)
			require.NoError(t, err)
			if v := got.Violation; v != nil && strings.Contains(v.Detail, blockedByMutex) {
				t.Skip(blockedByMutex + "; only `make simulate` can run this seed")
			}
			if got.Violation != nil {
				t.Fatalf("%s\n%s", got.Violation, output.Bytes())
			}
		})
	}
}
