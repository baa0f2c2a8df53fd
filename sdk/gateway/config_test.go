package gateway

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestEverySettingReachesTheGateway(t *testing.T) {
	for field := range reflect.TypeFor[Config]().Fields() {
		var cfg Config
		value := reflect.ValueOf(&cfg).Elem().FieldByIndex(field.Index)
		switch value.Kind() {
		case reflect.String:
			value.SetString("x")
		case reflect.Bool:
			value.SetBool(true)
		case reflect.Slice:
			value.Set(reflect.MakeSlice(field.Type, 1, 1))
		case reflect.Pointer:
			value.Set(reflect.New(field.Type.Elem()))
		case reflect.Func:
			value.Set(reflect.MakeFunc(field.Type, nil))
		default:
			value.SetInt(1)
		}

		assert.Equal(t, field.Name != "Sandbox", cfg.toCore().RefusesSandbox, field.Name)
		if field.Name == "Sandbox" { // the core has its opposite
			continue
		}
		assert.False(t, reflect.ValueOf(cfg.toCore()).FieldByName(field.Name).IsZero(), field.Name)
	}
}
