package main

import (
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"
)

// mutant is a defect that the simulation must find. In the new text of the edit, DEFECT stands for a condition
// that is true only while this mutant is chosen. One binary can therefore hold all mutants.
type mutant struct {
	name  string
	about string
	edit  edit
}

// defectVariable is the environment variable that chooses a mutant.
const defectVariable = "KEYRAFT_SIM_DEFECT"

func listMutants() []mutant {
	return []mutant{
		{"K1", "heartbeats bypass Raft's main loop", edit{"cluster/transport/raft.go",
			"func (*RaftTransport) SetHeartbeatHandler(func(raft.RPC)) {}",
			"func (t *RaftTransport) SetHeartbeatHandler(f func(raft.RPC)) { if DEFECT { t.NetworkTransport.SetHeartbeatHandler(f) } }"}},
		{"K2", "non-voters confirm the leader", edit{"cluster/readindex.go",
			"need := len(voters)/2 + 1", "need := len(voters)/2 + 1; if DEFECT { voters, _ = r.group.servers() }"}},
		{"K7", "a start trusts that the newest snapshot was applied", edit{"cluster/reconcile.go",
			"if v.Index() >= meta.Index {", "if v.Index() >= meta.Index || DEFECT {"}},
		{"K9", "a restore returns an error after it has switched stores", edit{"fsm/snapshot_install.go",
			"f.cfg.Observe(v)", "f.cfg.Observe(v); if DEFECT { _ = next.db.CloseDirty(); return remove(next.path, f.cfg.Storage) }"}},
		{"unsynced-file", "a received file of a snapshot is not synced", edit{"cluster/snapshots/files.go",
			"return errors.Join(file.Sync(), file.Close())", "if DEFECT && storage.IsTable(path) { return file.Close() }; return errors.Join(file.Sync(), file.Close())"}},
		{"unsynced-name", "a snapshot counts before its name is synced", edit{"cluster/snapshots/draft.go",
			"if err := s.syncDir(s.cfg.Dir); err != nil {", "if DEFECT {} else if err := s.syncDir(s.cfg.Dir); err != nil {"}},
		{"unflushed-checkpoint", "a checkpoint does not wait for its flush", edit{"fsm/snapshot_checkpoint.go",
			"if err := db.AwaitFlush(flushed); err != nil {", "if DEFECT { return f.linkFlushed(db, dir) }; if err := db.AwaitFlush(flushed); err != nil {"}},
		{"early-cut", "the log is cut beyond the snapshot", edit{"cluster/log_size.go",
			"if upTo = min(upTo, index-1);", "if DEFECT { upTo, index = last, last+1 }; if upTo = min(upTo, index-1);"}},
		{"G11", "a client forgets that its tokens had a longer lifetime", edit{"fsm/client.go",
			"next.UpdateLongestLifetime(tenant, old)", "if DEFECT { old = nil }; next.UpdateLongestLifetime(tenant, old)"}},
		{"S11", "a restore keeps the old clients and revocations in memory", edit{"fsm/snapshot_install.go",
			"f.replayed = 0", `if DEFECT && f.View().Index() > 0 { copyUnexportedField(v, f.View(), "largeTables") }; f.replayed = 0`}},
		{"lost-read", "a failed read counts as a missing row", edit{"storage/db.go",
			"value, found, err := r.get(key)", "value, found, err := r.get(key); if DEFECT { err = nil }"}},
		{"no-quorum", "the leader confirms a read without asking the voters", edit{"cluster/readindex.go",
			"if err := r.confirmTerm(ctx, voters, term); err != nil {", "if err := r.confirmTerm(ctx, voters, term); err != nil && !DEFECT {"}},
		{"lone-witness", "a follower that has lost the leader stands without a majority", edit{"cluster/failover.go",
			"return lost > len(voters)/2", "return lost > len(voters)/2 || DEFECT"}},
		{"deaf-witness", "a refusing port counts as a crash although heartbeats arrive", edit{"cluster/transport/election.go",
			"if accepted && c.peer.NodeID == node", "if !DEFECT && accepted && c.peer.NodeID == node"}},
		{"early-read", "a read does not wait until its index is applied", edit{"cluster/freshness.go",
			"!r.progress.waitBriefly(&r.timers, asked.index)", "!DEFECT && !r.progress.waitBriefly(&r.timers, asked.index)"}},
		{"never-stale", "a node without a leader issues tokens for ever", edit{"cluster/freshness.go",
			"age > r.cfg.StalenessBound {", "age > r.cfg.StalenessBound && !DEFECT {"}},
		{"used-twice", "the state machine accepts a used one-time value", edit{"fsm/one_time_value.go",
			"if string(old.GetProposal()) == string(s.key[:]) {", "if string(old.GetProposal()) == string(s.key[:]) || DEFECT {"}},
		{"false-alarm", "the retry of a refresh that got a 503 counts as reuse", edit{"grants/rotation.go",
			"if inGrace || unanswered {", "if inGrace || unanswered && !DEFECT {"}},
		{"lost-confirmation", "a node that is stopped forgets the refresh tokens that it has handed out", edit{"server/server.go",
			"s.finishRefreshes(ctx)\n", "if !DEFECT { s.finishRefreshes(ctx) }\n"}},
		{"late-refusal", "a node that becomes stale replaces a confirmed refresh with a 503", edit{"httpapi/oauthapi/token.go",
			"if w.answer.Final {", "if w.answer.Final && !DEFECT {"}},
		{"new-key", "a retried proposal gets a new idempotency key", edit{"cluster/propose.go",
			"u = newUnit(tenant, epoch, count, envelopes)", "if DEFECT { envelopes = changeKey(envelopes) }; u = newUnit(tenant, epoch, count, envelopes)"}},
		{"local-clock", "the state machine reads the node's clock", edit{"fsm/fsm.go",
			"b.SetClock(now)", "if DEFECT { now = readWallClock() }; b.SetClock(now)"}},
		{"restore-spares", "a restore leaves earlier tokens valid", edit{"fsm/restore_tokens.go",
			"endTokens(tenant string) {", "endTokens(tenant string) { if DEFECT { return }"}},
		{"restore-replay", "a restore forgets the used one-time values", edit{"fsm/restore_cluster.go",
			"if pair.Running == nil ||", "if DEFECT || pair.Running == nil ||"}},
		{"restore-enables", "a restore enables a client that was disabled since the backup", edit{"fsm/restore_records.go",
			"case r.plan.Exact:", "case DEFECT || r.plan.Exact:"}},
		{"same-number", "two revocations in a row report the same number", edit{"fsm/revoke.go",
			"}\n\treturn command.Result{Seq: seq}", "}\n\tif DEFECT { seq -= seq % 2 }; return command.Result{Seq: seq}"}},
		{"delta-gap", "a delta of several events lacks its first event", edit{"httpapi/gatewayapi/delta.go",
			"d.Head = l.Head", "if DEFECT && len(d.Items) > 1 { d.Items = d.Items[1:] }; d.Head = l.Head"}},
		{"cached-decision", "a gateway does not check a cached token against new revocations", edit{"internal/gateway/core/validate.go",
			"if checked == v.gen {", "if checked == v.gen || DEFECT {"}},
		{"old-node", "a gateway ignores the age of a node's data", edit{"internal/gateway/core/sync.go",
			"s.g.markFresh(r.sender, r.response.sent.minus(r.response.age))", "if DEFECT { r.response.age = 0 }; s.g.markFresh(r.sender, r.response.sent.minus(r.response.age))"}},
		{"renewed-bound", "a restart begins the outage bound anew", edit{"cluster/outage.go",
			"l.inherited = l.saved.At", "l.inherited = l.saved.At; if DEFECT { l.inherited = l.beganAt }"}},
		{"lowered-bound", "a receipt goes by an outage bound that a cut-off node has not heard of", edit{"fsm/outage.go",
			"if is < was {", "if is < was && !DEFECT {"}},
		{"forgotten-node", "a receipt leaves out a node that was removed while it was cut off", edit{"fsm/cluster.go",
			"s.noteDeparture(c.GetId())", "if !DEFECT { s.noteDeparture(c.GetId()) }"}},
		{"unsaved-event", "a node confirms a revocation that a crash can make it forget", edit{"cluster/outage.go",
			"return saved.Head >= head", "return saved.Head >= head || DEFECT"}},
		{"forgotten-gateway", "a receipt leaves out a gateway whose polls no node remembers", edit{"httpapi/gatewayapi/receipt.go",
			"line, isShown := b.judgeProcess(", "if DEFECT && !polled { continue }; line, isShown := b.judgeProcess("}},
		{"logged-secret", "the first node logs the admin token", edit{"server/server.go",
			"c.Bootstrap, err = s.buildBootstrap()", `if DEFECT { s.log.Info("first start", "with", s.creds.AdminToken) }; c.Bootstrap, err = s.buildBootstrap()`}},
	}
}

