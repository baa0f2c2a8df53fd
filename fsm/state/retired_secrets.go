package state

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// A secret is often replaced because it has leaked, while some job still sends it as the one to set. So the hash of
// a replaced secret stays, also when its holder is deleted or a backup is restored (ADR 4).

// gatewayHolder stands for all gateways among the holders of retired secrets. No client has an empty ID.
const gatewayHolder = ""

// RetiredSecrets returns the secrets that a client of this ID has replaced, also one that is still valid as
// the previous one. It reads from disk.
func (v *View) RetiredSecrets(tenant, client string) ([]*SecretHash, error) {
	return scanRetiredSecrets(v.db.Scan, tenant, client)
}

func scanRetiredSecrets(scan scanner, tenant, client string) (all []*SecretHash, err error) {
	prefix := storage.Key(tableRetiredSecrets, tenant, client)
	err = scan(prefix, storage.PrefixEnd(prefix), func(_, value []byte) error {
		secret := &SecretHash{}
		if err := decode(tableRetiredSecrets, value, secret); err != nil {
			return err
		}
		all = append(all, secret)
		return nil
	})
	return all, err
}

// ReplacedSecrets returns the secrets that c has had before its current one. Their ExpiresAt is when they have ended, or will.
func (b *Batch) ReplacedSecrets(c *Client) []*SecretHash {
	all := slices.Clone(c.GetSecrets()[min(1, len(c.GetSecrets())):])
	for _, s := range must(scanRetiredSecrets(b.w.Scan, c.GetTenant(), c.GetId())) {
		if !slices.ContainsFunc(c.GetSecrets(), s.IsSameAs) {
			s.ExpiresAt = cmp.Or(s.GetExpiresAt(), c.CurrentSecret().GetCreatedAt(), c.GetUpdatedAt()) // level 1 has noted none
			all = append(all, s)
		}
	}
	return all
}

// CurrentSecret returns the client's newest secret, or nil.
func (c *Client) CurrentSecret() *SecretHash {
	if len(c.GetSecrets()) == 0 {
		return nil
	}
	return c.GetSecrets()[0]
}

// SecretMarker returns the marker of the tokens that a client has got with the secret of this ID. An ID says nothing about its
// secret. "" stands for the tokens that were exchanged from one that is too old to name its secret.
func SecretMarker(client, id string) string { return SourceMarker("", "secret of "+client, id) }

// NewSecretID returns the ID for a secret of which every token will have the SecretMarker, once all nodes are at level 2.
func NewSecretID(random [6]byte) string { return "s" + base64.RawURLEncoding.EncodeToString(random[:]) }

// MayPredateMarkers reports whether the secret's ID is not from NewSecretID, so that some of its tokens may lack its marker.
func (s *SecretHash) MayPredateMarkers() bool { return len(s.GetId()) != len(NewSecretID([6]byte{})) }

// IsRetiredCredential reports whether this is the keyed hash of a gateway's replaced credential. It reads from disk.
func (v *View) IsRetiredCredential(hash [32]byte) (bool, error) {
	row, err := rowAt(v, &SecretHash{}, tableRetiredSecrets, GlobalTenant, gatewayHolder, hex.EncodeToString(hash[:]))
	return row != nil, err
}

// IsSameAs reports whether two records are known to hold the same secret.
func (s *SecretHash) IsSameAs(other *SecretHash) bool {
	return s.GetId() == other.GetId() || len(s.GetHash()) > 0 && bytes.Equal(s.GetHash(), other.GetHash())
}

// retireSecrets records each secret of a client that is not its current one any more. old may be nil. The secrets of
// a copy are those of its original.
func (b *Batch) retireSecrets(old, next *Client) {
	equal := func(a, b *SecretHash) bool { return proto.Equal(a, b) }
	if next.GetSharedBy() != "" || slices.EqualFunc(old.GetSecrets(), next.GetSecrets(), equal) {
		return
	}

	for _, s := range slices.Concat(old.GetSecrets(), next.GetSecrets()) {
		if len(next.GetSecrets()) == 0 || !s.IsSameAs(next.GetSecrets()[0]) {
			hash := &SecretHash{Id: s.GetId(), Hash: s.GetHash(), KeyVersion: s.GetKeyVersion(), Phc: s.GetPhc()}
			if b.Counters().Level >= 2 { // the last write of the row is the one that takes the secret from the client
				hash.ExpiresAt = min(b.Clock(), cmp.Or(s.GetExpiresAt(), b.Clock()))
			}
			b.putRetired(next.GetTenant(), next.GetId(), hash)
		}
	}
}

// retireCredential records the credential of old if next has another. old may be nil.
func (b *Batch) retireCredential(old, next *Gateway) {
	if old != nil && !bytes.Equal(old.GetCredential(), next.GetCredential()) {
		b.putRetired(GlobalTenant, gatewayHolder, &SecretHash{Id: hex.EncodeToString(old.GetCredential())})
	}
}

func (b *Batch) putRetired(tenant, holder string, s *SecretHash) {
	b.set(storage.Key(tableRetiredSecrets, tenant, holder, s.GetId()), encode(s), nil)
}
