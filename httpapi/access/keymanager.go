package access

import (
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
)

func applicationProblem(r *applications.Refused) error {
	if r.Code == applications.CodeForbidden {
		return httpapi.NewProblem(fasthttp.StatusForbidden, r.Code, "", "%s", r.Detail)
	}
	return ConflictError(r.Code, "", "%s", r.Detail)
}

// keyManagerProblem converts a failed key manager operation to an error response. The response includes the
// key manager's name and message, and how far the operation on the OAuth client got.
func keyManagerProblem(e *applications.KeyError) error {
	status, code := fasthttp.StatusBadGateway, "key_manager_failed"
	var field *validation.FieldError
	var reject command.Reject
	var answer *oauth.Error
	name := ""
	switch {
	case errors.As(e.Err, &field):
		status, code, name = fasthttp.StatusBadRequest, fieldErrorCode(field), field.Field
	case errors.As(e.Err, &answer):
		status, code = fasthttp.StatusConflict, string(answer.Code())
	case errors.Is(e.Err, command.ErrUnavailable), errors.Is(e.Err, command.ErrOutcomeUnknown):
		return ResponseError(e.Err)
	case errors.As(e.Err, &reject):
		return rejectProblem(reject)
	case errors.Is(e.Err, keymanagers.ErrUnreachable):
		code = "key_manager_unreachable"
	case errors.Is(e.Err, keymanagers.ErrBusy):
		status, code = fasthttp.StatusServiceUnavailable, "key_manager_busy"
	case errors.Is(e.Err, keymanagers.ErrRefused):
		status, code = fasthttp.StatusUnprocessableEntity, "key_manager_refuses"
	case errors.Is(e.Err, keymanagers.ErrNoClient):
		status, code = fasthttp.StatusUnprocessableEntity, "no_such_client"
	}

	members := map[string]any{"key_manager": e.KeyManager}
	if k := e.Key; k != nil {
		members["id"] = k.GetId()
		members["state"] = k.GetState()
		members["step"] = k.GetStep()
	}
	if wait := retryAfterOf(e.Err); wait > 0 {
		members["retry_after"] = int64((wait + time.Second - 1) / time.Second)
	}

	return httpapi.NewProblemWith(status, code, name, e.Error(), members)
}

func retryAfterOf(err error) time.Duration {
	if call, ok := errors.AsType[*keymanagers.Error](err); ok {
		return call.RetryAfter
	}
	return 0
}
