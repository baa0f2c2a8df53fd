package gatewayapi

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/keymanagers/applications"
	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

// allRegistryKinds lists every event kind that a gateway can ask for.
const allRegistryKinds = registryKinds + "," + wire.KindAPIKeyHash + "," + wire.KindSubscriber

// selectRegistryKinds returns the additional event kinds that a gateway gets, or "". list holds the
// comma-separated kinds that the gateway asks for. Only a gateway that asks for the hashes of API keys gets them.
func selectRegistryKinds(list string) string {
	switch {
	case list == allRegistryKinds: // the usual poll
		return allRegistryKinds
	case !wantsRegistry(list):
		return ""
	}
	kinds := registryKinds
	for _, kind := range []string{wire.KindAPIKeyHash, wire.KindSubscriber} {
		if slices.Contains(strings.Split(list, ","), kind) {
			kinds += "," + kind
		}
	}
	return kinds
}

// fillAPIKey adds the hash and the current rules of an API key to item. It adds nothing if the key is gone.
func fillAPIKey(l *state.Log, item *wire.Event) error {
	row, err := l.APIKey(item.Tenant, item.Target)
	if row == nil || err != nil {
		return err
	}
	if data, ok := wire.EncodeData(applications.PublishedAPIKey(row)); ok {
		item.Data = data
	}
	return nil
}
