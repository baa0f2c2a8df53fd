package loadgen

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ticks is the number of clock ticks per second in /proc/PID/stat on all Go architectures.
const ticks = 100

// read returns the CPU time and memory that the process and its running children have used so far.
func (p *Process) read() (sample, error) {
	s, err := p.readOwn()
	for _, child := range p.children() {
		if one, err := child.readOwn(); err == nil { // it may have ended
			s = s.addSample(one)
		}
	}
	return s, err
}

// children returns the processes that this one has started, such as a node's keyraft-signer.
func (p *Process) children() (children []*Process) {
	lists, _ := filepath.Glob(p.procPath("task/*/children")) // the pattern is valid
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have ended
		for field := range strings.FieldsSeq(string(text)) {
			if pid, err := strconv.Atoi(field); err == nil {
				children = append(children, &Process{PID: pid})
			}
		}
	}
	return children
}

func (p *Process) readOwn() (sample, error) {
	var s sample
	// The process's CPU clock has nanosecond resolution. Its id is derived from the PID
	// (clock_getcpuclockid(3)).
	const schedulerClock = 2
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^p.PID<<3|schedulerClock), &ts); err != nil {
		return s, fmt.Errorf("read the CPU time of process %d: %w", p.PID, err)
	}
	s.cpu = time.Duration(ts.Nano())

	stat, err := os.ReadFile(p.procPath("stat"))
	if err != nil {
		return s, err
	}
	// The name of the program, in parentheses, may hold anything.
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	const utime, stime = 14 - 3, 15 - 3 // proc(5), counted from the state
	if len(fields) <= stime {
		return s, fmt.Errorf("%s can't be read", p.procPath("stat"))
	}
	user, errU := strconv.ParseInt(fields[utime], 10, 64)
	system, errS := strconv.ParseInt(fields[stime], 10, 64)
	s.user = time.Duration(user) * time.Second / ticks
	s.system = time.Duration(system) * time.Second / ticks

	status, errF := os.ReadFile(p.procPath("status"))
	s.rss = statusBytes(status, "VmRSS:")
	s.peak = statusBytes(status, "VmHWM:")
	return s, errors.Join(errU, errS, errF)
}

func (p *Process) procPath(file string) string {
	return filepath.Join("/proc", strconv.Itoa(p.PID), file)
}

// statusBytes finds a line such as "VmRSS: 1234 kB" and returns its value in bytes.
func statusBytes(status []byte, name string) int64 {
	for line := range bytes.Lines(status) {
		rest, found := bytes.CutPrefix(line, []byte(name))
		if !found {
			continue
		}
		if fields := strings.Fields(string(rest)); len(fields) > 0 {
			n, _ := strconv.ParseInt(fields[0], 10, 64) // 0 when it is none
			return n << 10
		}
	}
	return 0
}

// Pin makes all threads of the process run on these cores only. Threads that it starts
// later inherit that.
func (p *Process) Pin(cores ...int) error {
	var set unix.CPUSet
	for _, core := range cores {
		set.Set(core)
	}
	done := map[int]bool{}
	for { // repeat until no new thread appears
		tasks, err := os.ReadDir(p.procPath("task"))
		if err != nil {
			return fmt.Errorf("pin process %d to cores %v: %w", p.PID, cores, err)
		}
		news := false
		for _, t := range tasks {
			tid, err := strconv.Atoi(t.Name())
			if err != nil || done[tid] {
				continue
			}
			if err := unix.SchedSetaffinity(tid, &set); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("pin process %d to cores %v: %w", p.PID, cores, err)
			}
			done[tid], news = true, true
		}
		if !news {
			return nil
		}
	}
}

// Cores returns the CPU cores on which this process may run.
func Cores() ([]int, error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return nil, fmt.Errorf("read the CPU affinity: %w", err)
	}
	var cores []int
	for i := range len(set) * 64 {
		if set.IsSet(i) {
			cores = append(cores, i)
		}
	}
	return cores, nil
}

// Machine describes this machine in a few words: cores, processor, system.
func Machine() string {
	model := ""
	info, err := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if name, value, ok := strings.Cut(line, ":"); err == nil && ok && strings.TrimSpace(name) == "model name" {
			model = " of " + strings.TrimSpace(value)
			break
		}
	}
	return fmt.Sprintf("%d cores%s, %s/%s, %s", runtime.NumCPU(), model, runtime.GOOS, runtime.GOARCH, runtime.Version())
}
