package command

import (
	"errors"
	"slices"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// Level is the highest feature level that this binary supports. A level is a version of the commands and of the
// rules that apply them. The leader raises the cluster to a level once all members support it (ADR 16).
const Level = 3

// ClosedLevel is the highest level whose format is recorded. A level rises only once, so only a cluster for development or tests
// goes beyond it.
const ClosedLevel = 2

// ServedLevel is the lowest level at which this binary serves requests. It replays the logs of the levels below.
const ServedLevel = 2

// HowToReach returns the advice for an operator whose cluster lacks a level that this binary supports.
func HowToReach(level uint64) string {
	if level > ClosedLevel {
		return "upgrade every node first; that level is not final yet, so a cluster gets it only with --dev or open_feature_level"
	}
	return "upgrade every node first"
}

// levelStart holds the lowest numbers that a feature level gives to its commands, and to its new fields in any
// message. A released level gets no further numbers.
type levelStart struct {
	kind  Kind
	field protoreflect.FieldNumber
}

// levelTable lists the levels from 1 on.
type levelTable []levelStart

var levels = [Level]levelStart{{kind: 1, field: 1}, {kind: 150, field: 200}, {kind: 200, field: 1000}}

// The texts of these errors end a message.
var (
	// ErrNewer means that data comes from a newer release than this binary. The data is not damaged.
	ErrNewer = errors.New("start a newer one; to go back to this release instead, restore a backup from before the upgrade into a new cluster (docs/operate/upgrade.md)")
	// ErrUnreleased means that data is from before format 0, the oldest that a release reads. The data is not damaged.
	ErrUnreleased = errors.New("a build from before the first release, and older than format 0, so no release can read its data; " +
		"nothing was changed. " +
		"To keep its configuration, run 'keyraft export' with that build, and 'keyraft apply' at a new cluster with an empty data folder")
)

// LevelOf returns the feature level that a cluster must have reached before a node proposes c: the highest level
// of its kind, of the fields that are set, and of the command that it wraps. A node of a lower level would halt on
// c. It uses reflection, so ask FitsLevel first.
func LevelOf(c Command) uint64 { return levelTable(levels[:]).ofCommand(c) }

// FitsLevel reports whether LevelOf(c) is at most level. It looks into c only if some command of its kind could need more.
func FitsLevel(c Command, level uint64) bool {
	if level >= Level {
		return true
	}
	highest, isKnown := highestLevels.Load(c.Kind())
	if !isKnown {
		highest = max(KindLevel(c.Kind()), levelTable(levels[:]).ofSchema(c.ProtoReflect().Descriptor(), nil))
		highestLevels.Store(c.Kind(), highest)
	}
	return highest.(uint64) <= level && c.Kind() != KindAudited || LevelOf(c) <= level
}

// highestLevels holds the level that a command of a Kind has with all its fields set.
var highestLevels sync.Map

// KindLevel returns the feature level that has introduced the command kind k.
func KindLevel(k Kind) uint64 { return levelTable(levels[:]).ofKind(k) }

// FieldLevel returns the feature level that has introduced the fields with this number.
func FieldLevel(number protoreflect.FieldNumber) uint64 { return levelTable(levels[:]).ofField(number) }

// MessageLevel returns the highest feature level of the fields that are set in m and in its nested messages.
func MessageLevel(m protoreflect.Message) uint64 { return levelTable(levels[:]).ofMessage(m) }

func (t levelTable) ofCommand(c Command) uint64 {
	level := max(t.ofKind(c.Kind()), t.ofMessage(c.ProtoReflect()))
	if a, ok := c.(*Audited); ok {
		level = max(level, t.ofKind(Kind(a.GetOf())))
		if inner, err := a.DecodeInner(); err == nil {
			level = max(level, t.ofCommand(inner))
		}
	}
	return level
}

func (t levelTable) ofKind(k Kind) uint64 {
	level := len(t)
	for level > 1 && k < t[level-1].kind {
		level--
	}
	return uint64(level)
}

func (t levelTable) ofField(number protoreflect.FieldNumber) uint64 {
	level := len(t)
	for level > 1 && number < t[level-1].field {
		level--
	}
	return uint64(level)
}

func (t levelTable) ofMessage(m protoreflect.Message) uint64 {
	level := uint64(1)
	m.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		level = max(level, t.ofField(f.Number()))
		switch {
		case f.Message() == nil:
		case f.IsList():
			for i := range value.List().Len() {
				level = max(level, t.ofMessage(value.List().Get(i).Message()))
			}
		default:
			level = max(level, t.ofMessage(value.Message()))
		}
		return true
	})
	return level
}

// ofSchema is ofMessage for a message that has all fields. outer holds the types that contain it, which it may contain in turn.
func (t levelTable) ofSchema(m protoreflect.MessageDescriptor, outer []protoreflect.FullName) uint64 {
	level := uint64(1)
	outer = append(outer, m.FullName())
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		level = max(level, t.ofField(f.Number()))
		if f.Message() != nil && !slices.Contains(outer, f.Message().FullName()) {
			level = max(level, t.ofSchema(f.Message(), outer))
		}
	}
	return level
}
