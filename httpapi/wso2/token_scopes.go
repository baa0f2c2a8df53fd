package wso2

import (
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// developerScopes are the scopes of WSO2's REST APIs that open one of the calls which are served here.
var developerScopes = []string{"apim:subscribe", "apim:app_manage", "apim:sub_manage", "apim:api_key", "apim:api_view"}

// isPlaceholder reports whether a scope is one that WSO2 gives a token which has asked for none.
func isPlaceholder(scope string) bool { return scope == "default" || scope == "am_application_scope" }

// TranslateScope returns the scope parameter of a token request without the scopes that only WSO2 has, if the tenant has
// wso2_compatibility. Those of its developer API become keyraft:applications. A scope that the tenant defines stays. The error is
// invalid_scope if the request is only for APIs that are not served.
func TranslateScope(v *state.View, tenant, asked string) (string, error) {
	if asked == "" || !Enabled(v, tenant) {
		return asked, nil
	}

	t := v.Tenant(tenant)
	var kept []string
	changed, forOtherAPI := false, false
	for scope := range strings.FieldsSeq(asked) {
		ofAPI := strings.HasPrefix(scope, "apim:") || strings.HasPrefix(scope, "service_catalog:")
		if !ofAPI && !isPlaceholder(scope) || v.KnowsScope(t, scope) {
			kept = append(kept, scope)
			continue
		}
		changed = true
		forOtherAPI = forOtherAPI || ofAPI
		if slices.Contains(developerScopes, scope) && !slices.Contains(kept, oauth.ScopeApplications) {
			kept = append(kept, oauth.ScopeApplications)
		}
	}

	switch {
	case !changed:
		return asked, nil
	case len(kept) == 0 && forOtherAPI: // an empty scope would ask for all
		return "", oauth.InvalidScope.Withf("these scopes open no part of WSO2's API that Keyraft serves; ask for one of %s",
			strings.Join(developerScopes, ", "))
	}
	return strings.Join(kept, " "), nil
}
