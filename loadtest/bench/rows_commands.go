package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/keyraft/keyraft/internal/loadgen"
)

const (
	commandStartRow   = "command_start"
	applyFirstRow     = "apply_first"
	applyUnchangedRow = "apply_unchanged_far"
	applyExportedRow  = "apply_exported_far"
	applyGrowthRow    = "apply_growth"
	importAgainRow    = "import_again"

	folderObjects  = 2000
	farObjects     = 10_000
	applyRoundTrip = 10 * time.Millisecond
	importedUsers  = 10_000
)

func commandComparisons() []comparison {
	return []comparison{
		{commandStartRow, commandStartRow, "cpu_us", "µs CPU"},
		{applyFirstRow, applyFirstRow, "ms", "ms"},
		{applyFirstRow + "_cpu", applyFirstRow, "cpu_ms", "ms CPU"},
		{applyUnchangedRow, applyUnchangedRow, "ms", "ms"},
		{applyExportedRow, applyExportedRow, "ms", "ms"},
		{applyGrowthRow + "_first", applyGrowthRow, "first", "times"},
		{applyGrowthRow + "_unchanged", applyGrowthRow, "unchanged", "times"},
		{importAgainRow, importAgainRow, "cpu_ms", "ms CPU"},
	}
}

func (s *testbed) commandSetups() []rowSetup {
	far := &farBed{s: s}
	return []rowSetup{
		{commandStartRow, func(context.Context) (runner, error) { return s.measureCommandStart, nil }},
		{applyFirstRow, s.prepareFirstApply},
		{applyUnchangedRow, far.prepare(&far.written)},
		{applyExportedRow, far.prepare(&far.exported)},
		{applyGrowthRow, s.prepareApplyGrowth},
		{importAgainRow, s.prepareRepeatedImport},
	}
}

// cost is what a command has taken.
type cost struct {
	ownCPU, nodeCPU, elapsed time.Duration
}

func (c cost) cpu() time.Duration { return c.ownCPU + c.nodeCPU }

func (c cost) toMetrics() loadgen.Metrics {
	return loadgen.Metrics{"ms": c.elapsed.Seconds() * 1000, "cpu_ms": c.cpu().Seconds() * 1000}
}

// runCommand runs the build's program as an administrator of v. Its output must contain want.
func (s *testbed) runCommand(ctx context.Context, v *runningServer, want string, args ...string) (c cost, err error) {
	var out bytes.Buffer
	cmd := exec.CommandContext(ctx, s.o.bin, args...)
	cmd.Env = append(os.Environ(), "KEYRAFT_ADDR="+v.api.Base, "KEYRAFT_TOKEN="+v.api.Token)
	cmd.Stdout, cmd.Stderr = &out, &out

	c.nodeCPU, c.elapsed, err = measureCPU(cmd.Run, v.proc.PID())
	if err == nil && !strings.Contains(out.String(), want) {
		err = fmt.Errorf("the output lacks %q", want)
	}
	if err != nil {
		return c, fmt.Errorf("keyraft %s: %w: %s", args[0], err, out.Bytes()[max(out.Len()-1000, 0):])
	}
	c.ownCPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return c, nil
}

// measureCommandStart runs a command that has nothing to do but to start.
func (s *testbed) measureCommandStart(ctx context.Context) (loadgen.Metrics, error) {
	const starts = 10
	var total time.Duration
	for range starts {
		_, cpu, err := s.runProgram(ctx, s.o.bin, "client", "list", "--help")
		if err != nil {
			return nil, err
		}
		total += cpu
	}
	return loadgen.Metrics{"cpu_us": float64(total.Microseconds()) / starts}, nil
}

// blockOfFolder describes ten objects, half of them subscriptions. Its arguments are the number of the block and that of the next one.
const blockOfFolder = `---
{kind: Scope, name: scope-%[1]d}
---
{kind: API, name: api-%[1]d, spec: {context: /api-%[1]d, operations: [{method: GET, path: /items, scopes: [scope-%[1]d]}]}}
---
{kind: Client, name: first-%[1]d, spec: {grant_types: [client_credentials]}}
---
{kind: Client, name: second-%[1]d, spec: {grant_types: [client_credentials]}}
---
{kind: Application, name: shop-%[1]d}
---
{kind: Subscription, spec: {api: api-%[1]d, client_id: first-%[1]d}}
---
{kind: Subscription, spec: {api: api-%[1]d, client_id: second-%[1]d}}
---
{kind: Subscription, spec: {api: api-%[1]d, application: shop-%[1]d}}
---
{kind: Subscription, spec: {api: api-%[2]d, client_id: first-%[1]d}}
---
{kind: Subscription, spec: {api: api-%[2]d, application: shop-%[1]d}}
`

// folder is a file for `keyraft apply`, and the tenant that it describes.
type folder struct {
	path, tenant string
	objects      int
}

// newFolder describes at least that many objects, with an owner, for a new tenant of v.
func (s *testbed) newFolder(ctx context.Context, v *runningServer, objects uint64) (folder, error) {
	tenant, err := v.addTenant(ctx)
	f := folder{path: filepath.Join(s.dir, tenant+".yaml"), tenant: tenant}
	text := []byte("{kind: Owner, name: bench}\n")
	blocks := max(int(s.o.sized(objects)+9)/10, 2)
	for n := range blocks {
		text = fmt.Appendf(text, blockOfFolder, n, (n+1)%blocks)
	}
	f.objects = 10 * blocks
	return f, errors.Join(err, os.WriteFile(f.path, text, 0o600))
}

