package gatewayserver

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// runningCalls holds a callKey for each MCP request that may still run in a session. A cancellation names its call by
// the ID alone, so no other request may have the same (MCP 2025-11-25, "Requests").
type runningCalls struct{ keys sync.Map }

type callKey struct{ server, session, id string }

// claim reserves the IDs of a request in its session until free is called, which may happen more than once. The error
// is a *core.Refusal.
func (c *runningCalls) claim(server string, header http.Header, ids []json.RawMessage) (free func(), err error) {
	sessions := header["Mcp-Session-Id"]
	if len(ids) == 0 || len(sessions) == 0 {
		return func() {}, nil
	}
	if len(sessions) > 1 {
		return nil, newBadMCPRequest("an MCP header appears more than once; send it once")
	}
	var claimed []callKey
	free = sync.OnceFunc(func() {
		for _, key := range claimed {
			c.keys.Delete(key)
		}
	})
	for _, id := range ids {
		key := callKey{server, sessions[0], normalizeID(id)}
		if _, isTaken := c.keys.LoadOrStore(key, nil); isTaken {
			free()
			return nil, newBadMCPRequest("another request of this session has the same id; give each its own")
		}
		claimed = append(claimed, key)
	}
	return free, nil
}

// normalizeID returns the same text for IDs that a server may take as equal, such as 7, 7.0 and "7".
func normalizeID(id json.RawMessage) string {
	var value any
	_ = json.Unmarshal(id, &value) // numbers beyond float64 all count as null
	if number, ok := value.(float64); ok {
		return strconv.FormatFloat(number+0, 'f', -1, 64) // the sum turns -0 into 0
	}
	return fmt.Sprint(value)
}

func newBadMCPRequest(message string) *core.Refusal {
	return &core.Refusal{Reason: core.BadMCPRequest, Status: http.StatusBadRequest, Code: "invalid_request", Message: message}
}
