package cli

import (
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/saml"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testsaml"
)

// brokeringRealm has a provider of each kind. %s stands for a certificate. Secrets are masked unless the issuer is on this machine,
// because a node asks the issuer when it stores one.
const brokeringRealm = `{"realm":"shop","enabled":true,
 "roles":{"realm":[{"name":"approver","composites":{"realm":["reader"]}},{"name":"reader"},{"name":"once"}]},
 "identityProviders":[
  {"alias":"corp","providerId":"keycloak-oidc","enabled":true,"config":{"clientId":"x","clientSecret":"s3cret","syncMode":"FORCE",
   "tokenUrl":"https://127.0.0.1:1/realms/corp/protocol/openid-connect/token","filteredByClaim":"true","claimFilterName":"org","claimFilterValue":"acme"}},
  {"alias":"basic","providerId":"oidc","enabled":true,"config":{"issuer":"https://127.0.0.1:1","clientId":"x","clientSecret":"s3cret",
   "clientAuthMethod":"client_secret_basic","logoutUrl":"https://127.0.0.1:1/out","filteredByClaim":"true","claimFilterName":"org","claimFilterValue":"a.*"}},
  {"alias":"keyed","providerId":"oidc","enabled":true,"config":{"issuer":"https://127.0.0.1:1/k","clientId":"x","clientAuthMethod":"private_key_jwt"}},
  {"alias":"google","providerId":"google","enabled":true,"config":{"clientId":"x","clientSecret":"**********","hostedDomain":"a.example,b.example"}},
  {"alias":"entra","providerId":"microsoft","enabled":true,"config":{"clientId":"x","clientSecret":"**********",
   "tenantId":"11111111-2222-3333-4444-555555555555"}},
  {"alias":"anyone","providerId":"microsoft","enabled":true,"config":{"clientId":"x","clientSecret":"**********"}},
  {"alias":"gitlab","providerId":"gitlab","enabled":true,"config":{"clientId":"x","clientSecret":"**********"}},
  {"alias":"adfs","providerId":"saml","enabled":true,"config":{"idpEntityId":"https://idp.example","signingCertificate":"%s",
   "singleSignOnServiceUrl":"https://127.0.0.1:1/sso","postBindingAuthnRequest":"true","principalType":"ATTRIBUTE","principalAttribute":"uid"}}],
 "identityProviderMappers":[
  {"name":"approvers","identityProviderAlias":"corp","identityProviderMapper":"oidc-role-idp-mapper",
   "config":{"syncMode":"INHERIT","claim":"groups","claim.value":"approvers","role":"approver"}},
  {"name":"at first","identityProviderAlias":"corp","identityProviderMapper":"oidc-role-idp-mapper",
   "config":{"syncMode":"IMPORT","claim":"groups","claim.value":"all","role":"once"}},
  {"name":"other claim","identityProviderAlias":"corp","identityProviderMapper":"keycloak-oidc-role-to-role-idp-mapper",
   "config":{"syncMode":"FORCE","external.role":"boss","role":"once"}},
  {"name":"keys","identityProviderAlias":"corp","identityProviderMapper":"oidc-role-idp-mapper",
   "config":{"syncMode":"FORCE","claim":"groups","claim.value":"it","role":"realm-management.realm-admin"}},
  {"name":"everybody","identityProviderAlias":"corp","identityProviderMapper":"oidc-hardcoded-role-idp-mapper","config":{"role":"reader"}},
  {"name":"dept","identityProviderAlias":"corp","identityProviderMapper":"oidc-user-attribute-idp-mapper",
   "config":{"syncMode":"FORCE","claim":"department","user.attribute":"dept"}},
  {"name":"reserved","identityProviderAlias":"corp","identityProviderMapper":"oidc-user-attribute-idp-mapper",
   "config":{"syncMode":"FORCE","claim":"groups","user.attribute":"groups"}},
  {"name":"name","identityProviderAlias":"corp","identityProviderMapper":"oidc-username-idp-mapper","config":{"template":"${ALIAS}.${CLAIM.upn}"}},
  {"name":"surname","identityProviderAlias":"adfs","identityProviderMapper":"saml-user-attribute-idp-mapper",
   "config":{"attribute.name":"nachname","user.attribute":"lastName"}},
  {"name":"staff","identityProviderAlias":"adfs","identityProviderMapper":"saml-advanced-role-idp-mapper",
   "config":{"syncMode":"FORCE","attributes":"[{\"key\":\"memberOf\",\"value\":\"staff\"}]","role":"reader"}}]}`

