package wire_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/internal/gateway/wire"
	"github.com/keyraft/keyraft/internal/match"
)

var manyOperations = slices.Repeat([]wire.Operation{{Path: "/a"}}, 10_000)

func TestAnAPINamesTheFeaturesThatItUses(t *testing.T) {
	t.Parallel()
	mcp := &wire.MCP{Scopes: []string{"a"}, Rules: []wire.MCPRule{{Method: "tools/call", Name: "delete", Scopes: []string{"b"}}}}
	everyPath := []wire.Operation{{Method: "*", Path: "/*"}}
	const operations = "closed_operations"

	for name, c := range map[string]struct {
		api  wire.API
		want []string
	}{
		"bare":         {wire.API{}, nil},
		"plain":        {wire.API{Operations: []wire.Operation{{Path: "/{id}", Scopes: []string{"a"}}}}, []string{operations}},
		"MCP":          {wire.API{MCP: mcp, Operations: everyPath}, []string{"mcp", operations}},
		"subscription": {wire.API{Subscription: match.SubscriptionRule{Required: true, HasSandbox: true}}, []string{"subscription"}},
		"scope sets": {
			wire.API{Operations: []wire.Operation{{Path: "/a", ScopeSets: [][]string{{"a", "b"}}}}}, []string{"scope_sets", operations},
		},
		"no tokens": {wire.API{Token: match.TokenSource{Off: true}}, []string{"tokens_off"}},
		"closed":    {wire.API{Operations: []wire.Operation{{Path: "/a", Closed: true}}}, []string{operations}},
		"partial":   {wire.API{Operations: []wire.Operation{{Path: "/{id}:cancel"}}}, []string{operations, "partial_segments"}},
		"large and two": {
			wire.API{MCP: mcp, Subscription: match.SubscriptionRule{Required: true}, Operations: slices.Concat(manyOperations, everyPath)},
			[]string{"mcp", "subscription", operations},
		},
	} {
		for _, enabled := range []bool{true, false} {
			api := c.api
			api.Enabled, api.Requires = enabled, api.UsedFeatures()
			assert.Equal(t, c.want, api.Requires, name)

			data, fits := wire.EncodeAPI(api)
			require.True(t, fits, name)
			got, err := wire.ParseAPI(data)
			require.NoError(t, err, name)
			assert.Equal(t, api, got, name)
			assert.Equal(t, !enabled, got.BuildRules().Disabled, name)
			assert.Equal(t, api, wire.DescribeAPI(got.BuildRules()), name)
		}
	}
}

func TestCompressedOperationsAreRequired(t *testing.T) {
	t.Parallel()
	data, fits := wire.EncodeAPI(wire.API{Enabled: true, Operations: manyOperations})
	require.True(t, fits)
	assert.Contains(t, string(data), `"requires":["operations_gzip"]`, "a gateway that sees no operations would allow every path")
	got, err := wire.ParseAPI(data)
	require.NoError(t, err)
	assert.Equal(t, manyOperations, got.Operations)

	_, err = wire.ParseAPI([]byte(`{"enabled":true,"requires":["operations_gzip"]}`))
	assert.Error(t, err, "the operations are missing")
}

func FuzzParseAPI(f *testing.F) {
	large, _ := wire.EncodeAPI(wire.API{Enabled: true, Operations: manyOperations})
	f.Add(large)
	f.Add([]byte(`{"enabled":true,"requires":["operations_gzip"],"operations_gzip":"H4sIAAAAAAAA/w=="}`))
	f.Add([]byte(`{"enabled":true,"requires":["mcp","quota"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if api, err := wire.ParseAPI(data); err != nil || len(api.UnknownFeatures()) > 0 {
			assert.True(t, api.BuildRules().Disabled)
		}
	})
}
