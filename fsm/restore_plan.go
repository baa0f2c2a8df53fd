package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/storage"
)

// RecordQuery names a deleted record, and the state into which it shall come back.
type RecordQuery struct {
	Tenant string
	Kind   string      // one of RestorableKinds
	Name   string      // its ID or its name in the backup
	Now    *state.View // must descend from state.View.Fork
	Clock  int64       // milliseconds
}

// RecordError says why a record cannot come back.
type RecordError struct {
	Code   string // RecordNotFound, RecordExists or RecordConflicts
	Reason string
}

// The values of RecordError.Code.
const (
	RecordNotFound  = "not_in_backup"
	RecordExists    = "exists"
	RecordConflicts = "conflict"
)

// Error returns the reason.
func (e *RecordError) Error() string { return e.Reason }

func refuseRecord(code, format string, args ...any) error {
	return &RecordError{code, fmt.Sprintf(format, args...)}
}

// restorableTables returns the tables whose records can come back one by one.
func restorableTables() []*state.Table {
	return []*state.Table{
		tableOf[*state.Application](), tableOf[*state.Client](), tableOf[*state.User](), tableOf[*state.API](),
		tableOf[*state.Scope](), tableOf[*state.Role](), tableOf[*state.Group](), tableOf[*state.KeyManager](),
		tableOf[*state.TrustedIssuer](), tableOf[*state.IdentityProvider](), tableOf[*state.UserStore](),
		tableOf[*state.KerberosRealm](), tableOf[*state.ServiceProvider](), tableOf[*state.CrossAppRule](),
	}
}

// RestorableKinds returns the kinds of records that PlanRecordRestore knows, such as "key-manager".
func RestorableKinds() (kinds []string) {
	for _, table := range restorableTables() {
		kinds = append(kinds, strings.ReplaceAll(table.Name, " ", "-"))
	}
	return kinds
}

// PlanRecordRestore verifies the backup in r, and returns the command that brings one deleted record back from it, with
// a report of what that command does to q.Now. It changes nothing. The error is a *RecordError if the backup is fine
// but the record cannot come back. dir is a temporary folder, which is removed afterwards.
func PlanRecordRestore(r io.Reader, dir string, o storage.Options, q RecordQuery) (_ *command.RestoreRecord, _ RestoreReport, err error) {
	in, err := newReader(r)
	if err == nil {
		err = checkBackupLevel(in.Header.FeatureLevel, q.Now.Counters().Level)
	}
	if err != nil {
		return nil, RestoreReport{}, err
	}
	db, backup, err := buildStore(filepath.Join(dir, "scratch"), o, in)
	if err != nil {
		return nil, RestoreReport{}, errors.Join(fmt.Errorf("read the backup: %w", err), remove(dir, o))
	}
	defer func() { err = errors.Join(err, db.CloseDirty(), remove(dir, o)) }()
	p := &recordPlan{
		rewrite: newRewrite(backup, in.Header, RestorePlan{Now: q.Now, Index: q.Now.Index() + 1, Clock: q.Clock}), tenant: q.Tenant,
		c: &command.RestoreRecord{Tenant: q.Tenant, Epoch: q.Now.Epoch(), ReadHead: q.Now.Head(), BackupTakenAt: in.Header.TakenAt / 1000},
	}
	defer p.Close()
	err = p.run(q)
	return p.c, p.report, err
}

// recordPlan picks from a backup what one record had when it was deleted. Its batch only collects failed reads.
type recordPlan struct {
	*rewrite
	tenant  string
	c       *command.RestoreRecord
	leftOut []RestoreChange
}

func (p *recordPlan) run(q RecordQuery) error {
	switch {
	case !p.isOwnPast: // the hashes and secrets in it rest on other keys
		return refuseRecord(RecordConflicts, "the backup is from another cluster, or from before this one was restored from another's; "+
			"use a backup that this cluster has taken")
	case !p.backup.HasTenant(q.Tenant):
		return refuseRecord(RecordNotFound, "the backup has no tenant %q", q.Tenant)
	case !p.continues(q.Tenant):
		return refuseRecord(RecordConflicts, "the tenant %q was deleted after the backup; only a restore of the whole backup returns it", q.Tenant)
	}
	at := slices.Index(RestorableKinds(), q.Kind)
	if at < 0 {
		return refuseRecord(RecordNotFound, "a single record can be of the kinds %s", strings.Join(RestorableKinds(), ", "))
	}
	table := restorableTables()[at]
	record, err := p.find(table, q.Name)
	if err != nil {
		return err
	}
	named := p.describe(table.Name, p.tenant, record)
	p.c.RecordKind, p.c.Id, p.c.Name = table.Name, named.ID, named.Name
	if err := p.add(record); err != nil {
		return err
	}
	p.warnOfBreakIn()
	if proto.Size(p.c) > command.MaxAPI {
		return refuseRecord(RecordConflicts, "the %s has too many parts for one write; restore the whole backup instead", table.Name)
	}
	return cmp.Or(p.Err(), p.rehearse())
}

