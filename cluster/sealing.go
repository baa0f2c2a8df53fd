package cluster

import (
	"fmt"
)

// checkSealingKeys returns an error if the state holds a key that this node needs and cannot decrypt. That
// happens when another node already encrypts with a new sealing key that this node lacks.
func (n *Node) checkSealingKeys() error {
	v := n.fsm.View()
	for _, k := range v.AllClusterKeys() {
		if err := n.keys.CheckKeyOf(k.GetSealed()); err != nil {
			return fmt.Errorf("this node cannot open version %d of the cluster key %q: %w", k.GetVersion(), k.GetName(), err)
		}
	}
	for _, k := range v.SigningKeys("") {
		if s := k.GetStatus(); s != "active" && s != "next" { // other keys never sign again
			continue
		}
		if err := n.keys.CheckKeyOf(k.GetSealed()); err != nil {
			return fmt.Errorf("this node cannot open the signing key %s: %w", k.GetId(), err)
		}
	}
	return nil
}
