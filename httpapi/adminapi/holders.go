package adminapi

import (
	"errors"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// releaseHolders takes a deleted role or group from those who still have it. kind is state.RefRole or state.RefGroup. If it fails
// half-way, the rest have a name that gives nothing, and the next call goes on with them.
func (a *api) releaseHolders(r *request, kind, name string) error {
	if kind == "" {
		return nil
	}

	for {
		if err := a.refreshView(r); err != nil {
			return err
		}
		isLeft, err := r.view.Rules(r.tenant).HasFormerHolders(state.Ref{Kind: kind, Name: name})
		if err != nil {
			return err
		}
		if !isLeft {
			return nil
		}

		batch := &command.ReleaseHolders{Tenant: r.tenant, Name: name, IsGroup: kind == state.RefGroup}
		err = a.Propose.Commit(command.WithoutKey(r.ctx), batch)
		if err != nil && !errors.Is(err, command.Conflict) { // somebody else has created it meanwhile
			return err
		}
	}
}
