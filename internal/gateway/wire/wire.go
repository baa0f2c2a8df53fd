// Package wire defines the messages that nodes send to gateways: event log deltas in JSON and protobuf,
// revocation snapshots, the key document and poll errors.
//
// The parsers are strict. They accept only complete, well-formed messages within the limits below. They
// ignore unknown fields, so newer nodes can add fields.
//
// Timestamps are Unix seconds. seq and head are positions in the event log. The epoch increases with each
// restore.
//
// Parse errors wrap ErrInvalid and never quote received values. The functions are safe for concurrent use,
// but the values are not.
package wire

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// RevocationRetention is how many seconds a revocation is guaranteed to remain available to gateways after
// the revoked token has expired. As a margin, nodes store it for at least twice as long.
const RevocationRetention = 60

// MaxClockSkew is for how many seconds after its expiry a gateway may be set to accept a token.
const MaxClockSkew = 600

// Limits per response. They protect a gateway's memory from a hostile or broken node. Nodes split
// larger deltas and set Truncated.
const (
	MaxItems      = 65536     // events in one delta
	MaxDeltaBytes = 16 << 20  // one delta, either form
	MaxText       = 2048      // bytes of issuer or target
	MaxName       = 256       // bytes of tenant, kind or cluster
	MaxData       = 256 << 10 // bytes of an event's data
	MaxIssuers    = 65536     // issuers in one key document
	MaxKeysBytes  = 64 << 20  // one key document
	MaxRefusal    = 64 << 10  // one refusal
	MaxMembers    = 1024      // nodes in one list
	MaxMembersDoc = 1 << 20   // bytes of one list of nodes
)

// Media types of the responses.
const (
	TypeProto    = "application/x-protobuf"
	TypeJSON     = "application/json"
	TypeSnapshot = "application/vnd.keyraft.revocations"
)

// HeaderProcess is the request header with a random ID that a gateway process chooses at its start. A node
// uses the ID to tell a late poll of a stopped process from the first poll of a successor with the same name.
const HeaderProcess = "X-Keyraft-Process"

// HeaderStart is the request header with a number that rises at each start of a process that keeps its HeaderProcess
// across restarts. That ID then identifies it under any name and credential, so it must be a secret of at least
// MinProcessID characters.
const (
	HeaderStart  = "X-Keyraft-Start"
	MinProcessID = 20
)

// HeaderKinds is the request header that lists the kinds of revocation that a gateway enforces. Without it, nodes
// assume the poll's parameter "kinds", or else RevocationKinds.
const HeaderKinds = "X-Keyraft-Kinds"

// RevocationKinds lists the kinds of event that revoke tokens. A kind that is added after a release needs a list
// of its own, because a gateway that sends no HeaderKinds does not enforce it.
const RevocationKinds = "apikey,application,client,grant,key,keymanager,root,subject,token,session"

// HasKind reports whether a comma-separated list contains the kind.
func HasKind(list, kind string) bool {
	for item := range strings.SplitSeq(list, ",") {
		if item == kind {
			return true
		}
	}
	return false
}

// A position in the event log is a number and an opaque hash. A gateway gets the hash in Delta.Hash or in a
// snapshot's HeaderHash, and sends it back as the query parameter ParamHash.
const (
	HeaderHash = "X-Keyraft-Hash"
	ParamHash  = "hash"
)

// Request headers in which a gateway reports how long it may go without contact to the cluster, and whether
// it then rejects all tokens (fails closed). Nodes use them to report whether a gateway that has not
// confirmed a revocation already rejects the token. Without the headers, nodes assume that it fails open.
const (
	HeaderFailMode = "X-Keyraft-Fail-Mode" // "closed" or "open"
	HeaderBound    = "X-Keyraft-Bound-Ms"  // maximum staleness in milliseconds
)

// HeaderCredentials lists the backends to which a gateway gives a credential, so that a developer's wider operations wait there.
// Spaces separate its entries: the name of an API in percent-encoding, a URL for the backends at or below it, or AllBackends.
const (
	HeaderCredentials    = "X-Keyraft-Credentials-For"
	AllBackends          = "*"
	MaxCredentialsHeader = 2048 // bytes
)

// HeaderBackends lists what a gateway's reverse proxy serves, so that nodes can warn of a backend that no gateway allows. It has the
// form and the limit of HeaderCredentials, with patterns for URLs. It names an API if the gateway has a backend of its own for it.
const HeaderBackends = "X-Keyraft-Backends"

// ParamConfirmed is the query parameter with which a poll confirms fewer events than it has received. A gateway
// sends it while it is still saving those events, or stopping the streams that they end.
const ParamConfirmed = "confirmed"

