//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/keyraft/keyraft/tools/proc"
)

// ownMountsVariable marks the process that runWithOwnMounts has started.
const ownMountsVariable = "CHAOS_OWN_MOUNTS"

// runWithOwnMounts runs this program again in a mount namespace of its own, and returns its exit code. The
// kernel then removes all mounts at the end, even after a crash. ran is false if the caller must do the work.
func runWithOwnMounts() (code int, ran bool) {
	if os.Getenv(ownMountsVariable) != "" {
		return 0, false
	}
	self, err := os.Executable()
	if err != nil {
		return 0, false
	}
	runtime.LockOSThread() // the child gets Pdeathsig when this thread ends
	defer runtime.UnlockOSThread()
	child := exec.Command(self, os.Args[1:]...)
	child.Env = append(os.Environ(), ownMountsVariable+"=1")
	child.Stdout = os.Stdout
	child.Stderr = os.Stderr
	child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGTERM}
	if child.Start() != nil {
		return 0, false
	}
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() { _ = child.Process.Signal(<-signals) }()
	_ = child.Wait() // ProcessState has the result
	return child.ProcessState.ExitCode(), true
}

// canMountDisks tries to mount a disk image below dir.
func canMountDisks(dir string) bool {
	if os.Getenv(ownMountsVariable) == "" {
		return false
	}
	probe, err := os.MkdirTemp(dir, "probe-")
	if err != nil {
		return false
	}
	defer func() { _ = os.RemoveAll(probe) }()
	d, err := newDisk(filepath.Join(probe, "disk"))
	return err == nil && d.remove() == nil
}

// disk is an ext4 file system in a sparse image file. Faults of the disk are thus the kernel's real ones.
type disk struct{ image, dir string }

const diskSize = "4G"

// The ioctl requests and the flag of linux/fs.h and linux/ext4.h.
const (
	ioctlFreeze        = 0xC0045877
	ioctlThaw          = 0xC0045878
	ioctlShutdown      = 0x8004587D
	shutdownNoLogFlush = 2
)

func runTool(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}

// newDisk creates a disk and mounts it at dir.
func newDisk(dir string) (*disk, error) {
	d := &disk{image: dir + ".img", dir: dir}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}

	err := runTool("/sbin/mkfs.ext4", "-q", "-m", "0", "-N", "4096", "-J", "size=8", "-O", "^resize_inode",
		"-E", "lazy_itable_init,lazy_journal_init,nodiscard", d.image, diskSize)
	if err != nil {
		return nil, err
	}
	if err := d.mount(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *disk) mount() error {
	return runTool("mount", "-n", "-o", "loop,noinit_itable", d.image, d.dir)
}

// unmount tries for a while, because a child that is just being started holds copies of all open files.
func (d *disk) unmount() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		if err := unix.Unmount(d.dir, 0); !errors.Is(err, unix.EBUSY) || !sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// saveFiles copies the disk's files to a folder beside the disk.
func (d *disk) saveFiles() error {
	return runTool("cp", "-a", "--sparse=always", d.dir, d.dir+".files")
}

func (d *disk) remove() error { return errors.Join(d.unmount(), os.Remove(d.image)) }

func (d *disk) control(request uint, value int) error {
	dir, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(dir.Fd()), request, value), dir.Close())
}

// removeDurably removes a folder, so that a later power failure cannot bring it back.
func removeDurably(dir string) error {
	parent, err := os.Open(filepath.Dir(dir))
	if err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(dir), parent.Sync(), parent.Close())
}

// onDisks is like onProcesses, but also skips a node on whose disk another fault works.
func (r *round) onDisks(ctx context.Context, f fault, inject func(*member, *proc.Process) bool) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
		if !m.diskBusy.TryLock() {
			return false
		}
		defer m.diskBusy.Unlock()
		return inject(m, p)
	})
}

// failWrites makes every write fail that reaches beyond a position in its file. Amount chooses the position.
func (r *round) failWrites(ctx context.Context, f fault) bool {
	return r.onProcesses(ctx, f, func(m *member, p *proc.Process) bool {
		return withLimit(p, unix.RLIMIT_FSIZE, uint64(f.Amount%(64<<10)), func() bool {
			return awaitLog(ctx, m, f.duration(), "file too large")
		})
	})
}

// fillDisk takes all free space of a node's disk. The node may be restarted meanwhile. The effect is that the
// file system refuses even one more block.
func (r *round) fillDisk(ctx context.Context, f fault) (observed bool) {
	m := r.findTargets(ctx, f.Node)[0]
	if m.disk == nil || !m.diskBusy.TryLock() {
		return false
	}
	defer m.diskBusy.Unlock()

	r.logf("%s hits %s", f.Kind, m.name)
	filler, err := os.Create(filepath.Join(m.disk.dir, "filler"))
	if err != nil {
		return false
	}
	defer func() { // a disk that stays full fails the check of recovery
		_ = errors.Join(filler.Close(), os.Remove(filler.Name()))
		if dir, err := os.Open(m.disk.dir); err == nil { // or a later power loss brings the file back
			_ = errors.Join(dir.Sync(), dir.Close())
		}
	}()

	var filled int64
	for step := int64(1 << 30); step >= 4096; {
		err = unix.Fallocate(int(filler.Fd()), 0, filled, step)
		if err != nil {
			step /= 2
			continue
		}
		filled += step
	}

	sleep(ctx, f.duration())
	return errors.Is(err, unix.ENOSPC)
}