// addTenant creates a tenant with a new name, and waits until the node has generated its keys.
func (n *runningServer) addTenant(ctx context.Context) (string, error) {
	n.tenants++
	id := fmt.Sprint("tenant-", n.tenants)
	if err := n.api.Write(ctx, http.MethodPost, "/admin/v1/tenants", object{"id": id}, nil); err != nil {
		return "", err
	}
	return id, awaitIdle(ctx, 300*time.Millisecond, n)
}

func (s *testbed) applyNewFolder(ctx context.Context, v *runningServer, objects uint64) (folder, cost, error) {
	f, err := s.newFolder(ctx, v, objects)
	if err != nil {
		return f, cost{}, err
	}
	c, err := s.runCommand(ctx, v, fmt.Sprintf("Applied %d of %[1]d", f.objects), "apply", "-f", f.path, "--tenant", f.tenant)
	return f, c, err
}

func (s *testbed) applyAgain(ctx context.Context, v *runningServer, f folder) (cost, error) {
	return s.runCommand(ctx, v, "the cluster matches the files", "apply", "-f", f.path, "--tenant", f.tenant)
}

func (s *testbed) prepareFirstApply(ctx context.Context) (runner, error) {
	v, err := s.defaultNode(ctx)
	return func(ctx context.Context) (loadgen.Metrics, error) {
		_, c, err := s.applyNewFolder(ctx, v, folderObjects)
		return c.toMetrics(), err
	}, err
}

// farBed is a node behind a slow line, which has the objects of a folder. The exported files also name the defaults, which spares
// a dry run for each client and API.
type farBed struct {
	s                 *testbed
	node              runningServer
	written, exported folder
}

func (b *farBed) prepare(f *folder) func(context.Context) (runner, error) {
	return func(ctx context.Context) (_ runner, err error) {
		if b.node.proc == nil {
			err = b.start(ctx)
		}
		return func(ctx context.Context) (loadgen.Metrics, error) {
			c, err := b.s.applyAgain(ctx, &b.node, *f)
			return c.toMetrics(), err
		}, err
	}
}

func (b *farBed) start(ctx context.Context) error {
	v, err := b.s.defaultNode(ctx)
	if err != nil {
		return err
	}
	if b.written, _, err = b.s.applyNewFolder(ctx, v, farObjects); err != nil {
		return err
	}
	b.exported = folder{path: filepath.Join(b.s.dir, "exported"), tenant: b.written.tenant}
	_, err = b.s.runCommand(ctx, v, "", "export", "--tenant", b.written.tenant, "--dir", b.exported.path, "--owner", "bench",
		"--kind", "Scope,API,Client,Application,Subscription")
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	b.s.cleanups = append(b.s.cleanups, cancel)
	distance := &line{delay: applyRoundTrip / 2}
	proxy, err := distance.startProxy(ctx, strings.TrimPrefix(v.ready.URL, "http://"))
	b.node = *v
	b.node.api.Base = "http://" + proxy
	return err
}

// prepareApplyGrowth divides the CPU time for a folder by that for one of a tenth of its size.
func (s *testbed) prepareApplyGrowth(ctx context.Context) (runner, error) {
	v, err := s.defaultNode(ctx)
	return func(ctx context.Context) (loadgen.Metrics, error) {
		var first, unchanged []float64
		for _, objects := range []uint64{folderObjects / 10, folderObjects} {
			f, created, err := s.applyNewFolder(ctx, v, objects)
			if err != nil {
				return nil, err
			}
			if err := awaitIdle(ctx, 1500*time.Millisecond, v); err != nil { // the job that indexes the audit log runs every second
				return nil, err
			}
			repeated, err := s.applyAgain(ctx, v, f)
			if err != nil {
				return nil, err
			}
			first, unchanged = append(first, created.cpu().Seconds()), append(unchanged, repeated.cpu().Seconds())
		}
		return loadgen.Metrics{"first": first[1] / first[0], "unchanged": unchanged[1] / unchanged[0]}, nil
	}, err
}

func (s *testbed) prepareRepeatedImport(ctx context.Context) (runner, error) {
	v, err := s.defaultNode(ctx)
	if err != nil {
		return nil, err
	}
	users := make([]object, s.o.sized(importedUsers))
	for n := range users {
		name := listedUser(uint64(n))
		users[n] = object{
			"id": fmt.Sprintf("00000000-0000-4000-8000-%012d", n), "username": name, "enabled": true,
			"email": name + "@example.com", "firstName": "Alex", "lastName": fmt.Sprint("Doe ", n),
		}
	}
	path := filepath.Join(s.dir, "realm.json")
	text, err := json.Marshal(object{"realm": "shop", "enabled": true, "users": users})
	if err := errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
		return nil, err
	}

	if _, err := s.runCommand(ctx, v, fmt.Sprint(len(users), " created"), "import", "keycloak", path); err != nil {
		return nil, err
	}
	return func(ctx context.Context) (loadgen.Metrics, error) {
		c, err := s.runCommand(ctx, v, fmt.Sprint(len(users), " already exist"), "import", "keycloak", path)
		return c.toMetrics(), err
	}, awaitIdle(ctx, 1500*time.Millisecond, v)
}
