package member

import (
	"fmt"
	"strings"
)

// Quorum tells how many more voters may fail before writes stop.
type Quorum struct {
	Voters  int      `json:"voters"`
	Missing []string `json:"missing_voters,omitempty"` // IDs of the voters that do not answer the leader
	Spare   int      `json:"spare_voters"`             // 0: the next failure stops all writes
	// Dead lists the silent members that have no vote until they return. Voters does not count them.
	Dead []string `json:"dead_voters,omitempty"`
	// CriticalRegions lists each region whose loss would end the quorum now. It is nil if no voter has a region.
	CriticalRegions []string `json:"critical_regions,omitzero"`
	// Advice holds warnings about regions and dead voters.
	Advice []string `json:"-"`
}

// Warning returns the warning for a cluster that cannot lose another voter, or "". A cluster of one voter
// gets none, because nobody expects it to survive a failure. q may be nil.
func (q *Quorum) Warning() string {
	switch {
	case q == nil || q.Voters < 2 || q.Spare > 0:
		return ""
	case len(q.Missing) == 0:
		return "the next failure stops all writes: the cluster has only 2 voters and needs both; add a third voter"
	}
	return fmt.Sprintf("the next failure stops all writes: only %d of %d voters answer; start or replace %s",
		q.Voters-len(q.Missing), q.Voters, strings.Join(q.Missing, ", "))
}
