package state

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// DevGateway is the ID of the gateway that "keyraft server --dev" registers by itself.
const DevGateway = "dev-gateway"

// The values of GatewayInstance.Status.
const (
	InstanceActive    = "active"     // nodes answer its polls without a write
	InstanceClosing   = "closing"    // it fails closed and is silent; its next poll must record it again
	InstanceClosed    = "closed"     // it has been closing for longer than its bound
	InstanceSignedOff = "signed_off" // it has said that it accepts no more tokens
	InstanceUnknown   = "unknown"    // stands for processes that may have started while no records were kept
)

// MayAccept reports whether the record leaves it possible that the process accepts tokens.
func (i *GatewayInstance) MayAccept() bool {
	return i != nil && i.GetStatus() != InstanceClosed && i.GetStatus() != InstanceSignedOff
}

// MayAcceptInOutage is MayAccept for the tokens of tenants in outage mode, which a closed process may still take.
func (i *GatewayInstance) MayAcceptInOutage() bool { return i.MayAccept() || i.GetSilentSince() != 0 }

// WithStatus returns a copy of the record with that status.
func (i *GatewayInstance) WithStatus(status string) *GatewayInstance {
	next := proto.CloneOf(i)
	next.Status = status
	return next
}

// Supersedes reports whether next comes from a start of the process that has ended.
func (i *GatewayInstance) Supersedes(next *GatewayInstance) bool {
	if i.GetStart() != next.GetStart() {
		return i.GetStart() > next.GetStart()
	}
	return i.GetStatus() == InstanceSignedOff && i.GetHasProcessId()
}

// Matches reports whether the record already says all that receipts need to know about next.
func (i *GatewayInstance) Matches(next *GatewayInstance) bool {
	sameProcess := i.GetGateway() == next.GetGateway() && i.GetName() == next.GetName() && i.GetStart() == next.GetStart()
	sameRules := i.GetFailOpen() == next.GetFailOpen() && i.GetBound() == next.GetBound() && i.GetKinds() == next.GetKinds()
	sameDuty := i.GetStatus() == next.GetStatus() && slices.Equal(i.GetTenants(), next.GetTenants()) && i.GetLinger() == next.GetLinger()
	sameBackends := slices.Equal(i.GetCredentialsFor(), next.GetCredentialsFor()) && slices.Equal(i.GetBackends(), next.GetBackends())
	return sameProcess && sameRules && sameDuty && sameBackends
}

// UnknownInstanceID returns the ID of the record that stands for a gateway's unknown processes.
func UnknownInstanceID(gateway string) string { return "unknown/" + gateway }

// UnknownInstances returns a record with the status InstanceUnknown for each gateway that has no running process
// among the known ones. It leaves out DevGateway, which nobody has asked for.
func (v *View) UnknownInstances(known []*GatewayInstance) (unknown []*GatewayInstance) {
	for _, g := range v.Gateways() {
		runs := func(i *GatewayInstance) bool { return i.GetGateway() == g.GetId() && i.MayAccept() }
		if g.GetId() == DevGateway || slices.ContainsFunc(known, runs) {
			continue
		}
		unknown = append(unknown, &GatewayInstance{
			Id: UnknownInstanceID(g.GetId()), Gateway: g.GetId(), Name: InstanceUnknown, Tenants: g.GetTenants(),
			FailOpen: true, Status: InstanceUnknown,
		})
	}
	return unknown
}

// GatewayInstance returns the record of a gateway process, or nil if there is none. It reads from disk.
func (v *View) GatewayInstance(id string) (*GatewayInstance, error) {
	return rowAt(v, &GatewayInstance{}, tableGatewayInstances, id)
}

// GatewayInstances returns the records of all gateway processes. It reads from disk.
func (v *View) GatewayInstances() ([]*GatewayInstance, error) { return scanInstances(v.db.Scan) }

// GatewayInstance returns the record of a gateway process, or nil if there is none.
func (b *Batch) GatewayInstance(id string) *GatewayInstance {
	return readRecord[GatewayInstance](b, storage.Key(tableGatewayInstances, id))
}

// GatewayInstances returns the records of all gateway processes.
func (b *Batch) GatewayInstances() []*GatewayInstance { return must(scanInstances(b.w.Scan)) }

func scanInstances(scan scanner) (all []*GatewayInstance, err error) {
	err = scan([]byte{tableGatewayInstances}, []byte{tableGatewayInstances + 1}, func(_, value []byte) error {
		instance := &GatewayInstance{}
		if err := decode(tableGatewayInstances, value, instance); err != nil {
			return err
		}
		all = append(all, instance)
		return nil
	})
	return all, err
}

// PutGatewayInstance writes the record of a gateway process, and schedules its expiry if it has one.
func (b *Batch) PutGatewayInstance(i *GatewayInstance) {
	key := storage.Key(tableGatewayInstances, i.GetId())
	b.set(key, encode(i), nil)
	if i.GetExpiresAt() != 0 {
		b.queueExpiry(wholeSeconds(i.GetExpiresAt()), key)
	}
}

// DeleteGatewayInstance removes the record of a gateway process.
func (b *Batch) DeleteGatewayInstance(id string) { b.delete(storage.Key(tableGatewayInstances, id)) }

func instanceExpiry(m proto.Message) int64 {
	if end := expiryInMillis(m); end != 0 {
		return end
	}
	return math.MaxInt64 // the process has come back
}

// Gateway returns one registered gateway.
func (v *View) Gateway(id string) *Gateway {
	return getRecord[*Gateway](v, storage.Key(tableGateways, id))
}

// Gateways returns all registered gateways by id.
func (v *View) Gateways() []*Gateway { return allRecords[*Gateway](v, []byte{tableGateways}) }

// GatewayByCredential returns the gateway whose credential has that hash.
func (v *View) GatewayByCredential(hash [32]byte) *Gateway {
	id := getRecord[string](v, storage.Key(tableGatewaysByCred, string(hash[:])))
	if id == "" {
		return nil
	}
	return v.Gateway(id)
}

// PutGateway writes a gateway and indexes its credential. old is the previous record, or nil.
func (b *Batch) PutGateway(old, g *Gateway) {
	b.retireCredential(old, g)
	if old != nil {
		b.delete(storage.Key(tableGatewaysByCred, string(old.GetCredential())))
	}
	b.put(storage.Key(tableGateways, g.GetId()), g)
	b.set(storage.Key(tableGatewaysByCred, string(g.GetCredential())), []byte(g.GetId()), g.GetId())
}

// DeleteGateway removes one gateway and its credential.
func (b *Batch) DeleteGateway(g *Gateway) {
	b.delete(storage.Key(tableGatewaysByCred, string(g.GetCredential())))
	b.delete(storage.Key(tableGateways, g.GetId()))
}
