package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/net/member"
)

// topicSealing is the RPC topic that returns a node's member.Sealing.
const topicSealing = "sealing"

// checkSealingKeys returns an error if the state holds a key that this node needs and cannot decrypt. That
// happens when another node already encrypts with a new sealing key that this node lacks.
func (n *Node) checkSealingKeys() error {
	if err := n.fsm.View().CheckSealedKeys(n.keys.CheckKeyOf); err != nil {
		return fmt.Errorf("this node cannot open %w", err)
	}
	return nil
}

// ListSealing asks all members which sealing keys they have and need.
func (n *Node) ListSealing(ctx context.Context) []member.Sealing {
	ctx, cancel := context.WithTimeout(ctx, 3*statusTimeout)
	defer cancel()
	ids := n.group.memberIDs()
	all := make([]member.Sealing, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		wg.Go(func() {
			if n.group.askJSON(ctx, id, topicSealing, nil, &all[i]) != nil {
				all[i] = member.Sealing{Node: id}
			}
		})
	}
	wg.Wait()
	return all
}

func (n *Node) ownSealing() member.Sealing {
	needs := []string{*n.id.sealedWith.Load()}
	for _, value := range n.fsm.View().SealedValues() {
		if id := seal.KeyIDOf(value); len(value) > 0 && !slices.Contains(needs, id) {
			needs = append(needs, id)
		}
	}
	return member.Sealing{Node: n.id.NodeID, Keys: n.keys.KeyIDs(), Needs: needs}
}

// followSealingKey encrypts this node's own key anew, once the cluster's state has moved to the node's first sealing key.
// It takes a snapshot first, so that neither a crash nor a repair returns to a state that needs the old one. Only
// renewLoop may call it.
func (c *certificates) followSealingKey() error {
	cluster := c.fsm.View().Cluster()
	first := c.keys.KeyID()
	if *c.id.sealedWith.Load() == first || seal.KeyIDOf(cluster.GetSealCheck()) != first || c.progress.confirmedAt.Load() == 0 {
		return nil
	}
	if err := c.snapshotter.takeSnapshot(); err != nil {
		return fmt.Errorf("take a snapshot without the old sealing key: %w", err)
	}
	sealed, err := c.keys.Reseal(nodeKeyLabel(c.id.ClusterID, c.id.NodeID), c.id.SealedKey)
	if err != nil {
		return fmt.Errorf("encrypt this node's key anew: %w", err)
	}
	c.id.SealedKey = sealed
	return c.applyIdentity()
}
