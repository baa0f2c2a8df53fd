package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestRefusalsNameTheirField(t *testing.T) {
	t.Parallel()
	admin := adminOf(t, apitest.StartDev(t))
	for _, tt := range []struct{ method, path, body, field string }{
		{"POST", "apis", `{"name":"a","key_managers":7}`, "key_managers"},
		{"POST", "apis", `{"name":"a","key_managers":"some"}`, "key_managers"},
		{"POST", "apis", `{"name":"a","audience":7}`, "audience"},
		{"POST", "apis", `{"name":"a","subscription":"all"}`, "subscription"},
		{"POST", "trusted-issuers", `{"issuer":"a","bound_claims":{"sub":{}}}`, "bound_claims"},
		{"POST", "key-managers", `{"name":"resident","type":"oidc"}`, "name"},
		{"PATCH", "key-managers/resident", `{"alias":"a"}`, "alias"},
	} {
		assert.Equal(t, tt.field, admin.Send(tt.method, "/admin/v1/"+tt.path, tt.body).Field("field"), tt.body)
	}
}
