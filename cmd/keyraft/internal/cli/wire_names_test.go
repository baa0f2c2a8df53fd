package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// wireMessages are the JSON messages of the gateway protocol, with the data of its events. The OpenAPI document has only some of
// them, and stays as it is when a field goes from the code.
var wireMessages = map[string]any{
	"api": wire.API{}, "key_manager": wire.Manager{}, "issuer": gatewayform.Issuer{},
	"api_key": match.APIKey{}, "subscriber": match.Subscriber{}, "subscription": match.Subscription{},
	"count_report": wire.CountReport{}, "totals": wire.Totals{}, "usage": wire.Usage{},
	"refusal_report": wire.RefusalReport{}, "names": wire.Names{},
}

// listWireNames returns the members that nodes and gateways really exchange, such as "gateway-message api.operations.path".
func listWireNames() (names []string) {
	for name, message := range wireMessages {
		names = append(names, listJSONNames("gateway-message "+name, reflect.TypeOf(message))...)
	}
	return names
}

// listJSONNames returns name, and below it the members that a value of this type has in JSON.
func listJSONNames(name string, of reflect.Type) []string {
	switch of.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return listJSONNames(name, of.Elem())
	case reflect.Struct:
	default:
		return []string{name}
	}

	names := []string{name}
	for field := range of.Fields() {
		switch member, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case member == "" && field.Anonymous:
			names = append(names, listJSONNames(name, field.Type)...)
		case member != "" && member != "-":
			names = append(names, listJSONNames(name+"."+member, field.Type)...)
		}
	}
	return names
}

func TestNestedMembersOfAMessageAreNames(t *testing.T) {
	t.Parallel()
	type key struct {
		ID string `json:"id"`
	}
	type item struct {
		key
		Path   string `json:"path,omitempty"`
		Unsent string `json:"-"`
	}
	type message struct {
		Items map[string][]*item `json:"items"`
	}

	names := listJSONNames("m", reflect.TypeFor[message]())
	assert.Subset(t, names, []string{"m.items", "m.items.id", "m.items.path"})
	assert.NotContains(t, names, "m.items.-")
}
