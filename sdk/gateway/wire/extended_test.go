package wire_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/sdk/gateway/wire"
)

func TestOlderGatewaysSeeExtendedAPIsAsDisabled(t *testing.T) {
	t.Parallel()
	for name, resources := range map[string][]wire.Resource{
		"sets": {{Path: "/a", ScopeSets: [][]string{{"a", "b"}}}}, "closed": {{Path: "/a", Closed: true}}, "partial": {{Path: "/{id}:cancel"}},
		"large": slices.Repeat([]wire.Resource{{Path: "/a"}}, 10_000),
	} {
		for _, enabled := range []bool{true, false} {
			for _, api := range []wire.API{
				{Enabled: enabled}, {MCP: &wire.MCP{Enabled: enabled}}, {Subscription: &wire.Subscription{Enabled: enabled}},
			} {
				api.Resources = resources
				api.MarkExtended()
				data, fits := wire.EncodeAPI(api)
				require.True(t, fits, name)
				got, err := wire.ParseAPI(data)
				require.NoError(t, err, name)
				assert.Equal(t, resources, got.Resources, name)
				assert.Equal(t, !enabled, got.BuildRules().Disabled, name)
				got.Extended = nil
				assert.True(t, got.BuildRules().Disabled, name)
			}
		}
	}
}

func FuzzParseAPI(f *testing.F) {
	large, _ := wire.EncodeAPI(wire.API{Enabled: true, Resources: slices.Repeat([]wire.Resource{{Path: "/a"}}, 10_000)})
	f.Add(large)
	f.Add([]byte(`{"extended":{"enabled":true,"resources_gzip":"H4sIAAAAAAAA/w=="}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if api, err := wire.ParseAPI(data); err != nil {
			assert.True(t, api.BuildRules().Disabled)
		}
	})
}
