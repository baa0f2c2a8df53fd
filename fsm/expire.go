package fsm

import "github.com/keyraft/keyraft/fsm/command"

// expireLimit limits the rows that one Expire command processes, so that it does not stall Apply.
const expireLimit = 4096

func (s step) expireRows(c *command.Expire) command.Result {
	limit := int(min(c.GetLimit(), expireLimit))
	n := s.DeleteExpired(min(c.GetUpTo(), s.now), limit)
	return command.Result{Generation: uint64(n)}
}
