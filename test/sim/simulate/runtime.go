package main

import (
	"path/filepath"

	"github.com/keyraft/keyraft/test/sim/seed"
)

// seedRuntime adds the edits that make Go's runtime a function of the seed (ADR 45). The edits need one
// processor and no background garbage collection; seed.Run sets both. No edit moves a line, so the build cache
// keeps most packages.
func (o overlay) seedRuntime() error {
	root, err := readOutput("go", "env", "GOROOT")
	if err != nil {
		return err
	}

	return o.apply(filepath.Join(root, "src", "runtime"), []edit{
		// Random numbers, and with them Raft's timeouts and the order of maps.
		{"rand.go", "globalRand.state.Init(*seed)", "*seed = [32]byte{1}; globalRand.state.Init(*seed)"},
		{"rand.go", "func rand() uint64 {", "func rand() uint64 { if gp := getg(); gp == gp.m.curg { return simNext(&simValues) }"},
		{"rand.go", "", runtimeSource},
		{"synctest.go", "bubble.now = synctestBaseTime", "bubble.now = synctestBaseTime; simStart()"},
		{"synctest.go", "bubble.now = next", "bubble.now = next; simTick(next)"},
		// The seed orders the ready cases of a select, timers of one instant, and goroutines that become ready.
		{"select.go", "j := cheaprandn(uint32(norder + 1))", "j := simBelow(gp, uint32(norder + 1))"},
		{"time.go", "t.rand = cheaprand()", "t.rand = uint32(simNext(&simOrder))"},
		{"proc.go", "if randomizeScheduler && next && randn(2) == 0 {", "if next && simBelow(gp, 2) == 0 {"},
		// Real time must not switch goroutines.
		{"proc.go", "if retake(now) != 0 {", "if false {"},
		{"proc.go", "if pp.schedtick%61 == 0 && !sched.runq.empty() {", "if false {"},
		{"sema.go", "func internal_sync_nanotime() int64 {\n\treturn nanotime()", "func internal_sync_nanotime() int64 {\n\treturn 1"},
		{"mheap.go", "func runtime_debug_freeOSMemory() {", "func runtime_debug_freeOSMemory() { if getg().bubble != nil { return }"},
		// These two edits only save time: the heap uses huge pages, and few stacks need to grow.
		{"mem_linux.go", "\tif debug.disablethp != 0 {\n\t\tsysNoHugePageOS(v, n)", "\tif debug.disablethp == 0 {\n\t\tsysHugePageOS(v, n)"},
		{"stack.go", "startingStackSize = uint32(round2(int32(avg)))", "startingStackSize = 16 << 10"},
		// Simulated time also passes while a goroutine waits for a mutex.
		{"runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
			"var isIdleInSynctest = [len(waitReasonStrings)]bool{ waitReasonSyncMutexLock: true, waitReasonSyncRWMutexRLock: true, waitReasonSyncRWMutexLock: true,"},
	})
}

// runtimeSource holds two SplitMix64 generators. Both start anew whenever the simulated time moves, so an
// extra draw, for example after a garbage collection, cannot shift the rest of the run.
const runtimeSource = `
var simSeed, simValues, simOrder uint64

//go:nosplit
func simNext(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	z := *state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func simStart() {
	for _, digit := range gogetenv("` + seed.RuntimeVariable + `") {
		simSeed = simSeed*10 + uint64(digit-'0')
	}
	simSeed = simNext(&simSeed)
	simTick(0)
}

func simTick(now int64) {
	state := simSeed ^ uint64(now)
	simValues = simNext(&state)
	simOrder = simNext(&state)
}

//go:nosplit
func simBelow(gp *g, n uint32) uint32 {
	if gp.bubble == nil {
		return 0
	}
	return uint32(simNext(&simOrder) % uint64(n))
}
`
