package adminapi

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi/access"
)

func entityTag(generation uint64) string { return access.EntityTag(generation) }

// ifMatch checks the If-Match header against generation, the record's current version. The result holds the
// version that the record must still have when the update is applied.
func (r *request) ifMatch(generation uint64) (access.Precondition, error) {
	return access.IfMatch(r.RequestCtx, generation, command.HasKey(r.ctx))
}

// prepareRetry reloads the state so that a change can be retried after a concurrent update. It returns
// errChanged if If-Match required a specific version. If no attempts remain, it returns its argument
// `conflict`, the error of the failed attempt.
func (a *api) prepareRetry(r *request, cond access.Precondition, attempt int, conflict error) error {
	switch {
	case cond.Named:
		return errChanged
	case attempt == access.MaxAttempts:
		return conflict
	}
	return a.refreshView(r)
}

var errChanged = access.ErrChanged

// maxAttempts limits how often a change is tried when it conflicts with concurrent updates.
const maxAttempts = 3
