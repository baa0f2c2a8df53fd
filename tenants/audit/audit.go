// Package audit records who changed what, and from where, in a tamper-evident log.
//
// A change by an administrator or a developer is proposed in one command with its audit row, so both are
// stored or neither is. An action that does not change the state (removing a member, taking a snapshot) gets
// its own row before it runs. Frequent events (wrong passwords, revoked tokens) are counted and written as
// summaries: see Events. A sign-in has its row in the command that creates its session: see ProposeSession.
//
// Each tenant has its own hash chain of rows. A row is one JSON object on one line. Its last field is the
// SHA-256 of the other fields, which include the hash of the previous row. Verify checks such lines from any
// source.
//
// Rows contain no secrets: byte values (hashes, sealed values) appear as a fingerprint, and passwords are
// left out. The package is safe for concurrent use.
package audit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// Origin identifies the caller and the HTTP request that caused an audited action.
type Origin struct {
	Tenant  string // tenant in the request path; "" is the cluster, which is audited in the tenant "default"
	Actor   string // name of the caller, such as "token ops" or "user ann"
	ActorID string // the ID of a user, which stays when the name changes
	Client  string // the client through which a user acts
	Address string
	Request string // request ID
	Method  string // HTTP method
	Path    string

	ActorName string // of an admin token or a client, which Actor names by its ID
	Message   string // the caller's own words about the change, such as a commit

	// Counted means that the caller's actions are counted by Events and get no row each. Clients, for
	// example, revoke tokens very often.
	Counted bool
}

// MessageHeader is the request header that gives Origin.Message, with at most MaxMessage bytes.
const (
	MessageHeader = "X-Keyraft-Message"
	MaxMessage    = 1000
)

type originKey struct{}

// WithOrigin returns a context that names the caller and request to record in audit rows.
func WithOrigin(ctx context.Context, a Origin) context.Context {
	return context.WithValue(ctx, originKey{}, a)
}

// ActorOf returns the name of the caller that WithOrigin stored in ctx for the audit log. It returns "" if
// there is no caller, as in background jobs.
func ActorOf(ctx context.Context) string {
	origin, _ := ctx.Value(originKey{}).(Origin)
	return origin.Actor
}

// NameActor is ActorOf for people to read: it adds the name of an admin token or a client to its ID.
func NameActor(ctx context.Context) string {
	origin, _ := ctx.Value(originKey{}).(Origin)
	if origin.ActorName == "" {
		return truncateString(origin.Actor)
	}
	return truncateString(origin.Actor + " (" + origin.ActorName + ")")
}

// CopyOrigin returns ctx with the Origin of another context. Use it for work that outlives the request.
func CopyOrigin(ctx, from context.Context) context.Context {
	if origin, ok := from.Value(originKey{}).(Origin); ok {
		return WithOrigin(ctx, origin)
	}
	return ctx
}

// Actor names for rows that have no authenticated caller.
const (
	// Server is the actor of background jobs and of the server's reactions to detected attacks.
	Server = "keyraft"
	// Anonymous is the actor of unauthenticated requests.
	Anonymous = "anonymous"
)

// row is an audit entry before it is stored. The state machine adds the sequence number, time and hashes.
type row struct {
	Tenant     string         `json:"tenant,omitempty"`
	Actor      string         `json:"actor"`
	ActorName  string         `json:"actor_name,omitempty"`
	ActorID    string         `json:"actor_id,omitempty"`
	Client     string         `json:"client,omitempty"`
	Address    string         `json:"address,omitempty"`
	Request    string         `json:"request,omitempty"`
	Action     string         `json:"action"`
	Change     string         `json:"change,omitempty"` // create, update or delete, if Action is a closer word for that
	Kind       string         `json:"kind"`
	Target     string         `json:"target,omitempty"`
	TargetName string         `json:"target_name,omitempty"` // if Target is an ID
	Count      int            `json:"count,omitempty"`
	User       string         `json:"user,omitempty"` // name of the user whom the target belongs to
	Message    string         `json:"message,omitempty"`
	About      about          `json:"about,omitzero"`
	Before     map[string]any `json:"before,omitempty"`
	After      map[string]any `json:"after,omitempty"`
}

func (r *row) setOrigin(o Origin) {
	r.Tenant = cmp.Or(r.Tenant, o.Tenant)
	r.Actor, r.ActorName, r.ActorID, r.Client = o.Actor, o.ActorName, o.ActorID, o.Client
	r.Address, r.Request, r.Message = o.Address, o.Request, o.Message
}

const (
	// maxRow is the size limit of a row in bytes, safely below the state machine's limit. In a larger row,
	// fields longer than maxValue bytes are truncated.
	maxRow   = 24 << 10
	maxValue = 256
)

// encodeLine encodes the audit row as one line of JSON. It shortens or omits values that are too long. A row
// without an acting user or client is attributed to "anonymous".
func (r *row) encodeLine() []byte {
	r.Actor = cmp.Or(r.Actor, Anonymous)
	r.Actor = truncateString(r.Actor)
	r.ActorName = truncateString(r.ActorName)
	r.TargetName = truncateString(r.TargetName)
	r.Client = truncateString(r.Client)
	r.Target = truncateString(r.Target)
	r.Address = truncateString(r.Address)

	out, err := json.Marshal(r)
	for _, limit := range []int{maxRow / 2, maxValue} {
		if err != nil || len(out) <= maxRow {
			break
		}
		r.dropUnchangedItems()
		truncateFields(r.Before, limit)
		truncateFields(r.After, limit)
		out, err = json.Marshal(r)
	}

	if err != nil || len(out) > maxRow { // still too large after truncation
		r.Before = nil
		r.After = map[string]any{"left_out": "the change is too large to be told"}
		out, _ = json.Marshal(r) // cannot fail: only strings are left
	}
	return escapeControls(out)
}

