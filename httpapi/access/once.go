package access

import (
	"context"
	"errors"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
)

// OnceParam holds an import's name for a record that it must not create a second time.
const OnceParam = "once"

// createdKind marks the one-time values that stand for these names.
const createdKind = "created"

// Once describes a request with OnceParam. The name outlasts the record, so that an old export undoes no deletion (ADR 43).
type Once struct {
	View       *state.View
	Propose    command.Propose
	Tenant     string
	Collection string // the path of the route
	Name       string
	ByAdmin    bool
}

func (o Once) id() string { return state.SourceMarker("", o.Collection, o.Name) }

// WasCreated reports whether the name has been used.
func (o Once) WasCreated() (bool, error) { return o.View.IsConsumed(o.Tenant, createdKind, o.id()) }

// Create calls create and returns its error, unless the name has been used before. The error is then a problem with the code
// exists and the field OnceParam.
func (o Once) Create(ctx context.Context, create func() error) error {
	if !o.ByAdmin {
		return InvalidField(OnceParam, "only an administrator can import records")
	}

	switch wasCreated, err := o.WasCreated(); {
	case err != nil:
		return err
	case wasCreated:
		return httpapi.NewProblem(fasthttp.StatusConflict, "exists", OnceParam, "this record has been created before")
	}

	// A record that exists gets its mark too: it may have been made by hand, or just before a crash.
	refusal := create()
	problem, _ := httpapi.AsProblem(MapError(refusal))
	if deleted := strings.HasPrefix(problem.Detail, OnceParam+":"); refusal != nil && problem.Code != "exists" || deleted {
		return refusal
	}

	note := &command.Consume{Tenant: o.Tenant, ValueKind: createdKind, Id: o.id(), ExpiresAt: o.View.Clock()/1000 + state.Never}
	if err := o.Propose.Commit(command.WithoutKey(ctx), note); err != nil && !errors.Is(err, command.AlreadyUsed) {
		return err
	}
	return refusal
}
