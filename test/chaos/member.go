//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// member is the machine of a node or of the gateway. It stays the same while processes come and go.
type member struct {
	name      string
	api, ops  proc.API // not through a proxy, so that clients reach a node that is cut off
	args      []string
	dir       string // the data folder
	log       string
	clockFile string
	disk      *disk // nil unless the data folder is on a disk image

	present    atomic.Bool // the supervisor keeps a process running
	process    atomic.Pointer[proc.Process]
	damaged    atomic.Bool  // a fault has damaged a file
	clockSteps atomic.Int64 // odd while the clock is being set
	stalls     atomic.Int64 // odd while the process stands still
	requests   atomic.Int64 // of the workload, in flight

	diskBusy sync.Mutex // held by the fault that works on the disk
	busy     sync.Mutex // held by the fault that works on the process; protects the fields below
	id       string
	bin      string
	nonVoter bool
	logStart int // where the output of the current process begins
}

// The bounds within which a node and the gateway may use old data. They are short, so that faults outlast
// them.
const (
	nodeStaleness    = 3 * time.Second
	gatewayStaleness = 4 * time.Second
)

const issuer = "https://chaos.test"

// listenAddr returns an address that no other run uses. A node needs the same ports after each start, so each
// run has a loopback address of its own.
func listenAddr(slot, offset int) string {
	pid := os.Getpid()
	return fmt.Sprintf("127.%d.%d.%d:%d", 64+pid>>16, pid>>8&255, pid&255, 21000+10*slot+offset)
}

func (r *round) newMember(name string, slot int) *member {
	m := &member{name: name, id: name, bin: r.bin, log: filepath.Join(r.dir, "log", name+".log")}
	m.api = proc.API{Base: "http://" + listenAddr(slot, 0), HTTP: r.http}
	m.dir = filepath.Join(r.dir, "data", name, "data")
	return m
}

// addNode prepares the machine of a node. It returns the URL at which the gateway reaches the node.
func (r *round) addNode(slot int) (string, error) {
	m := r.newMember(nodeName(slot), slot)
	r.nodes[slot] = m
	m.api.Token = r.adminToken
	m.ops = proc.API{Base: "http://" + listenAddr(slot, 3), HTTP: r.http}
	if r.old != "" && r.schedule.has(kindUpgrade) && slot < r.schedule.Nodes {
		m.bin = r.old
	}

	m.clockFile = filepath.Join(r.dir, m.name+".clock")
	if err := os.WriteFile(m.clockFile, make([]byte, 8), 0o600); err != nil {
		return "", err
	}
	if r.mounts && r.schedule.has(kindDiskFull, kindDiskHang, kindPowerLoss) {
		var err error
		if m.disk, err = newDisk(filepath.Dir(m.dir)); err != nil {
			return "", err
		}
	}

	apiProxy, err := r.network.addProxy(m.name, listenAddr(slot, 0), func(net.Conn) string { return targetGateway })
	if err != nil {
		return "", err
	}
	clusterProxy, err := r.network.addProxy(m.name, listenAddr(slot, 1), r.findSender)
	m.args = []string{
		"server", "--data-dir", m.dir, "--api-addr", listenAddr(slot, 0), "--api-advertise-addr", apiProxy,
		"--cluster-addr", listenAddr(slot, 1), "--cluster-advertise-addr", clusterProxy,
		"--gossip-addr", listenAddr(slot, 2), "--ops-addr", listenAddr(slot, 3),
		"--staleness-bound", nodeStaleness.String(), "--raft-trailing-logs", strconv.Itoa(r.schedule.TrailingLogs),
	}
	if r.schedule.NewestLevel {
		m.args = append(m.args, "--open-feature-level")
	}
	if r.schedule.Seed%2 == 0 { // the node then takes snapshots and cuts its log more often
		m.args = append(m.args, "--raft-snapshot-log", "1MiB")
	}
	return "http://" + apiProxy, err
}

// findSender names the node that has opened a connection to a proxy, or returns "" if that node is gone.
func (r *round) findSender(conn net.Conn) string {
	inode, err := proc.SocketInode(conn.RemoteAddr().(*net.TCPAddr).Port, conn.LocalAddr().(*net.TCPAddr).Port)
	if err != nil || inode == "0" { // the sender has closed the socket
		return ""
	}
	for _, m := range r.nodes {
		if p := m.running(); p != nil && proc.OwnsSocket(p.PID(), inode) {
			return m.name
		}
	}
	return ""
}

