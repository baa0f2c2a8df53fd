package cluster

import (
	"context"
	"encoding/json"
	"fmt"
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
// node does not answer.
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
	isSilent := func(id string) bool {
		age, ok := ages[id]
		return id != leader && (!ok || age > 2*n.cfg.HeartbeatTimeout.Milliseconds())
	}

	placed := n.group.readPlacement()
	q := &member.Quorum{Voters: len(voters)}
	for _, v := range voters {
		if isSilent(string(v.ID)) {
			q.Missing = append(q.Missing, string(v.ID))
		}
	}
	q.Spare = q.Voters - len(q.Missing) - (q.Voters/2 + 1)
	q.CriticalRegions = placed.criticalRegions(q.Missing...)
	q.Advice = placed.listAdvice(n.cfg.LeaderRegions, q.Missing)

	for _, row := range n.fsm.View().Nodes() {
		shouldVote := !row.GetRemoved() && !row.GetNonVoter() && row.GetClusterAddr() != "" // a joining node has no address yet
		if _, votes := placed[row.GetId()]; shouldVote && !votes && isSilent(row.GetId()) {
			q.Dead = append(q.Dead, row.GetId())
			q.Advice = append(q.Advice, fmt.Sprintf("node %s is silent and has lost its vote; start it, or remove it from the cluster", row.GetId()))
		}
	}
	return q
}