// rareFaults names the one fault that exposes a mutant, where the ordinary mix takes minutes to get to it. Such a hunt
// injects nothing else, and changes the seed often, because the shape of the cluster matters too.
var rareFaults = map[string]string{
	"K1": "late-heartbeat", "K2": "deposed-leader", "no-quorum": "deposed-leader",
	"K7": "install-snapshot", "K9": "install-snapshot", "S11": "install-snapshot",
	"unsynced-file": "install-snapshot", "unsynced-name": "install-snapshot", "unflushed-checkpoint": "install-snapshot",
	"lone-witness": "refuse-minority", "deaf-witness": "close-port",
	"restore-spares": "restore", "restore-replay": "restore", "restore-enables": "restore",
	"renewed-bound": "outlast-outage", "lowered-bound": "outlast-outage", "forgotten-node": "outlast-outage",
	"unsaved-event": "crash-after-receipt", "G11": "outage", "never-stale": "long-isolation", "old-node": "long-isolation",
}

// aimAt returns the runner that hunts m. The flag -faults takes precedence over rareFaults.
func (r *runner) aimAt(m mutant) *runner {
	aimed := *r
	if fault, ok := rareFaults[m.name]; ok && len(r.faults) == 0 {
		aimed.faults = []string{fault}
		aimed.perSeed = 10
	}
	return &aimed
}