// hangDisk freezes a node's file system. The effect is that a write does not return.
func (r *round) hangDisk(ctx context.Context, f fault) bool {
	return r.onDisks(ctx, f, func(m *member, _ *proc.Process) bool {
		if m.disk == nil || m.disk.control(ioctlFreeze, 0) != nil {
			return false
		}
		written := make(chan error, 1)
		go func() { written <- os.WriteFile(filepath.Join(m.disk.dir, "probe"), nil, 0o600) }()
		sleep(ctx, f.duration())
		hung := len(written) == 0
		if err := m.disk.control(ioctlThaw, 0); err != nil {
			r.logf("the disk of %s stays frozen: %v", m.name, err)
			return false
		}
		return <-written == nil && hung
	})
}

// cutPower kills a node and drops everything that its file system has not yet written. The effect is that a
// file without fsync is lost.
func (r *round) cutPower(ctx context.Context, f fault) bool {
	return r.onDisks(ctx, f, func(m *member, _ *proc.Process) bool {
		if m.disk == nil {
			return false
		}
		r.endProcess(m)
		probe := filepath.Join(m.disk.dir, fmt.Sprint("unsynced-", f.At))
		err := errors.Join(os.WriteFile(probe, []byte("lost"), 0o600), m.disk.control(ioctlShutdown, shutdownNoLogFlush),
			m.disk.unmount(), m.disk.mount())
		if err != nil {
			r.logf("the power failure of %s went wrong: %v", m.name, err)
			return false
		}
		sleep(ctx, f.duration())
		left, _ := os.ReadFile(probe) // missing or empty
		return len(left) == 0
	})
}

// damageFile kills a node and then deletes, shortens or changes one of its files. Amount seeds the choice.
// The effect is that the node notices the damage.
func (r *round) damageFile(ctx context.Context, f fault) bool {
	var damaged *member
	r.onDisks(ctx, f, func(m *member, _ *proc.Process) bool {
		r.endProcess(m)
		m.damaged.Store(true)
		m.bin = r.bin // the old program may have no command to repair a folder
		what, err := damageRandomFile(m.dir, rand.New(rand.NewPCG(uint64(f.Amount), 0)))
		r.logf("damage at %s: %s %v", m.name, what, err)
		if err == nil {
			damaged = m
		}
		return true
	})
	return damaged != nil && awaitLog(ctx, damaged, 3*time.Second, "operator repair")
}

func damageRandomFile(dir string, random *rand.Rand) (string, error) {
	files := []string{filepath.Join(dir, "raft.db")}
	_ = filepath.WalkDir(filepath.Join(dir, pick(random, "state", "snapshots")), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files = append(files, path)
		}
		return nil // a folder may be missing
	})

	path := pick(random, files[0], pick(random, files...), pick(random, files...))
	data, err := os.ReadFile(path)
	if err != nil {
		return path, err
	}

	// Damage to the two first pages makes bbolt go back by one transaction without an error. No node can
	// notice that, so such a disk counts as one that lies.
	intact := 0
	if path == files[0] {
		intact = 2 * os.Getpagesize()
	}
	if len(data) <= intact || random.IntN(3) == 0 {
		return "deleted " + path, os.Remove(path)
	}
	at := intact + random.IntN(len(data)-intact)
	if random.IntN(2) == 0 {
		return fmt.Sprintf("cut %s at %d", path, at), os.Truncate(path, int64(at))
	}
	data[at] ^= 1 << random.IntN(8)
	return fmt.Sprintf("flipped a bit of %s at %d", path, at), os.WriteFile(path, data, 0o600)
}

// forgetWrites sets all nodes back to earlier copies of their data folders. No cluster can survive this fault.
// It exists to show that a round notices lost writes.
func (r *round) forgetWrites(ctx context.Context, f fault) bool {
	nodes := r.presentNodes()
	whileDown := func(change func(dir string) error) bool {
		for _, m := range nodes {
			m.busy.Lock()
			defer m.busy.Unlock()
			r.endProcess(m)
		}
		return !slices.ContainsFunc(nodes, func(m *member) bool { return change(m.dir) != nil })
	}
	if !whileDown(func(dir string) error { return runTool("cp", "-a", "--sparse=always", dir, dir+".old") }) {
		return false
	}
	r.awaitReady(ctx, invariantRecovery, nodes[0])
	sleep(ctx, f.duration())
	// A gateway that remembers the lost events would refuse the cluster, and the round would wait for minutes.
	r.gateway.busy.Lock()
	defer r.gateway.busy.Unlock()
	r.endProcess(r.gateway)
	_ = os.Remove(r.gatewayCache()) // may be missing
	return whileDown(func(dir string) error { return errors.Join(os.RemoveAll(dir), os.Rename(dir+".old", dir)) })
}
