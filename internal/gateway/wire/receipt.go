package wire

import (
	"cmp"
	"encoding/json"
	"time"
)

// Instance describes a gateway process as of its last poll. Its ages are -1 if no node remembers that poll.
type Instance struct {
	ID       string // of its record
	Gateway  string // id of the registered gateway; "" for an operator in --dev
	Instance string // the name that the process gave itself; may be empty
	Addr     string
	Epoch    uint64
	Head     uint64
	HeadMS   int64 // time since the gateway first reported this head
	SeenMS   int64 // since its last poll arrived
	FailOpen bool
	BoundMS  int64
	Kinds    string // the kinds of revocation that it enforces, separated by commas
	LingerMS int64  // see Confirmation
	Live     bool   // it has polled within its staleness limit
}

// Revocation identifies a revocation, for checking which gateways have applied it.
type Revocation struct {
	Tenant     string
	Epoch, Seq uint64    // a Seq of 0 stands for all of the tenant's revocations so far
	At         time.Time // when the revocation was requested
}

// Confirmation reports whether one gateway instance has applied a revocation. With the reason CutOff, it stands
// for a node instead.
type Confirmation struct {
	Node     string // set only for a node
	Gateway  string
	Name     string // under which the gateway is registered; empty if it is not
	Instance string
	Head     uint64 // that it has reported
	MS       int64  // time from Revocation.At to the acknowledgement; -1 if unacknowledged
	OK       bool
	FailOpen bool
	Reason   string // why OK is false: Unconfirmed, UnsupportedKind, UnknownProcesses, Lingering or CutOff
	// ClosesAt is when an instance that has not confirmed stops accepting the token, if it stays silent. It is
	// zero if there is no such time.
	ClosesAt time.Time
	// LingerMS is for how long the instance's open connections outlive the check of their token, or Unbounded.
	// LingersUntil is when the last one with a revoked token ends, or zero if that is not known.
	LingerMS     int64
	LingersUntil time.Time
}

// Unbounded is the LingerMS of an instance that never checks an open connection again.
const Unbounded = -1

// The reasons why a receipt misses a gateway instance.
const (
	Unconfirmed      = "unconfirmed"
	UnsupportedKind  = "unsupported_kind"  // it does not understand this kind of revocation
	UnknownProcesses = "unknown_processes" // the gateway may have processes that the cluster has no record of
	Lingering        = "lingering"         // it refuses the token, but connections that are open may still use it
	CutOff           = "cut_off"           // a node may serve the tenant in outage mode
)

// FailModeName returns "open" or "closed".
func FailModeName(open bool) string {
	if open {
		return "open"
	}
	return "closed"
}

// MarshalJSON returns the line of a receipt, as the admin and developer APIs send it.
func (c Confirmation) MarshalJSON() ([]byte, error) {
	line := struct {
		Gateway      string `json:"gateway"`
		Name         string `json:"name,omitempty"`
		Node         string `json:"node,omitempty"`
		Instance     string `json:"instance,omitempty"`
		Head         uint64 `json:"head"`
		MS           *int64 `json:"ms"`
		OK           bool   `json:"ok"`
		FailMode     string `json:"fail_mode"`
		Reason       string `json:"reason,omitempty"`
		ClosesAt     int64  `json:"closes_at,omitempty"`
		LingerMS     int64  `json:"linger_ms,omitempty"`
		LingersUntil int64  `json:"lingers_until,omitempty"`
	}{
		Gateway: cmp.Or(c.Gateway, c.Instance), // a gateway with an admin token in --dev has only an instance name
		Node:    c.Node, Instance: c.Instance, Head: c.Head, OK: c.OK, FailMode: FailModeName(c.FailOpen), Reason: c.Reason,
		Name: c.Name, LingerMS: c.LingerMS,
	}

	if !c.LingersUntil.IsZero() {
		line.LingersUntil = c.LingersUntil.Unix() + 1
	}
	if c.OK {
		line.MS = &c.MS
	}
	if !c.ClosesAt.IsZero() {
		line.ClosesAt = c.ClosesAt.Unix() + 1 // rounded up
	}
	return json.Marshal(line)
}
