package member

import (
	"errors"
	"fmt"
)

// ErrStale means that a node cannot confirm that its state is recent enough (I7).
var ErrStale = errors.New("this node cannot confirm that its state is fresh")

// RefusalKind says why a cluster operation was refused.
type RefusalKind int

// The kinds of refusal.
const (
	Conflict    RefusalKind = iota // the cluster's present state does not allow the operation
	Invalid                        // the request is malformed
	Forbidden                      // the caller is not a member
	NotFound                       // the request names an unknown node
	Unusable                       // the request is well formed, but what it carries cannot be used
	Unavailable                    // a later attempt, or another node, may succeed
)

// RefusedError reports a rejected cluster operation.
type RefusedError struct {
	Kind   RefusalKind
	Code   string // names the cause for programs, such as "quorum"
	Reason string
}

// Refuse returns a *RefusedError with a formatted reason.
func Refuse(kind RefusalKind, code, format string, args ...any) error {
	return &RefusedError{Kind: kind, Code: code, Reason: fmt.Sprintf(format, args...)}
}

// Error returns the reason for the rejection.
func (e *RefusedError) Error() string { return e.Reason }

// OldLevelError says who holds the cluster at a feature level that this node does not serve. It counts as ErrStale, so that callers
// ask another node.
type OldLevelError string

func (e OldLevelError) Error() string { return string(e) }
func (e OldLevelError) Unwrap() error { return ErrStale }
