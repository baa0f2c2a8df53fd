package fsm

import (
	"bytes"
	"slices"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// expireLimit limits the rows that one Expire command processes, so that it does not stall Apply.
const expireLimit = 4096

func (s step) expireRows(c *command.Expire) command.Result {
	limit := int(min(c.GetLimit(), expireLimit))
	stays := func(e *state.BinEntry) bool {
		isFreed := func(row []byte) bool { return bytes.Equal(row, e.Row()) }
		return c.GetKeepsRoutes() && e.GetHoldsRoute() && !slices.ContainsFunc(c.GetFreedRoutes(), isFreed)
	}
	n := s.DeleteExpired(min(c.GetUpTo(), s.now), limit, stays)
	return command.Result{Generation: uint64(n)}
}
