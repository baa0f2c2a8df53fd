package cluster

import (
	"encoding/json"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/keyraft/keyraft/fsm/command"
)

// LeftOutCommand describes a command that a rescue has not applied, so that an operator can repeat it. It holds no secret.
type LeftOutCommand struct {
	Index   uint64 `json:"index"`
	At      int64  `json:"at,omitempty"` // Unix seconds
	Command string `json:"command"`      // such as PutClient
	Tenant  string `json:"tenant,omitempty"`
	Target  string `json:"target,omitempty"`
	Actor   string `json:"actor,omitempty"` // as the audit log would have named her
}

// describeEntry describes the commands of a log entry, except those by which a leader only marks its term or the time.
func describeEntry(l *raft.Log) (all []LeftOutCommand) {
	if l.Type != raft.LogCommand {
		return nil
	}
	header, envelopes, err := command.ParseEntry(l.Data)
	if err != nil {
		return []LeftOutCommand{{Index: l.Index, Command: "unreadable"}}
	}
	for _, e := range envelopes {
		if e.Kind != command.KindTermStart && e.Kind != command.KindClockAdvance {
			c := describeCommand(e)
			c.Index = l.Index
			c.At = header.Stamp / 1000
			all = append(all, c)
		}
	}
	return all
}

func describeCommand(e command.Envelope) (out LeftOutCommand) {
	c, err := e.Decode()
	if audited, ok := c.(*command.Audited); ok {
		var row struct{ Actor, Target string }
		_ = json.Unmarshal(audited.GetRow(), &row) // the rest is still worth listing
		out.Tenant = audited.GetTenant()
		out.Actor = row.Actor
		out.Target = row.Target
		e.Kind = command.Kind(audited.GetOf())
		c, err = audited.DecodeInner()
	}
	if err != nil {
		out.Command = fmt.Sprintf("unreadable, of kind %d", e.Kind)
		return out
	}
	out.Command = string(c.ProtoReflect().Descriptor().Name())
	if tenant := tenantOf(c); tenant != "" {
		out.Tenant = tenant
	}
	if revoke, ok := c.(*command.Revoke); ok {
		out.Target = revoke.GetTargetKind() + " " + revoke.GetTarget()
	}
	return out
}
