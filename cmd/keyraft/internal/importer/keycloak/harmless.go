package keycloak

import "github.com/keyraft/keyraft/cmd/keyraft/internal/importer"

// The members that a realm can lose without a line of their own in the report. A setting that matters in some
// realms is listed with the value that does nothing, or that means the same here.
var (
	harmlessInRealm = importer.Harmless{
		// Bookkeeping and looks. notBefore ends tokens, which stay behind anyway.
		"id", "keycloakVersion", "notBefore", "defaultRole.*", "displayName", "displayNameHtml", "internationalizationEnabled",
		"supportedLocales", "defaultLocale", "otpSupportedApplications", "darkMode",
		// The details of what checkRealm reports as a whole.
		"loginTheme", "accountTheme", "adminTheme", "emailTheme", "privateKey", "publicKey", "certificate", "codeSecret",
		"components.*", "authenticationFlows.*", "authenticatorConfig", "requiredActions.*", "identityProviderMappers.*", "clientProfiles",
		"bruteForce*", "failureFactor", "permanentLockout", "maxTemporaryLockouts", "maxSecondaryAuthFailures", "maxDeltaTimeSeconds",
		"maxFailureWaitSeconds", "minimumQuickLoginWaitSeconds", "quickLoginCheckMilliSeconds", "waitIncrementSeconds",
		"registrationFlow", "registrationEmailAsUsername", "organizationsEnabled", "parRequestUriLifespan",
		// The details of what is reported for each client or user that has it.
		"accessTokenLifespanForImplicitFlow", "ciba*", "dockerAuthenticationFlow", "otpPolicy*", "requiredCredentials",
		// This server has its own pages, links, TLS and audit log.
		"sslRequired", "browserSecurityHeaders", "_browser_header.*", "accessCodeLifespanLogin=1800", "accessCodeLifespanUserAction=300",
		"actionTokenGeneratedByAdminLifespan=43200", "actionTokenGeneratedByUserLifespan=300", "resetPasswordAllowed=true",
		"eventsEnabled", "eventsListeners", "enabledEventTypes", "adminEventsEnabled", "adminEventsDetailsEnabled",
		// Defaults.
		"accessCodeLifespan=60", "oauth2DeviceCodeLifespan=600", "oauth2DevicePollingInterval=5", "refreshTokenMaxReuse=0",
		"rememberMe=false", "ssoSessionIdleTimeoutRememberMe=0", "ssoSessionMaxLifespanRememberMe=0", "realmReusableOtpCode=false",
		"duplicateEmailsAllowed=false", "editUsernameAllowed=false", "userManagedAccessAllowed=false", "adminPermissionsEnabled=false",
		"scimApiEnabled=false", "verifiableCredentialsEnabled=false", "userProfileEnabled=false",
		"clientAuthenticationFlow=clients", "firstBrokerLoginFlow=first broker login", "resetCredentialsFlow=reset credentials",
		// The defaults of both WebAuthn policies, and the server's name in them.
		"webAuthnPolicy*=not specified", "webAuthnPolicy*=false", "webAuthnPolicy*=0", `webAuthnPolicy*=["ES256","RS256"]`,
		`webAuthnPolicy*=["ES256"]`, "webAuthnPolicy*=ES256", "webAuthnPolicyRpEntityName*", "webAuthnPolicyPasswordlessRpEntityName",
		"webAuthnPolicyPasswordlessResidentKey=required", "webAuthnPolicyPasswordlessRequireResidentKey=Yes",
		"webAuthnPolicyPasswordlessUserVerificationRequirement=required",
	}
	harmlessInRole  = importer.Harmless{"id", "containerId", "clientRole", "composite", "scopeParamRequired=false"}
	harmlessInGroup = importer.Harmless{"id", "parentId", "subGroupCount", "description", "access"}
	harmlessInScope = importer.Harmless{
		"id", "consent.screen.text", "display.on.consent.screen", "gui.order", "include.in.openid.provider.metadata", "is.dynamic.scope=false",
		"protocolMappers.id", "protocolMappers.consentRequired=false", "protocolMappers.consentText",
	}
	harmlessInClient = importer.Harmless{
		"id", "description", "access", "notBefore", "alwaysDisplayInConsole", "nodeReRegistrationTimeout", "surrogateAuthRequired=false",
		"protocolMappers.id", "protocolMappers.consentRequired=false", "protocolMappers.consentText",
	}
	harmlessClientAttributes = importer.Harmless{
		"realm_client", "client.secret.creation.time", "display.on.consent.screen", "consent.screen.text", "login_theme",
		"saml.*", "saml_*", // Keycloak writes them for OpenID Connect clients too
		// These stay unread only if the client lacks the grant or the address that they belong to.
		"post.logout.redirect.uris", "backchannel.logout.session.required", "frontchannel.logout.session.required", "use.refresh.tokens",
		"client_credentials.use_refresh_token", "client.use.lightweight.access.token.enabled",
		// Defaults.
		"oauth2.device.authorization.grant.enabled=false", "oidc.ciba.grant.enabled=false", "standard.token.exchange.enabled=false",
		"oauth2.jwt.authorization.grant.enabled=false", "use.jwks.string=false", "backchannel.logout.revoke.offline.tokens=false",
		"exclude.session.state.from.auth.response", "exclude.issuer.from.auth.response=false", "id.token.as.detached.signature=false",
		"token.response.type.bearer.lower-case=false", "client.introspection.response.allow.jwt.claim.enabled=false",
		"request.object.encryption.enc=any", "client.secret.expiration.time=0",
	}
	// Keycloak writes the first three for mappers that ignore them.
	harmlessInMapper = importer.Harmless{"user.attribute", "multivalued", "jsonType.label", "access.tokenResponse.claim=false"}
	harmlessInUser   = importer.Harmless{
		"createdTimestamp", "notBefore", "access", "totp", "disableableCredentialTypes", "federatedIdentities.userName",
		"credentials.id", "credentials.userLabel", "credentials.createdDate", "credentials.priority", "credentials.counter",
		"clientConsents", // checkRealm reports consents
	}
	harmlessInProvider = importer.Harmless{
		"internalId", "types", "guiOrder", "updateProfileFirstLoginMode", "syncMode",
		"firstBrokerLoginFlowAlias", // no new user comes in, as the report says of every provider
		// This server reads them from the provider's metadata, and always checks signatures.
		"authorizationUrl", "tokenUrl", "userInfoUrl", "logoutUrl", "jwksUrl", "useJwksUrl", "tokenIntrospectionUrl", "metadataDescriptorUrl",
		"validateSignature", "pkceEnabled", "pkceMethod", "singleSignOnServiceUrl", "singleLogoutServiceUrl", "signingCertificate",
		// Defaults.
		"storeToken=false", "addReadTokenRoleOnCreate=false", "authenticateByDefault=false", "hideOnLogin=false", "hideOnLoginPage=false",
		"filteredByClaim=false", "acceptsPromptNoneForwardFromClient=false", "isAccessTokenJWT=false", "caseSensitiveOriginalUsername=false",
		"disableNonce=false", "disableTypeClaimCheck=false", "requiresShortStateParameter=false", "backchannelSupported=false",
		"allowedClockSkew=0", "forceAuthn=false", "uiLocales=false", "prompt=unspecified", "useMetadataDescriptorUrl",
		// This server does so always, or whenever it is needed.
		"loginHint", "passMaxAge", "disableUserInfo", "sendClientIdOnLogout", "sendIdTokenOnLogout=true", "postBindingResponse=true",
		"wantAuthnRequestsSigned", "wantAssertionsSigned",
	}
)
