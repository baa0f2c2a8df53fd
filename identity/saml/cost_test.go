package saml_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
)

// nest returns a message in which count empty Signature elements lie below levels elements that have so many attributes each.
func nest(root string, levels, attributes, count int) []byte {
	tag := "<a"
	for i := range attributes {
		tag += fmt.Sprintf(` a%d=""`, i)
	}
	inner := strings.Repeat(tag+">", levels) + strings.Repeat("<Signature/>", count) + strings.Repeat("</a>", levels)
	return fmt.Appendf(nil, `<p:%s xmlns:p="urn:oasis:names:tc:SAML:2.0:protocol" ID="_1" Version="2.0">%s</p:%[1]s>`, root, inner)
}

func TestCostlyDocumentsAreRefusedUnread(t *testing.T) {
	t.Parallel()
	_, err := saml.ReadRequest(nest("AuthnRequest", 60, 0, 19_000))
	assert.ErrorContains(t, err, "at most 16384 are allowed")
	_, err = saml.ReadRequest(nest("LogoutRequest", 60, 0, 1000))
	assert.ErrorContains(t, err, "256 elements")
	_, err = saml.ReadLogoutAnswer(nest("LogoutResponse", 60, 0, 1000))
	assert.ErrorContains(t, err, "256 elements")
	_, err = saml.Read(nest("Response", 60, 0, 19_000), nil)
	assert.ErrorContains(t, err, "5000 elements")
	_, err = saml.Read(nest("Response", 60, 60, 10), nil)
	assert.ErrorContains(t, err, "together with its ancestors")
}

func TestAResponseMayNameHundredsOfGroups(t *testing.T) {
	t.Parallel()
	g := testGrant()
	groups := saml.Attribute{Name: "groups"}
	for i := range 990 {
		groups.Values = append(groups.Values, fmt.Sprint("team-", i))
	}
	g.Attributes = append(g.Attributes, groups)
	_, err := verifyMessage(must(trustedSigner().SignResponse(g, nil))(t), expect())
	require.NoError(t, err)
}

// BenchmarkCostliestDocuments reads the worst that the limits admit. Compare it with the check of a password.
func BenchmarkCostliestDocuments(b *testing.B) {
	request, response := nest("AuthnRequest", 60, 2, 195), nest("Response", 60, 2, 4939)
	b.Run("request", func(b *testing.B) {
		for b.Loop() {
			_, _ = saml.ReadRequest(request)
		}
	})
	b.Run("response", func(b *testing.B) {
		for b.Loop() {
			_, _ = saml.Read(response, nil)
		}
	})
}

func BenchmarkResponseWith150Groups(b *testing.B) {
	g := testGrant()
	g.Attributes = append(g.Attributes, saml.Attribute{Name: "groups", Values: slices.Repeat([]string{strings.Repeat("g", 36)}, 150)})
	response, err := trustedSigner().SignResponse(g, nil)
	require.NoError(b, err)
	for b.Loop() {
		_, err := verifyMessage(response, expect())
		require.NoError(b, err)
	}
}