// dropUnchangedItems replaces a list that has changed, such as "operations", by "operations_removed" in Before and
// "operations_added" in After. One changed item among thousands would otherwise be cut off.
func (r *row) dropUnchangedItems() {
	for _, name := range slices.Collect(maps.Keys(r.Before)) {
		before, wasList := r.Before[name].([]any)
		if after, isList := r.After[name].([]any); wasList && isList {
			delete(r.Before, name)
			delete(r.After, name)
			r.Before[name+"_removed"], r.After[name+"_added"] = subtract(before, after), subtract(after, before)
		}
	}
}

func subtract(list, others []any) []any {
	known := map[string]bool{}
	for _, item := range others {
		known[fmt.Sprintf("%#v", item)] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(item any) bool { return known[fmt.Sprintf("%#v", item)] })
}

func truncateString(s string) string {
	for len(s) > maxValue {
		s = strings.ToValidUTF8(s[:maxValue-3], "") + "…"
	}
	return s
}

// truncateFields shortens each value in members whose JSON exceeds limit bytes. The replacement is a
// string with the value's size and first bytes.
func truncateFields(members map[string]any, limit int) {
	for name, value := range members {
		if text, err := json.Marshal(value); err == nil && len(text) > limit {
			members[name] = fmt.Sprintf("%d bytes that begin with %s", len(text), truncateString(strings.ToValidUTF8(string(text[:100]), "")))
		}
	}
}

// escapeControls escapes terminal control and bidirectional text characters in a JSON line. They
// occur only inside strings, so the JSON value does not change.
func escapeControls(line []byte) []byte {
	out := make([]byte, 0, len(line))
	for len(line) > 0 {
		c, size := utf8.DecodeRune(line)
		switch {
		case c < utf8.RuneSelf || !unicode.In(c, unicode.C, unicode.Zl, unicode.Zp):
			out = append(out, line[:size]...)
		case c <= 0xffff:
			out = fmt.Appendf(out, `\u%04x`, c)
		default:
			c -= 0x10000
			out = fmt.Appendf(out, `\u%04x\u%04x`, 0xd800+c>>10, 0xdc00+c&0x3ff)
		}
		line = line[size:]
	}
	return out
}

// WrapCommand returns a command that applies c and writes an audit row for it. It returns c unchanged if no
// row is needed: c is routine (such as a login step), ctx names no caller, or the caller's actions are so
// frequent that they are logged only as totals.
func WrapCommand(ctx context.Context, view func() *state.View, c command.Command) (command.Command, error) {
	origin, ok := ctx.Value(originKey{}).(Origin)
	if _, addsCredential := c.(*command.PutCredential); addsCredential && !ok { // it gives lasting access
		origin, ok = Origin{Actor: "login"}, true
	}
	if !ok || origin.Counted || isRoutine(c) {
		return c, nil
	}
	v := view()
	r := describeCommand(v, c)
	r.setOrigin(origin)
	r.User = affectedUser(v, c, r.Tenant)
	r.About = aboutCommand(v, c)
	chain := chainOf(r.Tenant)
	if t := v.Tenant(chain); t.GetDeletion() != nil { // the tenant's own log is deleted with the tenant
		chain = state.GlobalTenant
	}
	return command.WithAudit(chain, r.encodeLine(), c)
}

// WrapJoin is WrapCommand for a node that joins from the given address. Its only credential is its join token.
func WrapJoin(join *command.Join, from string) (command.Command, error) {
	id := join.GetNode().GetId()
	r := row{Actor: "node " + id, Address: from, Action: "join", Kind: "node", Target: id}
	return command.WithAudit(state.GlobalTenant, r.encodeLine(), join)
}

// isRoutine reports whether c needs no audit row.
func isRoutine(c command.Command) bool {
	if r, ok := c.(*command.Revoke); ok && r.GetSignalled() && r.GetKeyManager() == "" { // it ends only logins that are under way
		return true
	}
	return c.Kind().Class().Routine
}

// chainOf returns the name of the audit log for a tenant. Cluster-wide actions (tenant "") go to the log of
// the tenant "default", whose administrators operate the cluster.
func chainOf(tenant string) string {
	return cmp.Or(tenant, state.GlobalTenant)
}

// RecordCall writes an audit row with the HTTP method and path of the request in ctx.
func RecordCall(ctx context.Context, propose command.Propose) error {
	origin, _ := ctx.Value(originKey{}).(Origin)
	return RecordAction(ctx, propose, origin.Method, origin.Path, "")
}

// RecordAction writes an audit row for an action that does not change the state. Call it before the action.
func RecordAction(ctx context.Context, propose command.Propose, action, kind, target string) error {
	origin, ok := ctx.Value(originKey{}).(Origin)
	if !ok {
		origin.Actor = Server
	}
	r := row{Action: action, Kind: kind, Target: target}
	r.setOrigin(origin)
	return appendRow(ctx, propose, &r)
}

func appendRow(ctx context.Context, propose command.Propose, r *row) error {
	plain := command.WithoutKey(context.WithValue(ctx, originKey{}, nil)) // do not audit the audit row itself
	result, err := propose(plain, &command.AppendAudit{Tenant: chainOf(r.Tenant), Rows: [][]byte{r.encodeLine()}})
	if err != nil {
		return err
	}
	return result.Err()
}
