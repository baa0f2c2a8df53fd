package command

import (
	"errors"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// ErrNewer means that data comes from a newer release than this binary. The data is not damaged. The text
// ends a message that names this binary.
var ErrNewer = errors.New("start a newer one; to go back to this release instead, restore a backup from before the upgrade into a new cluster (docs/operate/upgrade.md)")

// firstKinds holds the lowest command kind of each feature level. A released level gets no further kinds,
// so a new kind belongs to the newest level. Add a number here when you raise Level.
var firstKinds = [Level + 1]Kind{1: 1, 2: 114, 3: 168, 4: 200, 5: 220}

// firstFields holds the lowest number that each feature level uses for a new field in an older message. Add a
// number here when you raise Level. The fields of levels 1 and 2 share their numbers, so the code that sets
// a field of level 2 checks the level itself.
var firstFields = [Level + 1]protoreflect.FieldNumber{3: 600, 4: 700, 5: 800}

// KindLevel returns the feature level that a cluster must have reached before a node proposes kind k. A node
// of a lower level does not know the kind, and would halt on it.
func KindLevel(k Kind) uint64 {
	level := uint64(Level)
	for level > 1 && k < firstKinds[level] {
		level--
	}
	return level
}

// FieldLevel returns the feature level that a cluster must have reached before a command or a record holds
// the protobuf field with this number (ADR 100).
func FieldLevel(number protoreflect.FieldNumber) uint64 {
	for level := uint64(Level); level > 2; level-- {
		if number >= firstFields[level] {
			return level
		}
	}
	return 1
}

// LevelOf returns the feature level that c needs: the highest level of its kind and of the fields that are
// set. For an Audited command, it also checks the wrapped command. It uses reflection, so call it only while
// the cluster is below Level.
func LevelOf(c Command) uint64 {
	level := max(KindLevel(c.Kind()), MessageLevel(c.ProtoReflect()))
	if a, ok := c.(*Audited); ok {
		level = max(level, KindLevel(Kind(a.GetOf())))
		if inner, err := a.DecodeInner(); err == nil {
			level = max(level, LevelOf(inner))
		}
	}
	return level
}

// MessageLevel returns the highest FieldLevel of the fields that are set in m and in its nested messages.
func MessageLevel(m protoreflect.Message) uint64 {
	level := uint64(1)
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		level = max(level, FieldLevel(f.Number()))
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range value.List().Len() {
				level = max(level, MessageLevel(value.List().Get(i).Message()))
			}
		default:
			level = max(level, MessageLevel(value.Message()))
		}
		return true
	})
	return level
}