func writeBrokeringRealm(t *testing.T) string {
	e, err := saml.ReadMetadata([]byte(testsaml.New(t, "https://idp.example").MetadataAsIDP(t)), "", 0)
	require.NoError(t, err)
	return writeTempCSV(t, fmt.Sprintf(brokeringRealm, base64.StdEncoding.EncodeToString(e.IDP.Signing[0])))
}

func TestAKeycloakImportBringsWhatProvidersDidOrReportsIt(t *testing.T) {
	t.Parallel()
	o, realm := apitest.StartDev(t).Admin(t), writeBrokeringRealm(t)
	dryRun := runMigration(t, o, 1, "keycloak", realm, "--dry-run")
	report := runMigration(t, o, 1, "keycloak", realm)
	assert.Equal(t, map[string]int{"created": 7, "refused": 1}, report.Count["identity provider"], "%v", report)
	assert.Equal(t, fmt.Sprint(report), fmt.Sprint(dryRun))
	expectGaps(t, report, map[string][]string{
		"corp":  {`"at first"`, `"other claim"`, `"keys"`, `"everybody"`, `"reserved"`},
		"basic": {"so it is disabled"}, "keyed": {"--private-key-file"}, "google": {"--client-secret-file"}, "anyone": {"every tenant"},
	})

	for name, fields := range map[string][]string{
		"corp": {
			`"issuer":"https://127.0.0.1:1/realms/corp"`, `"token_endpoint_auth_method":"client_secret_post"`, `"local_logout":true`,
			`"enabled":true`, `"bound_claims":{"org":["acme"]}`, `"roles_claim":"groups"`, `"username_claim":"upn"`,
			`"role_mapping":[{"remote":"approvers","local":"approver"},{"remote":"approvers","local":"reader"}]`,
			`"claim_mapping":[{"remote":"department","local":"dept"}]`,
		},
		"basic":  {`"token_endpoint_auth_method":"client_secret_basic"`, `!local_logout`, `"enabled":false`},
		"google": {`"bound_claims":{"hd":["a.example","b.example"]}`, `"enabled":true`, `!confidential`},
		"entra":  {`"issuer":"https://login.microsoftonline.com/11111111-2222-3333-4444-555555555555/v2.0"`, `"subject_claim":"oid"`},
		"gitlab": {`"issuer":"https://gitlab.com"`, `"scope":"openid"`},
		"adfs":   {`"subject_claim":"uid"`, `https://127.0.0.1:1/sso`, `HTTP-POST`, `"roles_claim":"memberOf"`, `"local":"family_name"`},
	} {
		expectFields(t, o, "identity-providers/"+name, fields...)
	}

	o.Expect(200, "PATCH", "/admin/v1/identity-providers/corp", `{"role_mapping":null,"local_logout":false,"subject_claim":"sub"}`)
	again := runMigration(t, o, 1, "keycloak", realm)
	assert.Equal(t, map[string]int{"exists": 7, "refused": 1}, again.Count["identity provider"], "a later run must still bring the links")
}

func TestAKeycloakImportReportsTheSettingsThatLevel2CannotStore(t *testing.T) {
	t.Parallel()
	o := apitest.Start(t, apitest.DevAtLevel(2)).Admin(t)
	report := runMigration(t, o, 1, "keycloak", writeBrokeringRealm(t))
	assert.Equal(t, map[string]int{"created": 7, "refused": 1}, report.Count["identity provider"], "%v", report)
	expectGaps(t, report, map[string][]string{"corp": {"token_endpoint_auth_method client_secret_post", "local_logout true"}})
	expectFields(t, o, "identity-providers/corp", `"roles_claim":"groups"`, `!local_logout`)
}
