package oauthapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
)

// FuzzDialects checks that any WSO2 registration body is either rejected or translated to valid JSON with RFC
// 7591 field names.
func FuzzDialects(f *testing.F) {
	for _, seed := range []string{
		`{}`, `{"callbackUrl":"regexp=(a|b)","clientName":"x","grantType":"a b","saasApp":true}`, `{"callbackUrl":"regexp=(","grantType":" "}`, `{"callbackUrl":null}`, `{"clientName":{}}`,
		`{"redirect_uris":[""],"grant_types":["device_code",""],"ext_public_client":true,"url":1}`, `{"redirect_uris":{"a":1},"grant_types":"x"}`, `{"ext_param_client_id":"a"}`, `{"ext_pkce_mandatory":"\ud800"}`,
	} {
		f.Add([]byte(seed), "client")
	}
	f.Fuzz(func(t *testing.T, body []byte, id string) {
		for _, d := range []dialect{wso2DCR(), wso2Registration(), standardDialect()} {
			members := map[string]json.RawMessage{}
			if json.Unmarshal(body, &members) != nil || members == nil {
				return
			}
			if d.in(members, id) != nil {
				continue
			}
			for name, value := range members {
				assert.True(t, json.Valid(value), "%s: %s is %q", d.path, name, value)
				if d.path == wso2RegistrationPath {
					assert.Contains(t, []string{"client_name", "redirect_uris", "grant_types"}, name)
				}
			}
		}
	})
}