// warnOfBreakIn notes a rotation of the key for hashes, as after a break-in. Nobody could replace a deleted record's secrets then.
func (p *recordPlan) warnOfBreakIn() {
	newest := func(v *state.View) (version uint32) {
		for _, k := range v.ClusterKeys("hash") {
			version = max(version, k.GetVersion())
		}
		return version
	}
	if newest(p.running) > newest(p.backup) {
		p.warn("the cluster's keys were rotated after the backup; if that was for a break-in, replace the secrets of what comes back")
	}
}

// find returns the deleted record that has this ID in the backup, or else this name.
func (p *recordPlan) find(table *state.Table, name string) (proto.Message, error) {
	var byID, byName, living []proto.Message
	err := table.EachPair(p.backup, p.running, func(pair state.RowPair) error {
		if pair.Backup == nil || table.TenantOf(pair.Key) != p.tenant {
			return nil
		}
		record, err := table.DecodeRecord(pair.Backup)
		if err != nil {
			return err
		}
		switch named := p.describe(table.Name, p.tenant, record); {
		case named.ID != name && !strings.EqualFold(named.Name, name):
		case named.ID == name && pair.Running != nil:
			return p.refuseLiving(table, name)
		case named.ID == name:
			byID = append(byID, record)
		case pair.Running != nil:
			living = append(living, record)
		default:
			byName = append(byName, record)
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case len(byID) > 0:
		return byID[0], nil
	case len(byName) == 1:
		return byName[0], nil
	case len(byName) > 1:
		var ids []string
		for _, record := range byName[:min(len(byName), 20)] {
			ids = append(ids, p.describe(table.Name, p.tenant, record).ID)
		}
		return nil, refuseRecord(RecordConflicts, "%d deleted records are named %q; give one of the IDs %s", len(byName), name, strings.Join(ids, ", "))
	case len(living) > 0:
		return nil, p.refuseLiving(table, name)
	}
	return nil, refuseRecord(RecordNotFound, "the backup has no %s with the name or ID %q in the tenant %s; try another backup", table.Name, name, p.tenant)
}

func (p *recordPlan) refuseLiving(table *state.Table, name string) error {
	return refuseRecord(RecordExists, "the %s %q exists, and only a deleted record comes back; if this is a new one, delete it first", table.Name, name)
}

// add puts a record into the command, with what belongs to it.
func (p *recordPlan) add(record proto.Message) error {
	switch m := record.(type) {
	case *state.Application:
		return p.addApplication(m)
	case *state.Client:
		return p.addSingleClient(m)
	case *state.User:
		return p.addUser(m)
	case *state.API:
		return p.addAPI(m)
	case *state.TrustedIssuer:
		p.c.TrustedIssuer = p.withoutLostClients(m)
	case *state.Scope:
		p.c.Scopes = append(p.c.Scopes, m)
		if err := p.checkUnchanged(deletedScope, m.GetName(), m); err != nil {
			return err
		}
	case *state.Role:
		p.c.Role = m
		d, err := p.running.Deletion(p.tenant, deletedRole, m.GetName())
		if p.Fail(err); !d.Has(partOfCreation(m)) { // rules that were made for a namesake may still name it
			m.CreatedAt = p.now
		}
	case *state.Group:
		if err := p.addGroup(m); err != nil {
			return err
		}
	case *state.KerberosRealm:
		p.c.KerberosRealm = m
		if err := p.checkRealm(m); err != nil {
			return err
		}
	default:
		c := p.c.ProtoReflect()
		for _, f := range comparedFields(c) {
			if f.Message() == record.ProtoReflect().Descriptor() {
				c.Set(f, protoreflect.ValueOfMessage(record.ProtoReflect()))
			}
		}
	}
	if m := p.c.GetKeyManager(); m != nil {
		p.prepareReturn(m, p.running.KeyManagersBeside(m))
	}
	if setField(proto.Clone(record), "disabled", true) {
		p.warn("it has the settings and keys of the backup; check them before you enable it")
	} else {
		p.warn("a %s cannot be disabled, so it counts at once for all that still name it", p.c.GetRecordKind())
	}
	return p.checkNames(record)
}

// checkNames refuses a record that names a missing role, group or scope. The command's own scopes count as present.
// It warns of what findDoubts finds, or refuses a record that cannot be disabled.
func (p *recordPlan) checkNames(record proto.Message) error {
	if doubts := p.findDoubts(record, p.c); setField(proto.Clone(record), "disabled", true) {
		p.warnOfDoubts(record, doubts)
	} else if doubts != nil {
		return refuseRecord(RecordConflicts, "%s, so it may give more than it did; restore that first, or create the record anew", doubts[0])
	}
	var scopes []string
	for _, scope := range p.c.GetScopes() {
		scopes = append(scopes, scope.GetName())
	}
	err := p.running.Rules(p.tenant).CheckWrite(record, scopes...)
	if missing, ok := errors.AsType[*state.MissingError](err); ok {
		first := missing.Missing[0]
		return refuseRecord(RecordConflicts, "it needs the %s %q, which is deleted too; restore that first", first.Kind, first.Name)
	}
	return err
}

// findDoubts says why a record may give more when it comes back than it did in the backup: what it names has a namesake now, or what has
// limited it is gone. with holds what comes back beside it, and may be nil.
func (r *rewrite) findDoubts(record proto.Message, with *command.RestoreRecord) (doubts []string) {
	tenant := firstText(record, "tenant")
	api, _ := record.(*state.API)
	for _, ref := range state.NamedBy(record) {
		older, existed := r.backup.Rules(tenant).CreatedAt(ref)
		if newer, exists := r.running.Rules(tenant).CreatedAt(ref); existed && exists && newer != older {
			doubts = append(doubts, fmt.Sprintf("the %s %q was deleted and created again after the backup", ref.Kind, ref.Name))
		}
	}
	for _, audience := range audiencesOf(record) {
		for _, name := range without(listAPIsWith(r.backup, tenant, audience), listAPIsWith(r.running, tenant, audience)) {
			if name != with.GetApi().GetName() && name != api.GetName() {
				doubts = append(doubts, fmt.Sprintf("the audience %q has lost its API %q after the backup", audience, name))
			}
		}
	}
	if with != nil { // a whole restore brings these back
		lost, err := r.running.Rules(tenant).FindLostLimits(record, r.backup)
		r.Fail(err)
		for _, ref := range lost {
			doubts = append(doubts, fmt.Sprintf("the %s %q has limited it, and was deleted after the backup", ref.Kind, ref.Name))
		}
	}
	for _, name := range api.AllScopes() {
		older, _ := r.backup.Scope(tenant, name)
		_, exists := r.running.Scope(tenant, name)
		comesBack := slices.ContainsFunc(with.GetScopes(), func(s *state.Scope) bool { return s.GetName() == name })
		if older.IsRestricted() && !exists && !comesBack {
			doubts = append(doubts, fmt.Sprintf("the restricted scope %q was deleted after the backup", name))
		}
	}
	return doubts
}

func listAPIsWith(v *state.View, tenant, audience string) (names []string) {
	v.EachAudienceRule(tenant, oauth.NormalizeAudience(audience), func(rule *state.AudienceRule) bool {
		names = append(names, rule.GetApi())
		return true
	})
	return names
}

// audiencesOf returns the audiences for which a record gives tokens unless an API has a rule against that.
func audiencesOf(record proto.Message) []string {
	switch m := record.(type) {
	case *state.API:
		return m.GetAudience()
	case *state.Client:
		return append(slices.Clone(m.GetResources()), m.GetDefaultAudience())
	case *state.Application:
		return []string{m.GetDefaultAudience()}
	case *state.Scope:
		return m.GetAudiences()
	}
	return nil
}

func (r *rewrite) warnOfDoubts(record proto.Message, doubts []string) {
	for _, doubt := range doubts {
		r.warn("%s; check that before you enable %q", doubt, firstText(record, "username", "name", "id", "entity_id", "issuer"))
	}
}

// rehearse applies a copy of the command to the running state without a commit, and reports what it does.
func (p *recordPlan) rehearse() error {
	b := state.NewBatch(p.running)
	defer b.Close()
	r := &revival{step: step{Batch: b, index: p.index, now: p.now}, c: cloneOf(p.c), report: func(record proto.Message, reason string) {
		p.report.Changes = append(p.report.Changes, p.describeOutcome(record, reason))
	}}
	verdict := r.run().Reject
	p.report.Changes = append(p.report.Changes, p.leftOut...)
	switch {
	case b.Err() != nil || verdict == command.Accepted:
		return b.Err()
	case verdict == command.Exists, verdict == command.Conflict:
		return refuseRecord(RecordConflicts, "another record has taken its name, its ID or its issuer; change or delete that one first")
	case verdict == command.NotReady:
		return refuseRecord(RecordConflicts, "the tenant has reached its limit of such records; delete one first")
	case verdict == command.NotFound, verdict == command.Disabled:
		return refuseRecord(RecordConflicts, "its owner or its parent is deleted or disabled; restore or enable that first")
	}
	return refuseRecord(RecordConflicts, "it cannot be created again: %v", verdict)
}

func (p *recordPlan) describeOutcome(record proto.Message, reason string) RestoreChange {
	descriptor := record.ProtoReflect().Descriptor()
	at := slices.IndexFunc(state.Tables(), func(t state.Table) bool {
		return t.Record != nil && t.Record.ProtoReflect().Descriptor() == descriptor
	})
	change := p.describe(state.Tables()[at].Name, p.tenant, record)
	change.Outcome, change.Reason = outcomeRestored, reason
	if reason != "" {
		change.Outcome = outcomeDeleted
	} else if m, ok := record.(interface{ GetDisabled() bool }); ok && m.GetDisabled() {
		change.Outcome = outcomeDisabled
	}
	return change
}

// leaveOut reports a part that stays deleted.
func (p *recordPlan) leaveOut(record proto.Message, reason string) {
	p.leftOut = append(p.leftOut, p.describeOutcome(record, reason))
}
