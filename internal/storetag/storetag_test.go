package storetag

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

type names []string

type body struct {
	Title   string        `store:"Name"`
	Roles   names         `store:"Roles"`
	Enabled *bool         `store:"!Disabled"`
	Rotates *bool         `store:"Rotates"`
	Timeout time.Duration `store:"Millis"`
	Secret  string        `store:"-"`
}

type record struct {
	Name, Secret string
	Roles        []string
	Disabled     bool
	Rotates      *bool
	Millis       int64
}

var mapping = MustMap[body, record](Convert(time.Duration.Milliseconds, func(n int64) time.Duration {
	return time.Duration(n) * time.Millisecond
}))

func TestTaggedFieldsAreCopiedBothWays(t *testing.T) {
	b := body{Title: "a", Roles: names{"clerk"}, Enabled: new(false), Rotates: new(true), Timeout: time.Second, Secret: "plain"}
	r := mapping.ToRecord(&b, &record{Secret: "sealed"})
	assert.Equal(t, &record{Name: "a", Secret: "sealed", Roles: []string{"clerk"}, Disabled: true, Rotates: new(true), Millis: 1000}, r)
	b.Secret = ""
	assert.Equal(t, b, mapping.ToBody(r))
}

func TestEmptyBodyResetsTheRecord(t *testing.T) {
	assert.Equal(t, &record{}, mapping.ToRecord(&body{}, &record{Name: "a", Disabled: true, Rotates: new(true)}))
}

func TestNilRecordIsEmpty(t *testing.T) {
	assert.Equal(t, body{Enabled: new(true)}, mapping.ToBody(nil))
}

func TestBodyDoesNotPointIntoTheRecord(t *testing.T) {
	r := &record{Rotates: new(true)}
	assert.NotSame(t, r.Rotates, mapping.ToBody(r).Rotates)
}

func TestWrongTagsAreRefused(t *testing.T) {
	field := func(name string, value any, tag reflect.StructTag) reflect.StructField {
		return reflect.StructField{Name: name, Type: reflect.TypeOf(value), Tag: tag}
	}
	for _, tt := range []struct {
		name   string
		fields []reflect.StructField
		says   string
	}{
		{"no tag", []reflect.StructField{field("Name", "", ``)}, "names no field"},
		{"an unknown field", []reflect.StructField{field("A", "", `store:"Title"`)}, "names no field"},
		{"one field twice", []reflect.StructField{field("A", "", `store:"Name"`), field("B", "", `store:"Name"`)}, "another field"},
		{"a number as a string", []reflect.StructField{field("A", 0, `store:"Name"`)}, "cannot be stored"},
		{"a number of another size", []reflect.StructField{field("A", int32(0), `store:"Millis"`)}, "cannot be stored"},
		{"a list of other items", []reflect.StructField{field("A", []int{}, `store:"Roles"`)}, "cannot be stored"},
		{"the opposite of a string", []reflect.StructField{field("A", "", `store:"!Name"`)}, "cannot be stored"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := readTags(reflect.StructOf(tt.fields), reflect.TypeFor[record](), nil)
			assert.ErrorContains(t, err, tt.says)
		})
	}
	assert.Panics(t, func() { MustMap[record, record]() })
}
