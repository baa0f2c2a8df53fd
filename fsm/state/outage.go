package state

// The limits of outage mode in seconds (ADR 13). The state machine computes stored values from them.
const (
	// MaxOutageBound limits a tenant's outage_bound.
	MaxOutageBound = 86_400
	// OutageLifetime limits the lifetime of a token that a node issues in outage mode.
	OutageLifetime = 300
)

// OutageReach returns for how many milliseconds a node or gateway can serve the tenant with data that was last
// confirmed at the given Unix millisecond. Such data may hold a bound that has been lowered since.
func (t *Tenant) OutageReach(confirmedAt int64) int64 {
	former := t.GetFormerOutage()
	return max(t.GetSettings().GetOutageBound()*1000, min(former.GetBound()*1000, former.GetUntil()-confirmedAt))
}

// UsesOutageMode reports whether any tenant has ever had an outage bound. It takes constant time.
func (v *View) UsesOutageMode() bool { return v.cluster.GetUsesOutageMode() }
