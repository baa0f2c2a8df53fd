package validation

import (
	"reflect"
	"slices"
)

// AnyNil reports whether one of values is a nil interface, pointer, function, map, slice or channel.
// Constructors check their required dependencies with it.
func AnyNil(values ...any) bool {
	return slices.ContainsFunc(values, func(value any) bool {
		switch v := reflect.ValueOf(value); v.Kind() {
		case reflect.Pointer, reflect.Func, reflect.Map, reflect.Slice, reflect.Chan:
			return v.IsNil()
		default:
			return value == nil
		}
	})
}
