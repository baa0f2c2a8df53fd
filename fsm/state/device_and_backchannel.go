package state

import (
	"github.com/keyraft/keyraft/storage"
)

// Statuses of a device or CIBA request.
const (
	StatusPending  = "pending"
	StatusApproved = "approved"
	StatusDenied   = "denied"
)

// expiredRequestTTL is how long an expired device or CIBA request stays stored, in seconds. A polling client
// then learns that the request has expired, not that it is unknown.
const expiredRequestTTL = 600

// DeviceRequest returns a device request by the keyed hash of its code.
func (v *View) DeviceRequest(tenant string, hash []byte) (*DeviceRequest, error) {
	return rowAt(v, &DeviceRequest{}, tableDevices, tenant, string(hash))
}

// DeviceByUserCode returns the pending request with this user code, and the hash of its device code.
func (v *View) DeviceByUserCode(tenant, code string) (*DeviceRequest, []byte, error) {
	hash, err := v.valueAt(storage.Key(tableDevicesByUserCode, tenant, code))
	if hash == nil {
		return nil, nil, err
	}
	r, err := v.DeviceRequest(tenant, hash)
	return r, hash, err
}

// BackchannelRequest returns a CIBA request by the keyed hash of its auth_req_id.
func (v *View) BackchannelRequest(tenant string, hash []byte) (*BackchannelRequest, error) {
	return rowAt(v, &BackchannelRequest{}, tableBackchannel, tenant, string(hash))
}

// BackchannelOf returns a user's pending CIBA request by its public ID, with the hash of its auth_req_id.
func (v *View) BackchannelOf(tenant, user, id string) (*BackchannelRequest, []byte, error) {
	hash, err := v.valueAt(storage.Key(tableBackchannelsByUser, tenant, user, id))
	if hash == nil {
		return nil, nil, err
	}
	r, err := v.BackchannelRequest(tenant, hash)
	return r, hash, err
}

// BackchannelsOf returns a page of the IDs of a user's pending CIBA requests.
func (v *View) BackchannelsOf(tenant, user, after string, limit int) ([]string, error) {
	return v.lastParts(tableBackchannelsByUser, after, limit, tenant, user)
}

// DeviceRequest returns a device request by the hash of its device code, or nil.
func (b *Batch) DeviceRequest(tenant string, hash []byte) *DeviceRequest {
	return readRecord[DeviceRequest](b, storage.Key(tableDevices, tenant, string(hash)))
}

// DeviceByUserCode returns the device code hash of the pending request with this user code, or "".
func (b *Batch) DeviceByUserCode(tenant, code string) string {
	return b.readString(storage.Key(tableDevicesByUserCode, tenant, code))
}

// PutDevice stores the device authorization request d under the hash of its device code. old is the previous
// record, or nil. The user code is indexed only while the request is pending, and can be reused afterwards.
func (b *Batch) PutDevice(old, d *DeviceRequest, hash []byte) {
	key := storage.Key(tableDevices, d.GetTenant(), string(hash))
	b.set(key, encode(d), nil)
	code := storage.Key(tableDevicesByUserCode, d.GetTenant(), d.GetUserCode())
	switch {
	case old == nil:
		b.set(code, hash, nil)
		b.queueExpiry(d.GetExpiresAt()+expiredRequestTTL, key)
	case old.GetStatus() == StatusPending && d.GetStatus() != StatusPending:
		b.delete(code)
	}
}

// BackchannelRequest returns a CIBA request by the hash of its auth_req_id, or nil.
func (b *Batch) BackchannelRequest(tenant string, hash []byte) *BackchannelRequest {
	return readRecord[BackchannelRequest](b, storage.Key(tableBackchannel, tenant, string(hash)))
}

// BackchannelHash returns the auth_req_id hash of a user's pending CIBA request, or "" if there is none.
func (b *Batch) BackchannelHash(tenant, user, id string) string {
	return b.readString(storage.Key(tableBackchannelsByUser, tenant, user, id))
}

// BackchannelsOf returns the IDs of up to limit pending CIBA requests of a user.
func (b *Batch) BackchannelsOf(tenant, user string, limit int) []string {
	return must(lastParts(b.w.Scan, tableBackchannelsByUser, "", limit, tenant, user))
}

// PutBackchannel stores the CIBA request r under hash, and indexes it by user while it is pending. old is the
// previous record, or nil.
func (b *Batch) PutBackchannel(old, r *BackchannelRequest, hash []byte) {
	key := storage.Key(tableBackchannel, r.GetTenant(), string(hash))
	b.set(key, encode(r), nil)
	listed := storage.Key(tableBackchannelsByUser, r.GetTenant(), r.GetUser(), r.GetId())
	switch {
	case old == nil:
		b.set(listed, hash, nil)
		b.queueExpiry(r.GetExpiresAt()+expiredRequestTTL, key)
	case old.GetStatus() == StatusPending && r.GetStatus() != StatusPending:
		b.delete(listed)
	}
}

// UnlistBackchannel removes a CIBA request from the index of its user's pending requests.
func (b *Batch) UnlistBackchannel(tenant, user, id string) {
	b.delete(storage.Key(tableBackchannelsByUser, tenant, user, id))
}
