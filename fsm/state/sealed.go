package state

import (
	"bytes"
	"fmt"

	"google.golang.org/protobuf/proto"
)

// The sealing key encrypts only keys. All other stored secrets are encrypted with the cluster key "code" (ADR 22).

// SealedValues returns all values that are encrypted with a sealing key itself. It reads only memory.
func (v *View) SealedValues() [][]byte {
	values := [][]byte{v.cluster.GetSealCheck()}
	for _, k := range v.AllClusterKeys() {
		values = append(values, k.GetSealed())
	}
	for _, k := range v.SigningKeys("") {
		values = append(values, k.GetSealed())
	}
	return values
}

// SealedValueIn is SealedValues for one encoded row. It returns nil if the row has no such value.
func SealedValueIn(key, value []byte) []byte {
	switch key[0] {
	case tableCluster:
		return decodeOrEmpty(value, &Cluster{}).GetSealCheck()
	case tableClusterKeys:
		return decodeOrEmpty(value, &ClusterKey{}).GetSealed()
	case tableSigningKeys:
		return decodeOrEmpty(value, &SigningKey{}).GetSealed()
	}
	return nil
}

func decodeOrEmpty[M proto.Message](value []byte, into M) M {
	if proto.Unmarshal(value, into) != nil {
		proto.Reset(into)
	}
	return into
}

// CheckSealedKeys passes the sealed value of each key that a node needs to check, and returns the first error with the
// key's name.
func (v *View) CheckSealedKeys(check func(sealed []byte) error) error {
	for _, k := range v.AllClusterKeys() {
		if err := check(k.GetSealed()); err != nil {
			return fmt.Errorf("version %d of the cluster key %q: %w", k.GetVersion(), k.GetName(), err)
		}
	}
	for _, k := range v.SigningKeys("") {
		if s := k.GetStatus(); s != "active" && s != "next" { // other keys never sign again
			continue
		}
		if err := check(k.GetSealed()); err != nil {
			return fmt.Errorf("the signing key %s: %w", k.GetId(), err)
		}
	}
	return nil
}

// CountRowsWith returns how many rows of all tables contain these bytes. It reads the whole store from disk.
func (v *View) CountRowsWith(part []byte) (n int, err error) {
	err = v.db.Scan([]byte{0}, []byte{0xff}, func(_, value []byte) error {
		if bytes.Contains(value, part) {
			n++
		}
		return nil
	})
	return n, err
}
