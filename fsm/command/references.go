package command

import (
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// RuleChange is what a command does to the references between records. It writes one record or deletes one.
type RuleChange struct {
	Tenant string

	written proto.Message
	created []state.Ref // with the written record
	deleted state.Ref
	api     *PutAPI // if that is the command
}

// RuleChangeOf returns what c does to references. ok is false if c cannot break any.
func RuleChangeOf(c Command) (change RuleChange, ok bool) {
	switch c := c.(type) {
	case *PutTenant:
		return RuleChange{Tenant: c.GetTenant().GetId(), written: c.GetTenant()}, true
	case *PutClient:
		return writeOf(c.GetClient()), len(c.GetClient().GetOnlyRoles()) > 0
	case *PutScope:
		return writeOf(c.GetScope()), true
	case *PutGroup:
		return writeOf(c.GetGroup()), true
	case *PutAPI:
		change = writeOf(c.GetApi())
		change.api = c
		for _, scope := range c.GetNewScopes() {
			change.created = append(change.created, state.Ref{Kind: state.RefScope, Name: scope.GetName()})
		}
		for _, role := range c.GetNewRoles() {
			change.created = append(change.created, state.Ref{Kind: state.RefRole, Name: role})
		}
		return change, true
	case *PutKeyManager:
		return writeOf(c.GetKeyManager()), true
	case *PutServiceProvider:
		return writeOf(c.GetProvider()), true
	case *PutCrossAppRule:
		return writeOf(c.GetRule()), true
	case *PutTrustedIssuer:
		return writeOf(c.GetIssuer()), true
	case *PutIdentityProvider:
		return writeOf(c.GetProvider()), true
	case *PutUserStore:
		return writeOf(c.GetStore()), true
	case *PutKerberosRealm:
		return writeOf(c.GetRealm()), true
	case *DeleteScope:
		return deletionOf(c.GetTenant(), state.RefScope, c.GetName()), true
	case *DeleteRole: // force is safe, because the rules go on requiring the role
		return deletionOf(c.GetTenant(), state.RefRole, c.GetName()), !c.GetForce()
	case *DeleteGroup:
		return deletionOf(c.GetTenant(), state.RefGroup, c.GetName()), true
	case *DeleteTrustedIssuer:
		return deletionOf(c.GetTenant(), state.RefIssuer, c.GetIssuer()), true
	case *DeleteAPI:
		return deletionOf(c.GetTenant(), state.RefAPI, c.GetName()), true
	}
	return RuleChange{}, false
}

type tenantRecord interface {
	proto.Message
	GetTenant() string
}

func writeOf(record tenantRecord) RuleChange {
	return RuleChange{Tenant: record.GetTenant(), written: record}
}

func deletionOf(tenant, kind, name string) RuleChange {
	return RuleChange{Tenant: tenant, deleted: state.Ref{Kind: kind, Name: name}}
}

// Check returns a *state.MissingError, a *state.InUseError, a *state.OthersAudienceError or a *state.RouteTakenError if the change
// would break a reference among the rules of its tenant. Any other error is a failed read.
func (c RuleChange) Check(rules state.Rules) error {
	if c.api != nil {
		return c.checkAPI(rules)
	}
	if c.written != nil {
		return rules.CheckWrite(c.written, c.created...)
	}
	return rules.CheckDeletion(c.deleted)
}

// checkAPI passes over what a developer's draft has already. That is checked again when it is confirmed, and must not stop her
// free changes meanwhile.
func (c RuleChange) checkAPI(rules state.Rules) (err error) {
	written := c.api.GetApi()
	var drafted *state.API
	if c.api.GetByDeveloper() {
		if drafted, err = rules.Drafted(written.GetName()); err != nil {
			return err
		}
	}

	if err := rules.CheckAudiences(written, drafted); err != nil {
		return err
	}
	if err := rules.CheckWrittenRoute(written, c.api.GetByDeveloper(), c.api.GetConfirm()); err != nil {
		return err
	}
	return rules.CheckWrite(written, append(drafted.NamedRecords(), c.created...)...)
}
