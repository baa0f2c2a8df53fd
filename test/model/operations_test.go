package model

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/docs"
)

type operation struct{ method, path string }

// readOperations returns the operations of openapi.yaml that are no GET, by their ID.
func readOperations(t *testing.T) map[string]operation {
	type described struct {
		ID string `json:"operationId"`
	}
	var doc struct {
		Paths map[string]struct{ Post, Put, Patch, Delete described }
	}
	document, err := docs.OpenAPI()
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(document, &doc))

	all := map[string]operation{}
	for path, at := range doc.Paths {
		for method, op := range map[string]described{"POST": at.Post, "PUT": at.Put, "PATCH": at.Patch, "DELETE": at.Delete} {
			if op != (described{}) {
				all[op.ID] = operation{method, path}
			}
		}
	}
	return all
}

// leftOut names the operations that are no action, below the reason.
var leftOut = map[string]string{
	"It changes nothing": `introspect userinfoByForm checkSession gatewayIntrospect askPeer explain previewRevocation
		previewClient previewTokens previewClientChange previewPermissions previewClaims previewApplicationKey createDryRun deleteDryRun
		checkUserStore checkKeyManager checkIdentityProvider checkServiceProvider checkTrustedIssuer checkKerberosRealm discoverKeyManager
		beginCheckSignIn gatewayGetNames rewriteFormerToken updateWSO2Subscription
		wso2DiscoverKeyManager wso2GenerateClaims scimSearch scimSearchUsers scimSearchGroups scimPostBulk scimPostMe scimPutMe scimPatchMe
		scimDeleteMe watchCluster sendTestMail`,

	"It adds a record or a request, and ends nothing": `createTenant createRole createGroup createIdentityProvider
		createUserStore createKerberosRealm createServiceProvider importAPI registerClient registerClientDCR
		registerClient017 wso2CreateClient wso2CreateScope wso2CreateKeyManager createWSO2Application authorizeByForm
		pushAuthorizationRequest putRegistrationPolicy putScopesAtKeyManager gatewayReportUsage gatewayRefreshKeys
		gatewayReportRefusals prepareApplicationKey
		issueTestToken createOwnership patchOwnership deleteOwnership unlockUser unlockName`,

	"It is another door to a change that an action makes": `tokenAtOldPath revokeAtOldPath
		logoutByFormAlias accountSessions accountConsents replaceUser replaceClient replaceApplication replaceKeyManager
		replaceIdentityProvider replaceTrustedIssuer deleteRegistration deleteRegistrationDCR wso2Notify wso2DeleteClient
		wso2RotateSecret wso2ChangeOwner wso2PutKeyManager wso2DeleteKeyManager updateWSO2Application deleteWSO2Application
		generateWSO2Key mapWSO2Key deleteWSO2Key regenerateWSO2Secret generateWSO2Token createWSO2Subscription deleteWSO2Subscription
		cleanUpWSO2Key generateWSO2APIKey revokeWSO2APIKey purgeBinEntry purgeDeletedApplication returnFromProviderByPost`,

	"It ends a user's grant or her logins by the same commands as an action, and test/api checks what it ends": `endUserGrant linkUser`,

	"TestEveryWayToEndAccessOnEveryCredential has it, or the credentials that it gives": `createAgent patchAgent deleteAgent stopAgent
		resumeAgent startChildAgent stopChildAgent accountAgents authorizeDevice authorizeDeviceAlias decideDevice authorizeBackchannel
		decideRequest deleteIdentityProvider undeleteIdentityProvider renewPortalSession portalSessionByToken endPortalSession`,

	"It changes what may be issued or called, and the model has one fixed set of such rules": `putTenant patchTenant
		wso2PutScope wso2DeleteScope replaceRole deleteRole deleteGroup replaceAPI
		replaceCrossAppRule patchCrossAppRule updateRegistration updateRegistrationDCR wso2PutClient replaceApplicationKey updateWSO2Key
		assignSubject`,

	"It limits how often a credential is accepted, and ends none": `createPlan replacePlan patchPlan deletePlan resetSubscriptionCount
		gatewayExchangeCounts`,

	"It needs a directory, a SAML partner, mail or a second factor, which the world lacks": `replaceUserStore patchUserStore
		deleteUserStore replaceKerberosRealm patchKerberosRealm deleteKerberosRealm replaceServiceProvider patchServiceProvider
		deleteServiceProvider consumeSamlResponse samlLoginByPost samlLogoutByPost rotateSamlKey sendUserMail createResetLink
		requestSignUp createAccount
		withdrawResetLink requestPasswordReset setPasswordByLink newPassword requestVerification verifyAddress passkeyLogin secondFactor
		setUpFactor setAuthenticator addPasskey makeRecoveryCodes removeFactor deleteUserCredential disconnectAccount`,

	"It needs a key that has two secrets or has failed at its server": `deleteApplicationSecret generateWSO2Secret
		revokeWSO2Secret cleanUpApplicationKey dropPendingChange retryPendingChange repairKeyManager`,

	"It only says where audit events go": `createWebhook replaceWebhook patchWebhook deleteWebhook rotateWebhookSecret replayWebhook
		testWebhook`,

	"Its credential manages Keyraft, and no gateway accepts it": `createOperatorToken deleteOperatorToken createTenantToken
		deleteTenantToken createInitialAccessToken deleteInitialAccessToken createNotifyCredential makePass createJoinToken`,

	"It changes the world itself, whose nodes, tenants and gateways stay; see test/cluster and test/sim": `deleteTenant createGateway
		patchGateway deleteGateway writeOffGatewayInstance gatewayDeregister leaveFeed admitMember removeMember promoteMember
		resumeCopy setIssuer
		transferLeader resetClock rotateClusterKey rotateGossipKeys setLogLevel confirmBackup resealKeys`}

// TestEveryWriteIsAnActionOrHasAReason fails for a new route, until somebody has thought about what it ends.
func TestEveryWriteIsAnActionOrHasAReason(t *testing.T) {
	operations, reasons := readOperations(t), map[string]string{}
	for reason, ids := range leftOut {
		for id := range strings.FieldsSeq(ids) {
			assert.Contains(t, operations, id, "openapi.yaml has no such write; take it off leftOut")
			assert.Empty(t, reasons[id], "%s has two reasons", id)
			reasons[id] = reason
		}
	}
	called := findCalls(t)
	for id, op := range operations {
		if called[id] {
			assert.Empty(t, reasons[id], "%s is an action; take it off leftOut", id)
		} else {
			assert.NotEmpty(t, reasons[id], "add an action that calls %s (%s %s), or give a reason in leftOut", id, op.method, op.path)
		}
	}
}

// findCalls returns the quoted words in the lines of actions that send a request.
func findCalls(t *testing.T) map[string]bool {
	files, err := filepath.Glob("actions_*_test.go")
	require.NoError(t, err)
	call := regexp.MustCompile(`\b(do|doWithReceipt|attempt|call|submit)\(.*`)
	word, found := regexp.MustCompile(`"(\w+)["?]`), map[string]bool{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		for _, line := range call.FindAllString(string(source), -1) {
			for _, match := range word.FindAllStringSubmatch(line, -1) {
				found[match[1]] = true
			}
		}
	}
	return found
}
