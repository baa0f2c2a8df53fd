package match

// CountCalls returns for how many calls a request counts against a plan. That is 1, except at an MCP server. There only the use of a
// tool, resource or prompt counts, because a client that is throttled while it connects gives up or changes its protocol. A request
// that may hide such a use counts as one, even with TrustMCPHeaders, since no server checks a plan.
func (a *API) CountCalls(r Request) int {
	r.TrustMCPHeaders = false
	switch m := r.MCP; {
	case a.MCP == nil || r.mayHideCalls():
		return 1
	case m != nil && m.body != nil:
		return m.body.uses
	case m != nil && nameMember(m.method) != "":
		return 1
	}
	return 0
}
