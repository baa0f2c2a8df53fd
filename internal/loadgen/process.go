package loadgen

import "time"

// Process is a local process, such as the server under load, with its children. Its usage can be read only on Linux.
type Process struct {
	PID  int
	With []int // further processes whose usage is added, such as other nodes
}

// readAll returns the summed CPU time and memory of this process and the other processes listed in p.With.
func (p *Process) readAll() (sample, error) {
	all, err := p.read()
	for _, pid := range p.With {
		if err != nil {
			return sample{}, err
		}
		var one sample
		one, err = (&Process{PID: pid}).read()
		all = all.addSample(one)
	}
	return all, err
}

// sample is the CPU time and memory that a process has used since it started.
type sample struct {
	cpu, user, system time.Duration
	rss, peak         int64
}

func (s sample) addSample(o sample) sample {
	return sample{
		cpu: s.cpu + o.cpu, user: s.user + o.user, system: s.system + o.system, rss: s.rss + o.rss, peak: s.peak + o.peak,
	}
}

// Usage is the CPU time and memory that a process used during a run.
type Usage struct {
	CPU    time.Duration // user and system, to the nanosecond
	User   time.Duration // to 10 ms, as is System
	System time.Duration
	RSS    int64  // bytes at the end
	Peak   int64  // peak since the process started, in bytes
	Ops    uint64 // operations that succeeded meanwhile
}

// ReadMemory returns the current and peak resident memory of the process, in bytes.
func (p *Process) ReadMemory() (rss, peak int64, err error) {
	s, err := p.read()
	return s.rss, s.peak, err
}

// CPUTime returns the user and system CPU time that the process has used.
func (p *Process) CPUTime() (time.Duration, error) {
	s, err := p.read()
	return s.cpu, err
}

// PerOp is the CPU time of one operation.
func (u *Usage) PerOp() time.Duration {
	if u == nil || u.Ops == 0 {
		return 0
	}
	return u.CPU / time.Duration(u.Ops)
}

func (s sample) usageSince(begun sample, ops uint64) *Usage {
	return &Usage{
		CPU: s.cpu - begun.cpu, User: s.user - begun.user, System: s.system - begun.system,
		RSS: s.rss, Peak: s.peak, Ops: ops,
	}
}
