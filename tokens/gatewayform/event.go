package gatewayform

import (
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/gateway/wire"
)

// Event converts an event of the log. See FillRegistryEvent for those that announce a record.
func Event(e *state.Event) wire.Event {
	return wire.Event{
		Seq: e.GetSeq(), Tenant: e.GetTenant(), Issuer: e.GetIssuer(), Kind: e.GetKind(), Target: e.GetTarget(),
		IssuedBefore: e.GetIssuedBefore(), ExpiresAt: e.GetExpiresAt(),
		Data: e.GetData(),
	}
}

// FillRegistryEvent adds the current definition of the key manager or API to item, so that a gateway needs no
// further request. A definition that is too large is sent as disabled.
func FillRegistryEvent(v *state.View, l *state.Log, e *state.Event, item *wire.Event, ofVendor VendorReading) error {
	item.Data = []byte("null")
	if e.GetKind() == wire.KindAPIKeyHash {
		return fillAPIKey(l, item)
	}
	if e.GetKind() == wire.KindSubscriber {
		return fillSubscriber(l, item)
	}
	if e.GetKind() == wire.KindSubscription {
		row, err := l.Subscription(item.Tenant, item.Target)
		if row != nil {
			item.Data, _ = wire.EncodeData(Subscription(row))
		}
		return err
	}
	if e.GetKind() == wire.KindAPI {
		row, err := l.API(e.GetTenant(), e.GetTarget())
		if row == nil || err != nil {
			return err
		}
		published, err := CompleteAPI(row, l)
		item.Data, _ = wire.EncodeAPI(published)
		return err
	}

	tenant := e.GetTenant()
	if tenant == "" { // a global key manager
		tenant = state.GlobalTenant
	}
	row, keys, err := l.KeyManager(tenant, e.GetTarget())
	if row == nil || err != nil || row.GetGlobal() != (e.GetTenant() == "") {
		return err
	}

	out := Manager(row, keys, ofVendor)
	var ok bool
	if item.Data, ok = wire.EncodeData(out); !ok {
		out.JWKS = nil
		out.Enabled = false
		item.Data, _ = wire.EncodeData(out)
	}
	return nil
}

// fillSubscriber adds the current form of a subscriber to item. It adds nothing if the subscriber is gone.
func fillSubscriber(l *state.Log, item *wire.Event) error {
	row, err := l.Subscriber(item.Tenant, item.Target)
	if row == nil || err != nil {
		return err
	}
	s := Subscriber(row)
	var fits bool
	if item.Data, fits = wire.EncodeData(s); !fits { // its tokens then count for no scope
		s.Limited = true
		s.Scopes = nil
		s.Withheld = nil
		item.Data, _ = wire.EncodeData(s)
	}
	return nil
}

// fillAPIKey adds the hash and the current rules of an API key to item. It adds nothing if the key is gone.
func fillAPIKey(l *state.Log, item *wire.Event) error {
	row, err := l.APIKey(item.Tenant, item.Target)
	if row == nil || err != nil {
		return err
	}
	if data, ok := wire.EncodeData(APIKey(row)); ok {
		item.Data = data
	}
	return nil
}