// listMutantHelpers returns the functions that some mutants call.
func listMutantHelpers() []edit {
	return []edit{
		{file: "fsm/defect_helpers.go", new: `package fsm
import ("reflect"; "time")
func readWallClock() int64 { return time.Now().UnixMilli() }
func copyUnexportedField(to, from any, name string) {
	field := func(of any) reflect.Value {
		f := reflect.ValueOf(of).Elem().FieldByName(name)
		return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
	}
	field(to).Set(field(from))
}
`},
		{file: "cluster/defect_helpers.go", new: `package cluster
import ("bytes"; "github.com/keyraft/keyraft/fsm/command")
func changeKey(envelope []byte) []byte {
	e, _, _ := command.CutEnvelope(envelope)
	other := e.Key
	other[0]++
	return bytes.Replace(envelope, e.Key[:], other[:], 1)
}
`},
	}
}

// addMutants adds all mutants to the overlay. Each is off unless defectVariable names it.
func (o overlay) addMutants(root string) error {
	edits := listMutantHelpers()
	var packages []string
	for _, m := range listMutants() {
		e := m.edit
		e.new = strings.ReplaceAll(e.new, "DEFECT", fmt.Sprintf("(chosenDefect == %q)", m.name))
		edits = append(edits, e)
		if dir := path.Dir(e.file); !slices.Contains(packages, dir) {
			packages = append(packages, dir)
			edits = append(edits, edit{file: dir + "/defect.go", new: fmt.Sprintf("package %s\nimport \"os\"\nvar chosenDefect = os.Getenv(%q)\n", path.Base(dir), defectVariable)})
		}
	}
	return o.apply(root, edits)
}

// huntMutants runs the simulation on each chosen mutant until it finds a violation, and prints a
// Markdown table. It returns an error if a mutant survives the limit of processor time.
func (r *runner) huntMutants(out io.Writer) error {
	chosen := slices.DeleteFunc(listMutants(), func(m mutant) bool {
		return r.mutants != "all" && !slices.Contains(strings.Split(r.mutants, ","), m.name)
	})
	if len(chosen) == 0 {
		return fmt.Errorf("there is no mutant %q; see test/sim/simulate/mutants.go", r.mutants)
	}
	_, _ = fmt.Fprint(out, "| Mutant | Defect | Found as | Seed | Histories | CPU seconds |\n|---|---|---|--:|--:|--:|\n")
	var survivors []string
	for _, m := range chosen {
		row, err := r.aimAt(m).hunt(m)
		if err != nil {
			return err
		}
		if row == "" {
			survivors = append(survivors, m.name)
			row = "**not found** | | |"
		}
		_, _ = fmt.Fprintf(out, "| %s | %s | %s |\n", m.name, m.about, row)
	}
	if len(survivors) > 0 {
		return fmt.Errorf("the simulation did not find %s within %s", strings.Join(survivors, ", "), r.duration)
	}
	return nil
}

// hunt returns the table cells for a mutant that was found, or "". A violation counts only if the same
// histories pass without the defect.
func (r *runner) hunt(m mutant) (string, error) {
	histories := 0
	var cpu time.Duration
	for number := r.first; cpu < r.duration; number++ {
		got, err := r.runSeed(number, r.perSeed, m.name)
		if err != nil {
			return "", err
		}
		histories += got.Histories
		cpu += got.CPU
		v := got.Violation
		if v == nil {
			continue
		}

		upTo := v.History
		if v.Invariant == "crash" {
			upTo = r.perSeed // the history is unknown
		}
		control, err := r.runSeed(number, upTo, "")
		if err != nil {
			return "", err
		}
		if control.Violation != nil {
			return "", fmt.Errorf("a violation without any mutant: %s", control.Violation)
		}

		r.logf("%s: %s", m.name, v)
		return fmt.Sprintf("%s | %d | %d | %.1f", v.Invariant, number, histories+upTo-got.Histories, cpu.Seconds()), nil
	}
	return "", nil
}
