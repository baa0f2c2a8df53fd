package loadgen

import (
	"crypto/sha256"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestUsageOfAProcess reads this process's CPU time per operation and its memory usage.
func TestUsageOfAProcess(t *testing.T) {
	self := &Process{PID: os.Getpid()}
	begun, err := self.read()
	require.NoError(t, err)
	ended := begun
	for digest := [32]byte{}; ended.cpu < begun.cpu+5*time.Millisecond; digest = sha256.Sum256(digest[:]) {
		ended, err = self.read()
		require.NoError(t, err)
	}
	u := ended.usageSince(begun, 10)
	assert.GreaterOrEqual(t, u.CPU, 5*time.Millisecond)
	assert.Equal(t, u.CPU/10, u.PerOp())
	assert.GreaterOrEqual(t, u.RSS, int64(1<<20))
	assert.GreaterOrEqual(t, u.Peak, u.RSS)

	w := newFakeWorker(func(uint64) Outcome { return Outcome{} })
	r := mustRun(t, Load{
		Ops: []string{"x"}, Workers: []Worker{w}, Warmup: 10 * time.Millisecond, Duration: 100 * time.Millisecond, Server: self,
	})
	require.NotNil(t, r.Usage)
	require.Positive(t, r.Usage.CPU)
	require.GreaterOrEqual(t, r.Usage.RSS, int64(1<<20))
	f := r.ToMetrics()
	assert.Equal(t, toMicros(r.Usage.PerOp()), f["cpu_us"])
	assert.Equal(t, r.Rate, f["rate"])

	cpu, err := self.CPUTime()
	require.NoError(t, err)
	assert.GreaterOrEqual(t, cpu, ended.cpu)
	rss, peak, err := self.ReadMemory()
	require.NoError(t, err)
	assert.GreaterOrEqual(t, rss, int64(1<<20))
	assert.GreaterOrEqual(t, peak, rss)

	// User plus system time must match the total CPU time.
	s := ended
	assert.LessOrEqual(t, s.user+s.system, s.cpu+time.Second, "the clock says %s, /proc %s and %s", s.cpu, s.user, s.system)
	assert.GreaterOrEqual(t, s.user+s.system, s.cpu-time.Second)

	_, err = (&Process{PID: 1 << 22}).read()
	assert.Error(t, err, "a process that is not there was read")

	// With lists other processes whose usage is added.
	twice := &Process{PID: os.Getpid(), With: []int{os.Getpid()}}
	both, err := twice.readAll()
	require.NoError(t, err)
	assert.GreaterOrEqual(t, both.cpu, 2*ended.cpu)
	assert.GreaterOrEqual(t, both.rss, ended.rss)

	u = (sample{cpu: 9}).usageSince(sample{cpu: 2}, 1)
	assert.EqualValues(t, 7, u.CPU)

	for _, deadProcess := range []*Process{{PID: os.Getpid(), With: []int{1 << 22, os.Getpid()}}, {PID: 1 << 22, With: []int{os.Getpid()}}} {
		_, err := deadProcess.readAll()
		assert.Error(t, err, "%+v was read, and one of them is not there", deadProcess)
	}
}

// TestFiguresWithoutAProcess checks that unmeasured values are omitted, not reported as zero.
func TestFiguresWithoutAProcess(t *testing.T) {
	t.Parallel()
	r := sampleResult()
	r.Usage = nil
	_, ok := r.ToMetrics()["cpu_us"]
	assert.False(t, ok, "a figure of nothing")
	assert.Zero(t, r.Usage.PerOp(), "a figure of nothing")
	assert.Empty(t, (Report{Result: r}).Sizes(), "a figure of nothing")
}

func TestKibibytesAreParsed(t *testing.T) {
	t.Parallel()
	status := []byte("Name:\tx\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\nBad:\n")
	for name, want := range map[string]int64{"VmRSS:": 1 << 20, "VmHWM:": 2 << 20, "VmSwap:": 0, "Bad:": 0} {
		assert.Equal(t, want, statusBytes(status, name), name)
	}
}

// TestPinLeavesOneCore checks that a process is pinned to exactly one core.
func TestPinLeavesOneCore(t *testing.T) {
	t.Parallel()
	cores, err := Cores()
	require.NoError(t, err)
	require.NotEmpty(t, cores)
	cmd := exec.Command("sleep", "60")
	require.NoError(t, cmd.Start())
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // killed
	}()
	p, last := Process{PID: cmd.Process.Pid}, cores[len(cores)-1]
	require.NoError(t, p.Pin(last))
	var set unix.CPUSet
	err = unix.SchedGetaffinity(p.PID, &set)
	require.NoError(t, err)
	assert.Equal(t, 1, set.Count())
	assert.True(t, set.IsSet(last))
	assert.Error(t, (&Process{PID: 1 << 22}).Pin(last), "a process that is not there was pinned")
}
