package core

// pass is the result of a check that has accepted a request. Only a new view or another second can change that result,
// since every time in a token or a record is a whole second.
type pass struct {
	entry    *entry // nil in the zero value, which never holds
	admitted *Identity
	gen      uint64 // of the view
	second   int64  // Unix time
}

// Vouch lets Watch and Recheck rely on the decision behind c for as long as nothing has happened that could change it.
// r must be the request that was checked, without its credentials if it has passed as anonymous.
func (c Call) Vouch(r *Request) { r.pass = new(c.pass) }

// stillHolds reports whether a new check would give the same result.
func (g *Gateway) stillHolds(p *pass) bool {
	if p == nil || p.entry == nil {
		return false
	}
	now := g.cfg.Clock.Now()
	return now.Unix() == p.second && g.checkFreshness(now, false) == "" && g.view.Load().gen == p.gen
}
