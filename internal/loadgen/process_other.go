//go:build !linux

package loadgen

import (
	"errors"
	"fmt"
	"runtime"
)

// read always fails, because it needs Linux's /proc.
func (p *Process) read() (sample, error) {
	return sample{}, errors.New("the CPU time of another process is known on Linux only")
}

// Pin always fails, because pinning a process to CPU cores works only on Linux.
func (p *Process) Pin(...int) error { return errors.New("pinning to a core works on Linux only") }

// Cores returns the CPU cores on which this process may run.
func Cores() ([]int, error) {
	cores := make([]int, runtime.NumCPU())
	for i := range cores {
		cores[i] = i
	}
	return cores, nil
}

// Machine describes this machine in a few words: cores, system.
func Machine() string {
	return fmt.Sprintf("%d cores, %s/%s, %s", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}
