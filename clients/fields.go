package clients

import (
	"reflect"
	"strings"
	"sync"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/storetag"
)

var registrationFields = storetag.MustMap[Registration, state.Client](
	storetag.Convert(valueOf, optionalSeconds), storetag.Convert(attributesTo, attributesFrom), ConvertClaimRules,
	storetag.Convert(hopsTo, hopsFrom),
)

// clientField holds the name and the tags self and rule of one field of Registration.
type clientField struct {
	name string // in JSON
	self bool
	rule string
}

// clientFields returns the fields of Registration in the order of their declaration.
var clientFields = sync.OnceValue(func() (fields []clientField) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Registration]()) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		fields = append(fields, clientField{name, f.Tag.Get("self") == "true", f.Tag.Get("rule")})
	}
	return fields
})

// selfRegistrableFields returns the JSON names of the fields that a client may set itself.
// Dynamic registration ignores all other fields (RFC 7591 §2).
func selfRegistrableFields() (names []string) {
	for _, f := range clientFields() {
		if f.self {
			names = append(names, f.name)
		}
	}
	return names
}

// fieldValue is the JSON name and the value of a string field.
type fieldValue struct{ field, value string }

// valuesWithRule returns the name and value of each field of r whose `rule` struct tag equals rule.
func (r *Registration) valuesWithRule(rule string) (values []fieldValue) {
	for i, f := range clientFields() {
		if f.rule == rule {
			values = append(values, fieldValue{f.name, reflect.ValueOf(r).Elem().Field(i).String()})
		}
	}
	return values
}
