package fsm

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func documentTenant(expect uint64, hosts ...string) *command.PutTenant {
	return &command.PutTenant{Expect: expect, Tenant: &state.Tenant{Id: "open", Settings: &state.TenantSettings{DocumentHosts: hosts}}}
}

func documentCommand(id string, expect uint64) *command.PutDocumentClient {
	return &command.PutDocumentClient{Expect: expect, Limit: 2, Client: &state.Client{
		Tenant: "open", Id: id, SelfRegistered: true, Document: &state.ClientDocument{Digest: digest(id), FetchedAt: t0},
	}}
}

// TestDocumentClientsAreCheckedAgainOnApply checks the rules that must hold even if a node decided on outdated state.
func TestDocumentClientsAreCheckedAgainOnApply(t *testing.T) {
	t.Parallel()
	const a, b, own = "https://a.example/c", "https://b.example/c", "https://a.example/own"
	n := newBootedNode(t)
	tenant := n.must(documentTenant(0, "a.example", "b.example")).Generation
	n.mustReject(documentCommand("https://other.example/c", 0), command.Disabled)

	generation := n.must(&command.PutClient{Client: &state.Client{Tenant: "open", Id: own}}).Generation
	n.mustReject(documentCommand(own, generation), command.Conflict)
	approved := documentCommand(a, 0)
	approved.Client.Approval = &state.Approval{By: "itself"}
	n.mustReject(approved, command.Invalid)

	first := n.must(documentCommand(a, 0)).Generation
	n.must(documentCommand(b, 0))
	n.mustReject(documentCommand(a+"2", 0), command.NotReady)

	n.must(documentTenant(tenant, "a.example"))
	for id, want := range map[string]bool{a: false, b: true, own: false} {
		revoked := n.View().Revocation("open", "", "client", id, 0).Seq != 0
		assert.Equal(t, want, revoked, id)
	}
	n.must(&command.DeleteClient{Tenant: "open", Id: b})
	n.must(documentCommand(a+"2", 0))

	disabled := documentCommand(a, 0).GetClient()
	disabled.Disabled = true
	n.mustReject(documentCommand(a, n.must(&command.PutClient{Client: disabled, Expect: first}).Generation), command.Disabled)
}