// HeaderClock is the response header with the time of a revocation snapshot, in Unix seconds. A gateway must
// reject tokens that expired two minutes or more before that time, even if its own clock is slow. The
// snapshot may no longer list the revocations of those tokens.
const HeaderClock = "X-Keyraft-Clock"

// HeaderAge is the response header with the age of the node's data when the poll arrived, in milliseconds.
// The age is the time since the leader last confirmed that data. A gateway adds the age to its own staleness.
const HeaderAge = "X-Keyraft-Age-Ms"

// HeaderSpread is the response header of a poll at a node with many gateways. A gateway that loses this node
// waits for a random time of up to that many milliseconds, and then connects to the next node.
const HeaderSpread = "X-Keyraft-Spread-Ms"

// MaxSpread is the largest value of HeaderSpread.
const MaxSpread = 5 * time.Second

// KindKeys is the event kind for a change to a tenant's signing keys. Event.Data holds an Issuer, or null to
// reject the tenant's tokens. If Data or Tenant is empty, the gateway must fetch all keys again.
const KindKeys = "keys"

// KeyManagerFailed is the error code of a 502 response. A third-party server failed, so trying another node does not
// help.
const KeyManagerFailed = "key_manager_failed"

// ErrInvalid is wrapped by all parse errors. The caller should discard the response and use another node.
var ErrInvalid = errors.New("invalid response")

func invalidError(format string, args ...any) error {
	return fmt.Errorf("%w: "+format, append([]any{ErrInvalid}, args...)...)
}

// Event is a revocation or configuration change sent to gateways. A revocation covers tokens issued up to the
// time IssuedBefore (0: no limit). An ExpiresAt of 0 means that the event never expires.
type Event struct {
	Seq                     uint64
	Tenant                  string
	Issuer                  string
	Kind                    string
	Target                  string
	IssuedBefore, ExpiresAt int64
	Data                    []byte // JSON, for kinds that carry more
}

// Delta is the response to a poll. It contains the events after the requested position, in increasing order.
// Truncated means that more events are available; see Next.
type Delta struct {
	Cluster     string
	Epoch, Head uint64
	Hash        string // of the position Next; empty if the cluster has none
	Truncated   bool
	Items       []Event
}

// Next returns the event sequence number after which the next poll should continue.
func (d *Delta) Next() uint64 {
	if d.Truncated && len(d.Items) > 0 {
		return d.Items[len(d.Items)-1].Seq
	}
	return d.Head
}

// Check validates the delta's limits and event order. The parsers call it, and the encoders assume that it
// passes.
func (d *Delta) Check() error {
	if len(d.Items) > MaxItems {
		return invalidError("%d items, at most %d are allowed", len(d.Items), MaxItems)
	}
	if err := checkText("cluster", d.Cluster, MaxName); err != nil {
		return err
	}
	if err := checkText("hash", d.Hash, MaxName); err != nil {
		return err
	}
	if d.Truncated && len(d.Items) == 0 {
		return invalidError("a truncated delta must have items")
	}

	var last uint64
	for i := range d.Items {
		e := &d.Items[i]
		if err := e.Check(); err != nil {
			return fmt.Errorf("item %d: %w", i, err)
		}
		if e.Seq <= last {
			return invalidError("item %d: seq does not rise", i)
		}
		last = e.Seq
	}
	if last > d.Head {
		return invalidError("head lies below the last item")
	}
	return nil
}

// Check validates the event's required fields and size limits.
func (e *Event) Check() error {
	if e.Seq == 0 {
		return invalidError("seq is zero or missing")
	}
	if e.Kind == "" {
		return invalidError("kind is missing")
	}
	if e.IssuedBefore < 0 || e.ExpiresAt < 0 {
		return invalidError("negative time")
	}
	for _, t := range [...]struct {
		name, value string
		max         int
	}{{"tenant", e.Tenant, MaxName}, {"kind", e.Kind, MaxName}, {"issuer", e.Issuer, MaxText}, {"target", e.Target, MaxText}} {
		if err := checkText(t.name, t.value, t.max); err != nil {
			return err
		}
	}
	if len(e.Data) > MaxData {
		return invalidError("data of %d bytes, at most %d are allowed", len(e.Data), MaxData)
	}
	if len(e.Data) > 0 && (!utf8.Valid(e.Data) || !json.Valid(e.Data)) {
		return invalidError("data is not JSON")
	}
	return nil
}

func checkText(name, value string, limit int) error {
	if len(value) > limit {
		return invalidError("%s of %d bytes, at most %d are allowed", name, len(value), limit)
	}
	if !utf8.ValidString(value) {
		return invalidError("%s is not UTF-8", name)
	}
	return nil
}
