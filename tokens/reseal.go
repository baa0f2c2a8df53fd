package tokens

import (
	"crypto/sha256"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// resealedAtOnce is how many keys one command holds. The largest, an RSA key, has less than 3 KiB.
const resealedAtOnce = 32

// PlanReseal returns the commands that encrypt all stored keys anew with the first key of ring, or none if that is
// done. Each command stands by itself, so a run can stop anywhere. It leaves out the keys that ring cannot open.
func PlanReseal(ring *seal.Keyring, v *state.View) (commands []*command.ResealKeys) {
	last := &command.ResealKeys{}
	add := func(k *command.ResealedKey, label string, sealed []byte) {
		if seal.KeyIDOf(sealed) == ring.KeyID() {
			return
		}
		fresh, err := ring.Reseal(label, sealed)
		if err != nil {
			return // it is still counted for its sealing key
		}

		if len(last.Keys) == resealedAtOnce {
			commands = append(commands, last)
			last = &command.ResealKeys{}
		}
		previous := sha256.Sum256(sealed)
		k.Previous = previous[:]
		k.Sealed = fresh
		last.Keys = append(last.Keys, k)
	}

	for _, k := range v.AllClusterKeys() {
		add(&command.ResealedKey{Name: k.GetName(), Version: k.GetVersion()}, SealLabel(k.GetName(), k.GetVersion()), k.GetSealed())
	}
	for _, k := range v.SigningKeys("") {
		label := signingKeyLabel(k.GetTenant(), k.GetId(), k.GetAlg())
		if isInDevice(k) {
			label = deviceKeyLabel(k)
		}
		add(&command.ResealedKey{Tenant: k.GetTenant(), Id: k.GetId()}, label, k.GetSealed())
	}

	if cluster := v.Cluster(); len(last.Keys) == 0 && seal.KeyIDOf(cluster.GetSealCheck()) == ring.KeyID() {
		return nil
	}
	last.SealCheck = ring.CheckValue()
	return append(commands, last)
}
