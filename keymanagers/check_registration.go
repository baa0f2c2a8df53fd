package keymanagers

import (
	"context"
	"errors"
	"fmt"
)

// ErrNotTested is the result of a probe that has found no fault, but could not prove that the call works.
var ErrNotTested = errors.New("this cannot be tested without changing something")

// RegistrationProber is a connector that can test whether the key manager lets it register clients.
type RegistrationProber interface {
	// ProbeRegistration deletes any client that it creates, or returns a *LeftClientError. The error is
	// ErrNotTested if the result proves nothing.
	ProbeRegistration(ctx context.Context) error
}

// LeftClientError means that a probe has created a client at the key manager, and could not delete it.
type LeftClientError struct {
	ClientID string
	Cause    error // why the deletion failed
}

// Error returns the text of the cause.
func (e *LeftClientError) Error() string { return e.Cause.Error() }

// addNote adds a step that has not failed, but that the administrator should look at. Only such steps have
// both OK and Fix.
func (r *report) addNote(step, fix, format string, args ...any) {
	*r = append(*r, Finding{Step: step, OK: true, Detail: fmt.Sprintf(format, args...), Fix: fix})
}

// checkRegistration reports whether developers can get keys from the key manager. Valid credentials do not
// prove that, because the right to create clients is usually a separate one.
func checkRegistration(ctx context.Context, out *report, c Connector) {
	const step = "registration"
	err := ErrNotTested
	if prober, ok := c.(RegistrationProber); ok {
		ctx, cancel := context.WithTimeout(ctx, 2*checkTime)
		defer cancel()
		err = prober.ProbeRegistration(ctx)
	}
	var left *LeftClientError
	switch {
	case errors.As(err, &left):
		out.addProblem(step, "delete that client at the server, and give the connection the right to delete clients",
			"the check has created the client %q, but could not delete it: %v", left.ClientID, left.Cause)
	case err == nil:
		out.addOK(step, "the server lets this connection create clients")
	case errors.Is(err, ErrNotTested):
		out.addNote(step, "create a key for an application to test it", "not tested: whether the server lets this connection create clients")
	default:
		out.addProblem(step, "check endpoints.register, and give the connection the right to create clients, or set registration to false", "developers would get no keys: %v", err)
	}
}
