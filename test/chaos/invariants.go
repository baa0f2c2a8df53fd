//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/tools/proc"
)

// checkHealth returns an error unless all processes serve, and all nodes that should vote do so.
func (r *round) checkHealth(ctx context.Context) error {
	nodes := r.presentNodes()
	for _, m := range append(slices.Clone(nodes), r.gateway) {
		if err := m.isReady(ctx); err != nil {
			return err
		}
	}

	listed, err := nodes[0].api.ListMembers(ctx)
	if err != nil {
		return err
	}
	for _, m := range nodes {
		m.busy.Lock()
		complete := slices.ContainsFunc(listed, func(l proc.Member) bool { return l.ID == m.id && (l.Suffrage == "voter") != m.nonVoter })
		m.busy.Unlock()
		if !complete {
			return fmt.Errorf("%s is no member, or has the wrong suffrage: %+v", m.name, listed)
		}
	}
	return nil
}

// checkCluster waits for the cluster to recover, reads everything once more, and compares the nodes.
func (r *round) checkCluster(ctx context.Context) {
	r.mu.Lock()
	stuck := r.result.violates(invariantRecovery)
	r.mu.Unlock()
	if stuck {
		return
	}

	for _, step := range []struct {
		what  string
		check func(context.Context) error
	}{
		{"serve", r.checkHealth},
		{"accept writes", r.checkWrites},
		{"complete a receipt", r.load.requireReceipt},
		{"answer reads", r.load.readEverything},
		{"list its events", r.checkEvents},
		{"save a backup", r.checkBackup},
		{"reach one applied index", r.checkChecksums},
	} {
		waiting, cancel := context.WithTimeout(ctx, patience)
		err := retry(waiting, step.check)
		cancel()
		if err != nil {
			r.violate(invariantRecovery, "the cluster does not %s within %s after the last fault: %v", step.what, patience, err)
			return
		}
	}
}

func (r *round) checkWrites(ctx context.Context) error {
	for _, m := range r.presentNodes() {
		if _, err := m.api.IssueToken(ctx, r.load.opaque, ""); err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
	}
	return nil
}

