package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/storage"
)

// StoredVersion returns the record that has the same type and key as the given one. It returns nil if there is none, or if the
// type has no fields with the option (key_part). It may read from disk. The caller must not modify the result.
func (v *View) StoredVersion(record proto.Message) (proto.Message, error) {
	switch r := record.(type) { // it takes more than the key to find these
	case *Client:
		return messageIfFound(v.Client(r.GetTenant(), r.GetId())), nil
	case *KeyManager:
		return messageIfFound(v.KeyManager(r.GetTenant(), r.GetName())), nil
	case *Role:
		return messageIfFound(v.Role(r.GetTenant(), r.GetName())), nil
	case *TrustedIssuer:
		return messageIfFound(v.TrustedIssuer(r.GetTenant(), r.RecordName())), nil
	case *UserStore:
		return messageIfFound(v.UserStore(r.GetTenant(), r.GetName())), nil
	}

	m := record.ProtoReflect()
	var parts []string
	for _, f := range KeyFields(m.Descriptor()) {
		parts = append(parts, m.Get(f).String())
	}
	i := slices.IndexFunc(tables, func(t Table) bool { return proto.MessageName(t.Record) == m.Descriptor().FullName() })
	if len(parts) == 0 || i < 0 {
		return nil, nil
	}

	if tables[i].memory == asRecords {
		return getRecord[proto.Message](v, storage.Key(tables[i].Number, parts...)), nil
	}
	return rowAt(v, m.New().Interface(), tables[i].Number, parts...)
}

// messageIfFound turns a nil pointer into a nil interface.
func messageIfFound(m proto.Message) proto.Message {
	if !m.ProtoReflect().IsValid() {
		return nil
	}
	return m
}
