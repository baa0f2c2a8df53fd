package cluster

import (
	"context"
	"encoding/json"
	"time"

	"github.com/keyraft/keyraft/internal/net/member"
)

// topicContacts is the query for the milliseconds since a node last heard from each other node.
const topicContacts = "contacts"

// contactsTimeout limits the query, so that a hanging node does not delay a status request for long.
const contactsTimeout = 500 * time.Millisecond

func (g *group) answerContacts(context.Context, string, []byte) ([]byte, error) {
	ages := map[string]int64{}
	for id, age := range g.transport.ContactAges() {
		ages[id] = age.Milliseconds()
	}
	return json.Marshal(ages)
}

// askContacts returns the milliseconds since node id last heard from each other node. It returns nil if the
// node does not answer, or is of an older version.
func (g *group) askContacts(ctx context.Context, id string) map[string]int64 {
	ctx, cancel := context.WithTimeout(ctx, contactsTimeout)
	defer cancel()
	var ages map[string]int64
	if g.askJSON(ctx, id, topicContacts, nil, &ages) != nil {
		return nil
	}
	return ages
}

// fillLastContacts gives each unreachable member the time since any other member last heard from it. reports
// holds the results of askContacts.
func fillLastContacts(members []member.Node, reports []map[string]int64) {
	for i := range members {
		m := &members[i]
		if m.State != "unreachable" {
			continue
		}
		for _, ages := range reports {
			if age, ok := ages[m.ID]; ok && (m.LastContact < 0 || age < m.LastContact) {
				m.LastContact = age
			}
		}
	}
}

// ReadQuorum reports how many voters the leader reaches. A voter counts as missing after two heartbeat timeouts
// without an answer. The result is nil if the leader does not answer within half a second.
func (n *Node) ReadQuorum(ctx context.Context) *member.Quorum {
	leader, _ := n.group.currentLeader()
	voters, err := n.group.voters()
	if err != nil || leader == "" || n.group.lastContact() > n.cfg.HeartbeatTimeout.Milliseconds() {
		return nil
	}
	ages := n.group.askContacts(ctx, leader)
	if ages == nil {
		return nil
	}
	q := &member.Quorum{Voters: len(voters)}
	for _, v := range voters {
		id := string(v.ID)
		if age, ok := ages[id]; id != leader && (!ok || age > 2*n.cfg.HeartbeatTimeout.Milliseconds()) {
			q.Missing = append(q.Missing, id)
		}
	}
	q.Spare = q.Voters - len(q.Missing) - (q.Voters/2 + 1)
	return q
}
