// Package command defines the commands that change the replicated state, their encoding in the Raft log, and
// their results.
//
// A log entry has a fixed header (timestamp, elapsed milliseconds, epoch) followed by one envelope per
// command. The proposing node encodes the envelopes, and the leader only concatenates them.
//
// The types are not safe for concurrent modification. The package uses no clock, randomness or maps.
package command

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Kind is the numeric type of a command in the Raft log. It comes from the option (kind) in the command's
// .proto file and is never reused. A new type may be proposed only once all nodes support it, as shown by the
// cluster's feature level.
type Kind uint16

// Version is the payload version that this binary writes for all command kinds.
const Version = 1

// Command is a protobuf message that describes one change to the replicated state.
type Command interface {
	proto.Message
	Kind() Kind
}

// New returns an empty command of kind k, or an error if the kind or version is unknown. The caller must then
// halt, because skipping a command would make replicas diverge.
func New(k Kind, version uint8) (Command, error) {
	if version != Version {
		return nil, fmt.Errorf("command kind %d version %d is unknown to this binary (feature level %d): %w", k, version, Level, ErrNewer)
	}
	c := newPayload(k)
	if c == nil {
		return nil, fmt.Errorf("command kind %d is unknown to this binary (feature level %d): %w", k, Level, ErrNewer)
	}
	return c, nil
}
