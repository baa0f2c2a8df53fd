package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/fsm/subscriptions"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

// InvalidField returns a 400 error for an invalid field or parameter.
func InvalidField(field, format string, args ...any) error {
	return httpapi.NewProblem(fasthttp.StatusBadRequest, string(oauth.InvalidRequest), field, format, args...)
}

// NotFound returns a 404 error for a resource that does not exist or is hidden from the caller.
func NotFound(format string, args ...any) error {
	return httpapi.NewProblem(fasthttp.StatusNotFound, "not_found", "", format, args...)
}

// ErrSuspended is returned to callers from a suspended tenant. Only cluster operators can change such a
// tenant.
var ErrSuspended = oauth.AccessDenied.With("the tenant is suspended; ask the operators of this cluster").ShownAs("refusal.suspended").WithStatus(fasthttp.StatusForbidden)

// ConflictError returns a 409 error for a request that the current state does not allow. code is a
// machine-readable error code. field names the request field at fault, or is "".
func ConflictError(code, field, format string, args ...any) error {
	return httpapi.NewProblem(fasthttp.StatusConflict, code, field, format, args...)
}

// retryAfter is the Retry-After value in seconds. A leader election takes about that long.
const retryAfter = 1

// MapError converts a known service error to its HTTP error response. It returns other errors unchanged.
func MapError(err error) error {
	if answer := ResponseError(err); answer != nil {
		return answer
	}
	return err
}

// ResponseError returns the HTTP error response for a known service error, or nil for any other error.
func ResponseError(err error) error {
	var refused *member.RefusedError
	var field *validation.FieldError
	var taken *keymanagers.TakenError
	var target *keymanagers.TargetError
	var undone *applications.KeyError
	var cannot *applications.Refused
	var missing *state.MissingError
	var used *state.InUseError
	var othersAudience *state.OthersAudienceError
	var routeTaken *state.RouteTakenError
	var undecidable *subscriptions.ConflictError
	var reject command.Reject

	switch {
	case err == nil:
		return nil
	case errors.As(err, &missing):
		return missingProblem(missing)
	case errors.As(err, &used):
		return inUseProblem(used)
	case errors.As(err, &othersAudience):
		return ConflictError("conflict", "audience", "%s", othersAudience)
	case errors.As(err, &routeTaken):
		return ConflictError("conflict", "context", "%s", routeTaken)
	case errors.As(err, &undecidable):
		return ConflictError(undecidable.Code, undecidable.Field, "%s", undecidable.Text)
	case errors.As(err, &cannot):
		return applicationProblem(cannot)
	case errors.As(err, &undone):
		return keyManagerProblem(undone)
	case errors.As(err, &refused):
		if refused.Kind == member.Unavailable {
			return oauth.TemporarilyUnavailable.Withf("%s", refused.Reason).WithRetryAfter(retryAfter)
		}
		field := ""
		if refused.Code == KeyReused {
			field = "Idempotency-Key"
		}
		return httpapi.NewProblem(refusalStatus[refused.Kind], refused.Code, field, "%s", refused.Reason)
	case errors.As(err, &field):
		return httpapi.NewProblem(fasthttp.StatusBadRequest, fieldErrorCode(field), field.Field, "%s", field.DetailText())
	case errors.As(err, &taken):
		return ConflictError("taken", taken.Field, "%s", taken.Detail)
	case errors.As(err, &target):
		code := "unreachable"
		if target.Refused {
			code = "refused_target"
		}
		return httpapi.NewProblem(fasthttp.StatusUnprocessableEntity, code, target.Field, "%s", target.Detail)
	case errors.Is(err, command.ErrOutcomeUnknown):
		return oauth.OutcomeUnknown.Withf("%s", command.ErrOutcomeUnknown).WithRetryAfter(retryAfter)
	case errors.Is(err, command.ErrRestoring):
		return oauth.TemporarilyUnavailable.Withf("%s", command.ErrRestoring).WithRetryAfter(retryAfter)
	case errors.Is(err, command.ErrUnavailable):
		return oauth.TemporarilyUnavailable.Withf("%s", command.ErrUnavailable).WithRetryAfter(retryAfter)
	case errors.As(err, &reject):
		return rejectProblem(reject)
	}
	return nil
}

func fieldErrorCode(e *validation.FieldError) string {
	if e.Rule == clients.RuleMetadata {
		return string(oauth.InvalidClientMetadata)
	}
	return string(oauth.InvalidRequest)
}

// KeyReused is the error code for an Idempotency-Key that was already used for a different request.
const KeyReused = "idempotency_key_reused"

// rejectProblem converts a rejection by the state machine to an error response.
func rejectProblem(r command.Reject) error {
	switch r {
	case command.Exists:
		return ConflictError("exists", "", "the record already exists; update it or choose another id")
	case command.NotFound:
		return NotFound("the record does not exist; it may have been deleted")
	case command.Stale:
		return ConflictError("conflict", "", "the record was changed concurrently; read it and try again")
	case command.Busy:
		return ConflictError("conflict", "", "an earlier change, such as one of this API or of another version of it, has yet to reach all "+
			"subscribers and other records; try again in a few seconds")
	case command.KeyReused:
		return httpapi.NewProblem(fasthttp.StatusUnprocessableEntity, KeyReused, "Idempotency-Key", "the key was used for another request; use a new key for each request")
	case command.EpochChanged:
		return oauth.TemporarilyUnavailable.With("the cluster was restored during this request; try again").WithRetryAfter(retryAfter)
	case command.Conflict, command.NotReady, command.Disabled, command.AlreadyUsed, command.AlreadyExpired:
		return ConflictError("conflict", "", "the change was rejected: %s", r)
	default:
		return InvalidField("", "the change was rejected: %s", r)
	}
}

// refusalStatus holds the HTTP status for each kind of refusal by the cluster.
var refusalStatus = [...]int{
	member.Conflict:    fasthttp.StatusConflict,
	member.Invalid:     fasthttp.StatusBadRequest,
	member.Forbidden:   fasthttp.StatusForbidden,
	member.NotFound:    fasthttp.StatusNotFound,
	member.Unusable:    fasthttp.StatusUnprocessableEntity,
	member.Unavailable: fasthttp.StatusServiceUnavailable,
}

// viewTimeout limits the wait for current state, so the client gets an error before it times out.
const viewTimeout = 3 * time.Second

// AwaitView returns a view of the given freshness, or an error that is fit for the client.
func AwaitView(ctx context.Context, view state.ViewFunc, f state.Freshness) (*state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	v, err := view(ctx, f)
	if held, ok := errors.AsType[member.OldLevelError](err); ok {
		return nil, oauth.TemporarilyUnavailable.Withf("%s", held)
	}
	if err != nil && ResponseError(err) == nil { // the cause goes only to this node's log and metrics
		refusal := oauth.TemporarilyUnavailable.With("this node cannot confirm that its state is up to date: no leader is reachable; try again shortly or use another node").WithRetryAfter(1)
		return nil, fmt.Errorf("%w: %v", refusal, err)
	}
	return v, err
}
