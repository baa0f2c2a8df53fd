package state

import (
	"cmp"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// FieldClass is what the schema says about a field. options.proto explains each part.
type FieldClass struct {
	KeyPart      bool
	Secrecy      Secrecy
	Bookkeeping  Bookkeeping
	Unaudited    bool
	Access       Access
	Effect       Effect
	Credential   CredentialPart
	Provisioning Provisioning
	Impact       Impact
}

// fieldClasses holds the FieldClass of each descriptor that has been asked for.
var fieldClasses sync.Map

// ClassOf returns the options of a field of a record or a command, with what its name and type imply. It is safe for
// concurrent use.
func ClassOf(f protoreflect.FieldDescriptor) FieldClass {
	if class, ok := fieldClasses.Load(f); ok {
		return class.(FieldClass)
	}

	class := readClass(f)
	fieldClasses.Store(f, class)
	return class
}

func readClass(f protoreflect.FieldDescriptor) FieldClass {
	options := f.Options()
	class := FieldClass{
		KeyPart:      proto.GetExtension(options, E_KeyPart).(bool),
		Secrecy:      proto.GetExtension(options, E_Secrecy).(Secrecy),
		Bookkeeping:  proto.GetExtension(options, E_Bookkeeping).(Bookkeeping),
		Unaudited:    proto.GetExtension(options, E_Unaudited).(bool),
		Access:       proto.GetExtension(options, E_Access).(Access),
		Effect:       proto.GetExtension(options, E_Effect).(Effect),
		Credential:   proto.GetExtension(options, E_Credential).(CredentialPart),
		Provisioning: proto.GetExtension(options, E_Provisioning).(Provisioning),
		Impact:       proto.GetExtension(options, E_Impact).(Impact),
	}

	if f.Kind() == protoreflect.BytesKind {
		class.Secrecy = cmp.Or(class.Secrecy, Secrecy_CONCEALED)
	}
	if class.Access == Access_DESCRIPTIVE {
		class.Effect = cmp.Or(class.Effect, Effect_DESCRIBE)
	}

	switch f.Name() { // these names mean the same in every message
	case "generation", "created_at", "updated_at":
		class.Bookkeeping = Bookkeeping_DERIVED
		fallthrough
	case "tenant":
		class.Unaudited = true
		fallthrough
	case "id", "name":
		class.Effect = cmp.Or(class.Effect, Effect_DESCRIBE)
		class.Impact = cmp.Or(class.Impact, Impact_HARMLESS)
	case "expect":
		class.Unaudited = true
	}
	return class
}

// KeyFields returns the fields of a record that have the option (key_part), in the order of the key.
func KeyFields(record protoreflect.MessageDescriptor) (key []protoreflect.FieldDescriptor) {
	fields := record.Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); ClassOf(f).KeyPart {
			key = append(key, f)
		}
	}
	return key
}
