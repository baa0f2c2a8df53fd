// Package storetag copies fields between the JSON form of a resource (its body) and its stored record. Each
// exported field of the body has one of these tags:
//
//	store:"JwksUri"    the field of the record that holds the value
//	store:"!Disabled"  for a *bool: the record holds the opposite, and nil means true
//	store:"-"          the field is converted by hand, or not stored
//
// It uses reflection, so keep it off the paths that issue and check tokens.
package storetag

import (
	"fmt"
	"reflect"
	"strings"
)

// Mapping copies the tagged fields between the structs Body and Record. Both then share their slices.
type Mapping[Body, Record any] struct{ links []link }

// link joins a field of the body with one of the record.
type link struct {
	body, record []int
	Conversion
}

// Conversion translates between a type in bodies and a type in records.
type Conversion struct {
	bodyType, recordType reflect.Type
	toRecord, toBody     func(reflect.Value) reflect.Value
}

// Convert returns the Conversion for all fields that have the type B in the body and R in the record.
func Convert[B, R any](toRecord func(B) R, toBody func(R) B) Conversion {
	return Conversion{
		bodyType: reflect.TypeFor[B](), recordType: reflect.TypeFor[R](),
		toRecord: func(v reflect.Value) reflect.Value { return reflect.ValueOf(toRecord(v.Interface().(B))) },
		toBody:   func(v reflect.Value) reflect.Value { return reflect.ValueOf(toBody(v.Interface().(R))) },
	}
}

// MustMap reads the tags of Body. Two linked fields need the same underlying type, or one of the conversions.
// It panics if a tag is missing or wrong, so assign the result to a package variable: then every test of the
// package finds the mistake.
func MustMap[Body, Record any](conversions ...Conversion) Mapping[Body, Record] {
	links, err := readTags(reflect.TypeFor[Body](), reflect.TypeFor[Record](), conversions)
	if err != nil {
		panic(err)
	}
	return Mapping[Body, Record]{links}
}

// ToRecord copies the tagged fields of b into r, and returns r.
func (m Mapping[Body, Record]) ToRecord(b *Body, r *Record) *Record {
	body, record := reflect.ValueOf(b).Elem(), reflect.ValueOf(r).Elem()
	for _, l := range m.links {
		record.FieldByIndex(l.record).Set(l.toRecord(body.FieldByIndex(l.body)))
	}
	return r
}

// ToBody returns a body with the tagged fields of r. A nil r counts as an empty record.
func (m Mapping[Body, Record]) ToBody(r *Record) (b Body) {
	if r == nil {
		r = new(Record)
	}
	body, record := reflect.ValueOf(&b).Elem(), reflect.ValueOf(r).Elem()
	for _, l := range m.links {
		body.FieldByIndex(l.body).Set(l.toBody(record.FieldByIndex(l.record)))
	}
	return b
}

func readTags(body, record reflect.Type, conversions []Conversion) ([]link, error) {
	var links []link
	taken := map[string]bool{}
	for i := range body.NumField() {
		field := body.Field(i)
		tag := field.Tag.Get("store")
		if tag == "-" || tag == "" && !field.IsExported() {
			continue
		}

		name, isOpposite := strings.CutPrefix(tag, "!")
		stored, ok := record.FieldByName(name)
		if !ok {
			return nil, fmt.Errorf("%s.%s: the store tag %q names no field of %s", body, field.Name, tag, record)
		}
		if taken[name] {
			return nil, fmt.Errorf("%s.%s: another field has the store tag %q", body, field.Name, name)
		}
		taken[name] = true

		c, ok := findConversion(field.Type, stored.Type, conversions)
		if isOpposite {
			c, ok = opposite, opposite.fits(field.Type, stored.Type)
		}
		if !ok {
			return nil, fmt.Errorf("%s.%s: a %s cannot be stored in %s, which is a %s", body, field.Name, field.Type, tag, stored.Type)
		}
		links = append(links, link{field.Index, stored.Index, c})
	}
	return links, nil
}

var opposite = Convert(func(on *bool) bool { return on != nil && !*on }, func(off bool) *bool { return new(!off) })

func (c Conversion) fits(body, record reflect.Type) bool {
	return c.bodyType == body && c.recordType == record
}

func findConversion(body, record reflect.Type, conversions []Conversion) (Conversion, bool) {
	for _, c := range conversions {
		if c.fits(body, record) {
			return c, true
		}
	}
	// With equal kinds, a conversion changes only the type's name, and cannot cut a number or make it a string.
	return Conversion{body, record, copyAs(record), copyAs(body)}, body.Kind() == record.Kind() && body.ConvertibleTo(record)
}

// copyAs returns a function that converts a value to the type t. It copies what a pointer points to, because
// decoding JSON into a body would otherwise change the record.
func copyAs(t reflect.Type) func(reflect.Value) reflect.Value {
	return func(v reflect.Value) reflect.Value {
		if v.Kind() != reflect.Pointer || v.IsNil() {
			if v.Type() == t { // Convert would allocate a copy
				return v
			}
			return v.Convert(t)
		}
		clone := reflect.New(v.Type().Elem())
		clone.Elem().Set(v.Elem())
		return clone.Convert(t)
	}
}
