package state

import "context"

// ViewFunc returns a read-only view of the replicated state that is as up to date as f requires.
type ViewFunc func(ctx context.Context, f Freshness) (*View, error)

// OpenFunc decrypts a value that was sealed under label with a cluster key. It returns nil if and only if the
// value is not authentic or an error occurs.
type OpenFunc func(v *View, label, value string) (plain []byte, err error)

// Freshness is the consistency level that a reader requires of a View. See "Reads" in docs/internals/architecture.md.
type Freshness struct {
	level    freshness
	since    uint64
	anyClock bool
	anyLevel bool
	prompt   bool
}

type freshness uint8

const (
	local freshness = iota
	stale
	monotonic
	linearizable
)

// The consistency levels for reads.
var (
	// Local requires state that the leader confirmed within the node's staleness limit.
	Local = Freshness{level: local}
	// Stale accepts this node's state, however old it is (?consistency=stale).
	Stale = Freshness{level: stale}
	// Linearizable requires every write that was acknowledged before the read began.
	Linearizable = Freshness{level: linearizable}
	// LinearizablePromptly is Linearizable for a reader that can do without. It fails instead of waiting for an
	// election or a slow leader.
	LinearizablePromptly = Freshness{level: linearizable, prompt: true}
	// LinearizableAnyClock is Linearizable, but also works while the node's clock or the cluster time is
	// wrong. Only the request that corrects the cluster time uses it.
	LinearizableAnyClock = Freshness{level: linearizable, anyClock: true}
	// LinearizableAnyLevel is Linearizable, but also works while the cluster's feature level is too old to be served. Only the
	// removal of a member uses it, since that may be what lets the level rise.
	LinearizableAnyLevel = Freshness{level: linearizable, anyLevel: true}
)

// Monotonic returns a Freshness that requires a node to have applied the event with sequence number since. A
// gateway thus never reads older data than it has already seen.
func Monotonic(since uint64) Freshness { return Freshness{level: monotonic, since: since} }

// IsLinearizable reports whether f requires a linearizable read.
func (f Freshness) IsLinearizable() bool { return f.level == linearizable }

// IsPrompt reports whether f is LinearizablePromptly.
func (f Freshness) IsPrompt() bool { return f.prompt }

// IsStale reports whether f accepts state of any age.
func (f Freshness) IsStale() bool { return f.level == stale }

// NeedsClock reports whether a node must refuse the read while its clock or the cluster time is wrong.
func (f Freshness) NeedsClock() bool { return f.level != stale && !f.anyClock }

// NeedsLevel reports whether a node must refuse the read while the cluster's feature level is too old to be served.
func (f Freshness) NeedsLevel() bool { return f.level != stale && !f.anyLevel }

// MinHead returns the sequence number of the event that a node must have applied before it serves the read.
// ok is false if f sets no such minimum.
func (f Freshness) MinHead() (head uint64, ok bool) { return f.since, f.level == monotonic }
