package audit

import (
	"context"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Party is the subject or the actor of a token.
type Party struct {
	User    *state.User // nil if it has no account here
	Issuer  string      // the trusted issuer that has named it, or ""
	Subject string
}

// Impersonation describes a token with which a person acts for somebody else.
type Impersonation struct {
	Tenant, Client   string
	Address, Request string
	Actor, Subject   Party

	TokenID, Scope string
	Audience       []string
	Expires        int64 // Unix seconds
}

// RecordImpersonation writes the row for such a token, and returns once it is committed.
func RecordImpersonation(ctx context.Context, propose command.Propose, i *Impersonation) error {
	r := row{
		Tenant: i.Tenant, Actor: "subject " + i.Actor.Subject, Client: i.Client, Address: i.Address, Request: i.Request,
		Action: "impersonate", Kind: "subject", Target: i.Subject.Subject,
		After: map[string]any{"jti": i.TokenID, "sub": i.Subject.Subject, "scope": i.Scope, "audience": i.Audience, "expires_at": i.Expires},
	}
	if u := i.Actor.User; u != nil {
		r.Actor, r.ActorID = "user "+u.GetUsername(), u.GetId()
	}
	if u := i.Subject.User; u != nil {
		r.Kind, r.Target, r.User = "user", u.GetUsername(), u.GetUsername()
	}
	if i.Actor.Issuer != "" {
		r.After["actor_issuer"] = i.Actor.Issuer
	}
	if i.Subject.Issuer != "" {
		r.After["subject_issuer"] = i.Subject.Issuer
	}
	return appendRow(ctx, propose, &r)
}