// running returns the member's process, or nil if none runs.
func (m *member) running() *proc.Process {
	p := m.process.Load()
	if p == nil {
		return nil
	}
	select {
	case <-p.Done():
		return nil
	default:
		return p
	}
}

func (m *member) readLog() string {
	text, _ := os.ReadFile(m.log) // missing before the first start
	return string(text)
}

func (m *member) isReady(ctx context.Context) error {
	if err := m.api.Call(ctx, "GET", "/readyz", nil, nil); err != nil {
		return fmt.Errorf("%s: %w", m.name, err)
	}
	return nil
}

// launch starts the member's process. The caller holds m.busy.
func (r *round) launch(m *member, extra ...string) error {
	args := slices.Concat(m.args, extra)
	env := []string{"CHAOS_CLOCK_FILE=" + m.clockFile}
	if m != r.gateway {
		args = append(args, "--node-id", m.id)
		env = append(env, "KEYRAFT_SEAL_KEY_IN_DATA_DIR=true") // an older program would refuse the flag
		env = append(env, fmt.Sprint("CHAOS_HOLDS_LEVEL=", !r.schedule.NewestLevel))
	}
	m.logStart = len(m.readLog())
	p, err := proc.Start(proc.Spec{Bin: m.bin, Args: args, Log: m.log, PipeLog: true, Env: env})
	m.process.Store(p)
	return err
}

// supervise starts a member's process again whenever it has ended, as systemd would.
func (r *round) supervise(ctx context.Context, m *member) {
	for sleep(ctx, 50*time.Millisecond) {
		if !m.present.Load() || m.running() != nil || !m.busy.TryLock() {
			continue
		}
		r.endProcess(m)
		if err := r.launchOrJoin(ctx, m); err != nil {
			r.logf("%s cannot start: %v", m.name, err)
		}
		m.busy.Unlock()
		sleep(ctx, time.Second)
	}
}

// launchOrJoin starts a process. A node without an identity gets a new join token.
func (r *round) launchOrJoin(ctx context.Context, m *member) error {
	if _, err := os.Stat(filepath.Join(m.dir, "node.json")); err == nil || m == r.gateway {
		return r.launch(m)
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	suffrage := "voter"
	if m.nonVoter {
		suffrage = "nonvoter"
	}

	via := r.pickNodeExcept(m)
	token, err := via.api.JoinToken(ctx, suffrage, "10m")
	if err != nil {
		return err
	}
	r.addSecret("a join token", token)
	return r.launch(m, "--join", via.api.Base, "--join-token", token, "--non-voter="+strconv.FormatBool(m.nonVoter))
}

// endProcess kills the member's process and reports whether it was running. If the process had ended by
// itself, endProcess judges the reason. The caller holds m.busy.
func (r *round) endProcess(m *member) bool {
	p := m.process.Swap(nil)
	if p == nil {
		return false
	}
	p.Kill()
	code, _ := p.Wait(time.Minute) // the process has ended
	if code <= 0 {
		return code < 0
	}
	output := strings.TrimSpace(m.readLog()[m.logStart:])
	lastLine := output[strings.LastIndexByte(output, '\n')+1:]
	r.logf("%s exited with code %d: %s", m.name, code, lastLine)
	switch crash := findCrash(output); {
	case crash != "":
		r.violate(invariantNoCrash, "%s crashed: %s", m.name, crash)
	case strings.Contains(lastLine, "keyraft operator repair"):
		if !m.damaged.Load() {
			r.violate("I1", "%s calls its data damaged, but no fault has damaged it: %s", m.name, lastLine)
		}
		out, err := exec.Command(m.bin, "operator", "repair", m.dir).CombinedOutput()
		r.logf("repair of %s: %v: %s", m.name, err, strings.Join(strings.Fields(string(out)), " "))
	}
	return false
}

// findCrash returns the line with which the Go runtime reports a crash, or "".
func findCrash(output string) string {
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") || strings.HasPrefix(line, "unexpected fault address") {
			return strings.TrimSpace(line)
		}
	}
	return ""
}