// readEverything adds a read of each register and token to the history, so that every lost write shows. After
// an error, the next call goes on with the remaining tokens. The workload must have ended.
func (w *workload) readEverything(ctx context.Context) error {
	nodes := w.presentNodes()
	for ; len(w.tokens) > 0; w.tokens = w.tokens[1:] {
		if len(w.tokens)%16 == 0 {
			w.addSecret("an access token", w.tokens[0].text)
		}
		if err := w.introspect(ctx, nodes[len(w.tokens)%len(nodes)], w.tokens[0]); err != nil {
			return err
		}
	}
	for _, m := range nodes {
		for i := range registers {
			if err := w.read(ctx, m, registerID(i)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkChecksums checks I4.
func (r *round) checkChecksums(ctx context.Context) error {
	var first proc.Checksum
	for i, m := range r.presentNodes() {
		sum, err := m.api.GetChecksum(ctx)
		switch {
		case err != nil:
			return err
		case i == 0:
			first = sum
		case sum.AppliedIndex != first.AppliedIndex:
			return fmt.Errorf("%s is at index %d, and n1 is at %d", m.name, sum.AppliedIndex, first.AppliedIndex)
		case sum != first:
			r.violate("I4", "at index %d, the checksums of %s and n1 differ", sum.AppliedIndex, m.name)
		}
	}
	return nil
}

// checkEvents checks that each node's event log is in order, and holds the acknowledged revocations since the
// last restore (I5).
func (r *round) checkEvents(ctx context.Context) error {
	const restoreGap = 1 << 20 // a restore adds at least this to the sequence numbers
	for _, m := range r.presentNodes() {
		status, err := m.api.GetStatus(ctx)
		if err != nil {
			return err
		}
		var acknowledged []uint64
		for _, op := range r.history.sorted() {
			if op.action == opRevoke && op.hasSeq && op.seq+restoreGap > status.Head {
				acknowledged = append(acknowledged, op.seq)
			}
		}
		if len(acknowledged) == 0 {
			continue
		}
		api := proc.API{Base: m.api.Base, Token: r.lastCredential().Credential, HTTP: r.http}
		listed, err := listEvents(ctx, api, slices.Min(acknowledged)-1)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		if err := compareEvents(listed, acknowledged); err != nil {
			r.violate("I5", "%s: %v", m.name, err)
		}
	}
	return nil
}

func listEvents(ctx context.Context, api proc.API, since uint64) (listed []uint64, err error) {
	for {
		var page struct {
			Truncated bool
			Items     []struct{ Seq uint64 }
		}
		if err := api.Call(ctx, http.MethodGet, fmt.Sprintf("/gateway/v1/events?since=%d&wait=0s", since), nil, &page); err != nil {
			return nil, err
		}
		for _, item := range page.Items {
			listed = append(listed, item.Seq)
			since = item.Seq
		}
		if !page.Truncated {
			return listed, nil
		}
	}
}

func compareEvents(listed, acknowledged []uint64) error {
	for i := 1; i < len(listed); i++ {
		if listed[i] <= listed[i-1] {
			return fmt.Errorf("event %d follows event %d", listed[i], listed[i-1])
		}
	}
	for _, seq := range acknowledged {
		if !slices.Contains(listed, seq) {
			return fmt.Errorf("the acknowledged event %d is missing", seq)
		}
	}
	return nil
}

// checkBackup checks that the new program reads a backup from the cluster, whichever version wrote it (I8).
func (r *round) checkBackup(ctx context.Context) error {
	backup, err := transfer(ctx, r.pickNodeExcept(nil).api, http.MethodGet, snapshotPath, "")
	if err != nil {
		return err
	}
	path := filepath.Join(r.dir, "data", "backup.snap")
	if err := os.WriteFile(path, []byte(backup), 0o600); err != nil {
		return err
	}
	if err := runTool(r.bin, "operator", "snapshot", "inspect", path); err != nil {
		r.violate("I8", "a backup cannot be read: %v", err)
	}
	return nil
}

// checkRemains checks the history, and the files of the stopped processes.
func (r *round) checkRemains() error {
	ops := r.history.sorted()
	r.result.operations = len(ops)
	r.result.unknown = len(filter(ops, func(op operation) bool { return op.outcome == gotUnknown }))

	if _, found := find(ops, opGrant, gotAccepted); !found {
		r.violate(invariantRecovery, "no phone has ever got a token")
	}

	got := checkHistory(ops, r.schedule.FailOpen)
	r.result.receipts = got.receipts
	for _, v := range got.violations {
		r.violate(v.Invariant, "%s", v.Detail)
	}
	if len(got.undecided) > 0 {
		r.printf("seed %d: porcupine could not decide in time about %v", r.schedule.Seed, got.undecided)
	}

	// A node that has installed a backup which was never committed must give up its data.
	_, mayDiffer := find(ops, opRestore, gotUnknown)
	for _, m := range r.nodes {
		if _, reason, found := strings.Cut(m.readLog(), "sets its data aside"); found && !mayDiffer && !m.damaged.Load() {
			reason, _, _ = strings.Cut(reason, "\n")
			r.violate("I4", "%s had intact files, but sets its data aside%s", m.name, reason)
		}
	}

	leaks, err := findSecrets(r.secrets, registerID(0), filepath.Join(r.dir, "data"), filepath.Join(r.dir, "log"))
	for _, leak := range leaks {
		r.violate("I6", "%s", leak)
	}
	if len(r.result.violations) > 0 {
		return nil // a broken cluster may have left no readable data
	}
	return err
}

// findSecrets lists the files below the folders that hold a secret in clear text (I6). control is a text that
// some file must hold, which shows that the search can see the stored data.
func findSecrets(secrets map[string]string, control string, folders ...string) (leaks []string, err error) {
	const largest = 64 << 20 // larger files are disk images, or reserve space
	seesData := false
	search := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		if info, err := entry.Info(); err != nil || info.Size() > largest {
			return err
		}

		data, err := os.ReadFile(path)
		seesData = seesData || bytes.Contains(data, []byte(control))
		for value, name := range secrets {
			if bytes.Contains(data, []byte(value)) {
				leaks = append(leaks, path+" holds "+name)
			}
		}
		return err
	}

	for _, folder := range folders {
		err = errors.Join(err, filepath.WalkDir(folder, search))
	}
	if err != nil {
		return leaks, err
	}
	if !seesData {
		return leaks, fmt.Errorf("the search for secrets does not even find %q", control)
	}
	return leaks, nil
}
