package state

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// The table numbers. A number is the first byte of a row's key, so a released one is never reused.
const (
	tableMeta                  byte = 0x00 // value: fixed binary
	tableCluster               byte = 0x01
	tableTenants               byte = 0x02
	tableClients               byte = 0x03
	tableSigningKeys           byte = 0x04
	tableClusterKeys           byte = 0x05
	tableNodes                 byte = 0x06
	tableJoinTokens            byte = 0x07
	tableGateways              byte = 0x08
	tableGatewaysByCred        byte = 0x09 // value: gateway id
	tableAdminTokens           byte = 0x0a
	tableRevocations           byte = 0x0b // value: Revocation, fixed binary
	tableEvents                byte = 0x0c
	tableOpaque                byte = 0x0d
	tableConsumed              byte = 0x0e
	tableAnswered              byte = 0x0f
	tableExpiry                byte = 0x10
	tableUsers                 byte = 0x11
	tableUsersByName           byte = 0x12 // value: user id
	tableSessions              byte = 0x13
	tableSessionsByUser        byte = 0x14
	tableSessionClients        byte = 0x15
	tableConsents              byte = 0x16
	tableFamilies              byte = 0x17
	tableFamiliesByUser        byte = 0x18
	tableFamiliesBySession     byte = 0x19
	tableSectors               byte = 0x1a // value: pairwise subject
	tableAttempts              byte = 0x1b
	tableCredentials           byte = 0x1c
	tableCredentialsByPasskey  byte = 0x1d // value: user id
	tablePairwise              byte = 0x1e // value: user id
	tableOutsideSubjects       byte = 0x1f // value: issuer
	tableDevices               byte = 0x20
	tableDevicesByUserCode     byte = 0x21 // value: hash of the device code; pending requests only
	tableBackchannel           byte = 0x22
	tableBackchannelsByUser    byte = 0x23 // value: hash of auth_req_id; pending requests only
	tableAPIs                  byte = 0x24
	tableKeyManagerUses        byte = 0x25
	tableTenantTokens          byte = 0x26 // value: hash
	tableApplications          byte = 0x27
	tableApplicationsByHolder  byte = 0x28
	tableApplicationKeys       byte = 0x29
	tableConsumerKeys          byte = 0x2a // value: tenant/application/id
	tableAudit                 byte = 0x2b
	tableAuditHeads            byte = 0x2c
	tableReach                 byte = 0x2d
	tableAgents                byte = 0x2e
	tableAgentsByOwner         byte = 0x2f
	tableAgentsByAncestor      byte = 0x30
	tableGatewayInstances      byte = 0x31
	tableAPIKeys               byte = 0x32
	tableAPIKeysByApplication  byte = 0x33
	tableAPIKeyCounts          byte = 0x34
	tableAPIKeyReviews         byte = 0x35
	tableDocumentClients       byte = 0x36
	tableEventSpans            byte = 0x37
	tableCrossAppRules         byte = 0x38
	tableCrossAppByClient      byte = 0x39
	tableSubscribers           byte = 0x3a
	tableUsersByAddress        byte = 0x3b
	tableSubscriptions         byte = 0x3c
	tableAuditIndex            byte = 0x3d
	tableOwnerships            byte = 0x3e
	tableAuditFeed             byte = 0x3f
	tableScopes                byte = 0x40
	tableRoles                 byte = 0x41
	tableGroups                byte = 0x42
	tableTrustedIssuers        byte = 0x43
	tableInitialAccessTokens   byte = 0x44
	tableRegistrations         byte = 0x45
	tableKeyManagers           byte = 0x46
	tableKeyManagerKeys        byte = 0x47
	tableKeyManagersByIssuer   byte = 0x48 // value: name
	tableHosts                 byte = 0x49 // value: tenant
	tablePendingChanges        byte = 0x4a
	tableUserStores            byte = 0x4b
	tableKerberosRealms        byte = 0x4c
	tableIdentityProviders     byte = 0x4d
	tableServiceProviders      byte = 0x4e
	tableAudienceRules         byte = 0x4f
	tableLifetimes             byte = 0x50 // value: a number of clients, in decimal
	tableScimSources           byte = 0x51
	tableScimUsers             byte = 0x52
	tableScimLeavers           byte = 0x53
	tableProviderLogins        byte = 0x54
	tableProviderAccounts      byte = 0x55
	tableUsersAtProvider       byte = 0x56
	tableRetiredSecrets        byte = 0x57
	tableSignalStreams         byte = 0x58
	tableSubscriptionsByHolder byte = 0x59
	tableDeletions             byte = 0x5b
	tableSessionsAtProvider    byte = 0x5c
	tableLastUses              byte = 0x5d
	tableUsersByStore          byte = 0x5e
	tableBin                   byte = 0x5f
	tableBinParts              byte = 0x60
	tableBinByOwner            byte = 0x61
	tableAPIDocumentation      byte = 0x62
	tableTeamDepartures        byte = 0x63
	tableLookups               byte = 0x64
	tablePlans                 byte = 0x67
	tableCounts                byte = 0x68
	tableUsage                 byte = 0x69
	tableCountReporters        byte = 0x6a
	tableWebhooks              byte = 0x6b
	tableRunningUsage          byte = 0x6c
	tableAPIChanges            byte = 0x6d
	tableUsageBooks            byte = 0x6e
	tableGroupChanges          byte = 0x6f
	tableOwnershipCounts       byte = 0x70

	// lastTable is the highest table number.
	lastTable = tableOwnershipCounts
)

// memoryForm says whether the rows of a table are held in memory as well as on disk, and how.
type memoryForm uint8

const (
	onDiskOnly memoryForm = iota
	asRecords             // decoded
	asRows                // encoded, because there may be millions; each such table needs its form in appendRow
)

// memoryForms holds Table.memory by table number, because every write asks for it.
var memoryForms = func() (forms [256]memoryForm) {
	for _, t := range tables {
		forms[t.Number] = t.memory
	}
	return forms
}()

// memoryFormOf returns how the row with this key is held in memory.
func memoryFormOf(key []byte) memoryForm { return memoryForms[key[0]] }

// Table describes one table of the store.
type Table struct {
	Number byte
	Name   string // used in dumps and golden files
	// Key names the key parts after the table number, separated by "|". A part is a string with a
	// two-byte length prefix, so that no id can forge a boundary. The suffix ":hex" marks a binary
	// string, ":uint" eight big-endian bytes, and ":raw" the remaining bytes without a prefix.
	Key string
	// Record is an empty message of the value's type, or nil if the value is not a protobuf message.
	Record proto.Message
	// Restore says what a restore does with the rows. Every table needs a rule.
	Restore RestoreRule

	memory   memoryForm
	content  tableContent
	owner    tableOwner
	expiry   func(proto.Message) int64 // when a record in the expiry queue is deleted, in seconds
	metric   string                    // label under which the row count is exported, if any
	resource string                    // admin API name; if set, deleting a tenant with rows needs force
}

// tableContent says what kind of data a table holds. If a table holds tokens, sessions or pending requests, a
// revocation must invalidate its rows.
type tableContent uint8

const (
	holdsGrants   tableContent = iota + 1 // tokens, sessions or requests, which a revocation invalidates
	holdsIndex                            // references to rows of another table
	holdsConfig                           // settings and consents, which give no access on their own
	holdsIdentity                         // principals and credentials, which are deleted explicitly
	holdsHistory                          // past events and pending work
)

// tableOwner determines how a table's rows are erased when a tenant is deleted.
type tableOwner uint8

const (
	perTenant     tableOwner = iota + 1 // keys start with the tenant
	perTenantLate                       // like perTenant, but needed to delete clients at third-party key managers
	sharedTable                         // rows of all tenants are mixed; a scan finds the tenant's rows
	clusterWide                         // not searched for the tenant's rows
)

// tables lists every table. A tenant's rows are erased in this order. All nodes must erase the
// same rows, so do not reorder existing entries.
var tables = []Table{
	{Number: tableClients, Name: "client", Key: "tenant|client id", Record: &Client{}, memory: asRows,
		Restore: RestoreMerged, content: holdsIdentity, owner: perTenant, expiry: unusedClientExpiry, resource: "clients"},
	{Number: tableSigningKeys, Name: "signing key", Key: "tenant|kid", Record: &SigningKey{}, memory: asRecords,
		Restore: RestoreRunning, content: holdsIdentity, owner: perTenant},
	{Number: tableConsumed, Name: "consumed", Key: "tenant|kind|id", Record: &Consumed{},
		Restore: RestoreBoth, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds, metric: "consumed"},
	{Number: tableUsers, Name: "user", Key: "tenant|user id", Record: &User{},
		Restore: RestoreMerged, content: holdsIdentity, owner: perTenant, resource: "users"},
	{Number: tableUsersByName, Name: "user by name", Key: "tenant|normalized name",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableUsersByAddress, Name: "user by address", Key: "tenant|address in lower case|user id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableSessions, Name: "session", Key: "tenant|sid", Record: &Session{},
		Restore: RestoreDropped, content: holdsGrants, owner: perTenant, expiry: expiryInSeconds, metric: "sessions"},
	{Number: tableSessionsByUser, Name: "session by user", Key: "tenant|user id|sid",
		Restore: RestoreDropped, content: holdsIndex, owner: perTenant},
	{Number: tableSessionsAtProvider, Name: "session at provider", Key: "tenant|hash of name|sid",
		Restore: RestoreDropped, content: holdsIndex, owner: perTenant},
	{Number: tableSessionClients, Name: "client of session", Key: "tenant|sid|client id",
		Restore: RestoreDropped, content: holdsIndex, owner: perTenant, metric: "session_clients"},
	{Number: tableConsents, Name: "consent", Key: "tenant|user id|client id", Record: &Consent{},
		Restore: RestoreListed, content: holdsConfig, owner: perTenant},
	{Number: tableFamilies, Name: "family", Key: "tenant|family", Record: &RefreshFamily{},
		Restore: RestoreDropped, content: holdsGrants, owner: perTenant, expiry: expiryInSeconds, metric: "refresh_families"},
	{Number: tableFamiliesByUser, Name: "family by user", Key: "tenant|user id|family",
		Restore: RestoreDropped, content: holdsIndex, owner: perTenant},
	{Number: tableFamiliesBySession, Name: "family by session", Key: "tenant|sid|family",
		Restore: RestoreDropped, content: holdsIndex, owner: perTenant},
	{Number: tableSectors, Name: "sector", Key: "tenant|user id|sector",
		Restore: RestoreBackup, content: holdsIndex, owner: perTenant},
	{Number: tableAttempts, Name: "attempts", Key: "tenant|user id|class", Record: &Attempts{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds, metric: "attempts"},
	{Number: tablePairwise, Name: "pairwise", Key: "tenant|subject",
		Restore: RestoreBackup, content: holdsIndex, owner: perTenant},
	{Number: tableCredentials, Name: "credential", Key: "tenant|user id|credential id", Record: &Credential{},
		Restore: RestoreMerged, content: holdsIdentity, owner: perTenant},
	{Number: tableCredentialsByPasskey, Name: "credential by passkey", Key: "tenant|passkey or linked account id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableDevices, Name: "device", Key: "tenant|device code hash:hex", Record: &DeviceRequest{},
		Restore: RestoreChecked, content: holdsGrants, owner: perTenant, expiry: requestExpiry, metric: "device_requests"},
	{Number: tableDevicesByUserCode, Name: "device by user code", Key: "tenant|user code",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableBackchannel, Name: "backchannel", Key: "tenant|auth_req_id hash:hex", Record: &BackchannelRequest{},
		Restore: RestoreChecked, content: holdsGrants, owner: perTenant, expiry: requestExpiry, metric: "backchannel_requests"},
	{Number: tableBackchannelsByUser, Name: "backchannel by user", Key: "tenant|user id|id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAPIs, Name: "api", Key: "tenant|name", Record: &API{},
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant, resource: "apis"},
	{Number: tableAPIDocumentation, Name: "api documentation", Key: "tenant|api", Record: &APIDocumentation{},
		Restore: RestoreBackup, content: holdsConfig, owner: perTenant},
	{Number: tablePlans, Name: "plan", Key: "tenant|name", Record: &Plan{},
		Restore: RestoreListed, content: holdsConfig, owner: perTenant},
	{Number: tableCounts, Name: "count", Key: "tenant|api|caller|key type", Record: &Count{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableRunningUsage, Name: "running usage", Key: "tenant|api|caller|key type", Record: &RunningUsage{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableUsage, Name: "usage", Key: "tenant|api|period|caller|key type", Record: &Usage{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableUsageBooks, Name: "usage book", Key: "tenant|api|created:uint", Record: &UsageBook{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableSubscribers, Name: "subscriber", Key: "tenant|name", Record: &Subscriber{},
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableSubscriptions, Name: "subscription", Key: "tenant|api|holder", Record: &Subscription{},
		Restore: RestoreListed, content: holdsConfig, owner: perTenant},
	{Number: tableSubscriptionsByHolder, Name: "subscription by holder", Key: "tenant|holder|api and holder",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAPIKeys, Name: "api key", Key: "tenant|id", Record: &APIKey{},
		Restore: RestoreCustom, content: holdsIdentity, owner: perTenant, expiry: apiKeyExpiry},
	{Number: tableAPIKeysByApplication, Name: "api key by application", Key: "tenant|application|id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAPIKeyCounts, Name: "count of api keys", Key: "tenant", Record: &APIKeyCount{},
		Restore: RestoreDerived, content: holdsHistory, owner: perTenant},
	{Number: tableAPIKeyReviews, Name: "review of api keys", Key: "tenant", Record: &APIKeyReview{},
		Restore: RestoreDerived, content: holdsHistory, owner: perTenant},
	{Number: tableAPIChanges, Name: "change of api", Key: "tenant|api", Record: &APIChange{},
		Restore: RestoreCustom, content: holdsHistory, owner: perTenant},
	{Number: tableGroupChanges, Name: "change of group", Key: "tenant|name", Record: &GroupChange{},
		Restore: RestoreCustom, content: holdsHistory, owner: perTenant},
	{Number: tableTenantTokens, Name: "admin token of tenant", Key: "tenant|id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableApplications, Name: "application", Key: "tenant|id", Record: &Application{},
		Restore: RestoreMerged, content: holdsConfig, owner: perTenantLate, resource: "applications"},
	{Number: tableApplicationsByHolder, Name: "application by holder", Key: "tenant|holder|id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenantLate},
	{Number: tableApplicationKeys, Name: "key of application", Key: "tenant|application|id", Record: &ApplicationKey{},
		Restore: RestoreMerged, content: holdsConfig, owner: perTenantLate},
	{Number: tablePendingChanges, Name: "pending change", Key: "tenant|application|key", Record: &PendingChange{}, memory: asRecords,
		Restore: RestoreCustom, content: holdsHistory, owner: perTenantLate},
	{Number: tableDocumentClients, Name: "client by document", Key: "tenant|client id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableUserStores, Name: "user store", Key: "tenant|lower-case name", Record: &UserStore{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant, resource: "user_stores"},
	{Number: tableKerberosRealms, Name: "kerberos realm", Key: "tenant|name", Record: &KerberosRealm{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant},
	{Number: tableIdentityProviders, Name: "identity provider", Key: "tenant|name", Record: &IdentityProvider{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant},
	{Number: tableServiceProviders, Name: "service provider", Key: "tenant|entity id", Record: &ServiceProvider{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant},
	{Number: tableScopes, Name: "scope", Key: "tenant|name", Record: &Scope{}, memory: asRecords,
		Restore: RestoreListed, content: holdsConfig, owner: perTenant, resource: "scopes"},
	{Number: tableRoles, Name: "role", Key: "tenant|name", Record: &Role{}, memory: asRecords,
		Restore: RestoreListed, content: holdsConfig, owner: perTenant, resource: "roles"},
	{Number: tableGroups, Name: "group", Key: "tenant|name", Record: &Group{}, memory: asRecords,
		Restore: RestoreListed, content: holdsConfig, owner: perTenant, resource: "groups"},
	{Number: tableTrustedIssuers, Name: "trusted issuer", Key: "tenant|iss", Record: &TrustedIssuer{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant, resource: "trusted_issuers"},
	{Number: tableOutsideSubjects, Name: "outside subject", Key: "tenant|subject",
		Restore: RestoreBoth, content: holdsHistory, owner: perTenant},
	{Number: tableInitialAccessTokens, Name: "initial access token", Key: "tenant|id", Record: &InitialAccessToken{}, memory: asRecords,
		Restore: RestoreNone, content: holdsIdentity, owner: perTenant, expiry: expiryInSeconds, metric: "initial_access_tokens"},
	{Number: tableRegistrations, Name: "registrations", Key: "tenant", Record: &Registrations{}, memory: asRecords,
		Restore: RestoreDerived, content: holdsHistory, owner: perTenant},
	{Number: tableKeyManagers, Name: "key manager", Key: "tenant|name", Record: &KeyManager{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: perTenantLate, resource: "key_managers"},
	{Number: tableKeyManagerKeys, Name: "key manager's keys", Key: "tenant|name", Record: &KeyManagerKeys{}, memory: asRecords,
		Restore: RestoreCustom, content: holdsConfig, owner: perTenant},
	{Number: tableAudit, Name: "audit row", Key: "tenant|seq:uint", Record: &AuditRow{},
		Restore: RestoreLog, content: holdsHistory, owner: perTenant},
	{Number: tableAuditIndex, Name: "audit index", Key: "tenant|first seq of block:uint|term:raw", Record: &AuditTerm{},
		Restore: RestoreLog, content: holdsIndex, owner: perTenant},
	{Number: tableAuditHeads, Name: "end of audit log", Key: "tenant", Record: &AuditHead{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableWebhooks, Name: "webhook", Key: "tenant|name", Record: &Webhook{},
		Restore: RestoreRunning, content: holdsConfig, owner: perTenant},
	{Number: tableAudienceRules, Name: "audience rule", Key: "tenant|kind|audience, scope or holder|name", Record: &AudienceRule{},
		memory: asRecords, Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAgents, Name: "agent", Key: "tenant|client id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAgentsByOwner, Name: "agent by owner", Key: "tenant|user id|client id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableAgentsByAncestor, Name: "agent by ancestor", Key: "tenant|ancestor|client id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableCrossAppRules, Name: "cross-app rule", Key: "tenant|name", Record: &CrossAppRule{},
		Restore: RestoreMerged, content: holdsConfig, owner: perTenant},
	{Number: tableCrossAppByClient, Name: "cross-app rule by client", Key: "tenant|client id|name",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableProviderLogins, Name: "provider login", Key: "tenant|user id|id", Record: &ProviderLogin{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableProviderAccounts, Name: "provider account", Key: "tenant|user id|provider id|subject", Record: &ProviderAccount{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableUsersAtProvider, Name: "user at provider", Key: "tenant|hash of name|user id|subject or login id",
		Restore: RestoreRunning, content: holdsIndex, owner: perTenant},
	{Number: tableSignalStreams, Name: "signal stream", Key: "tenant|source", Record: &SignalStream{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableLastUses, Name: "last use", Key: "tenant|kind|id", Record: &LastUse{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableUsersByStore, Name: "user by store", Key: "tenant|store or provider id|user id|linked account id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableScimSources, Name: "scim source", Key: "tenant|name", Record: &ScimSource{},
		Restore: RestoreRunning, content: holdsIdentity, owner: perTenant},
	{Number: tableScimUsers, Name: "user by scim source", Key: "tenant|source|term|user id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	{Number: tableScimLeavers, Name: "scim leaver", Key: "tenant|source|hash", Record: &ScimLeaver{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableRetiredSecrets, Name: "retired secret", Key: "tenant|client id|id", Record: &SecretHash{},
		Restore: RestoreBoth, content: holdsHistory, owner: perTenant},
	{Number: tableOwnerships, Name: "ownership", Key: "tenant|kind/name", Record: &Ownership{},
		Restore: RestoreBackup, content: holdsConfig, owner: perTenant},
	{Number: tableOwnershipCounts, Name: "count of ownerships", Key: "tenant", Record: &OwnershipCount{},
		Restore: RestoreBackup, content: holdsHistory, owner: perTenant},
	{Number: tableTeamDepartures, Name: "team departure", Key: "tenant|team|user", Record: &TeamDeparture{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableDeletions, Name: "deletion", Key: "tenant|kind|id", Record: &Deletion{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableBin, Name: "bin", Key: "tenant|kind|id", Record: &BinEntry{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant, expiry: expiryInSeconds},
	{Number: tableBinParts, Name: "bin part", Key: "tenant|kind|id|hash:hex", Record: &BinPart{},
		Restore: RestoreRunning, content: holdsHistory, owner: perTenant},
	{Number: tableBinByOwner, Name: "bin by owner", Key: "tenant|owner|generation:uint|application",
		Restore: RestoreRunning, content: holdsIndex, owner: perTenant},
	// The rows of these two go with their records, so they come after all of them.
	{Number: tableLookups, Name: "lookup", Key: "tenant|lookup|name or its hash|id",
		Restore: RestoreDerived, content: holdsIndex, owner: perTenantLate},
	{Number: tableLifetimes, Name: "clients by lifetime", Key: "tenant|kind|inverted seconds:uint", memory: asRecords,
		Restore: RestoreDerived, content: holdsIndex, owner: perTenant},
	// Revocations are the last per-tenant table, so that gateways learn of all other deletions.
	{Number: tableRevocations, Name: "revocation", Key: "tenant|issuer|kind|target|class", memory: asRows,
		Restore: RestoreCustom, content: holdsHistory, owner: perTenant, metric: "revocations"},

	// The expiry queue is the first shared table, because an entry's tenant is read from its row.
	{Number: tableExpiry, Name: "expiry", Key: "minute:uint|row key:raw",
		Restore: RestoreDerived, content: holdsIndex, owner: sharedTable, metric: "expiry_queue"},
	{Number: tableEvents, Name: "event", Key: "seq:uint", Record: &Event{},
		Restore: RestoreCustom, content: holdsHistory, owner: sharedTable, expiry: expiryInSeconds, metric: "events"},
	{Number: tableOpaque, Name: "opaque", Key: "expiry minute:uint|hash:raw", Record: &OpaqueToken{},
		Restore: RestoreDropped, content: holdsGrants, owner: sharedTable, metric: "opaque_tokens"},
	{Number: tableAdminTokens, Name: "admin token", Key: "hash:hex", Record: &AdminToken{}, memory: asRecords,
		Restore: RestoreCustom, content: holdsIdentity, owner: sharedTable},
	{Number: tableKeyManagerUses, Name: "use of key manager", Key: "key manager id|kind|tenant|used by",
		Restore: RestoreDerived, content: holdsIndex, owner: sharedTable},
	{Number: tableKeyManagersByIssuer, Name: "key manager by issuer", Key: "iss|tenant", memory: asRecords,
		Restore: RestoreDerived, content: holdsIndex, owner: sharedTable},
	{Number: tableConsumerKeys, Name: "consumer key", Key: "key manager id|tenant if built-in|consumer key",
		Restore: RestoreDerived, content: holdsIndex, owner: sharedTable},
	{Number: tableAuditFeed, Name: "audit feed", Key: "last position:uint", Record: &AuditSpan{},
		Restore: RestoreLog, content: holdsIndex, owner: sharedTable},

	{Number: tableMeta, Name: "meta", Key: "name",
		Restore: RestoreCustom, content: holdsHistory, owner: clusterWide},
	{Number: tableCluster, Name: "cluster", Record: &Cluster{}, memory: asRecords,
		Restore: RestoreCustom, content: holdsConfig, owner: clusterWide},
	{Number: tableTenants, Name: "tenant", Key: "tenant", Record: &Tenant{}, memory: asRecords,
		Restore: RestoreMerged, content: holdsConfig, owner: clusterWide},
	{Number: tableClusterKeys, Name: "cluster key", Key: "name|version:uint", Record: &ClusterKey{}, memory: asRecords,
		Restore: RestoreCustom, content: holdsIdentity, owner: clusterWide},
	{Number: tableNodes, Name: "node", Key: "node id", Record: &Node{}, memory: asRecords,
		Restore: RestoreLocal, content: holdsIdentity, owner: clusterWide},
	{Number: tableJoinTokens, Name: "join token", Key: "hash:hex", Record: &JoinToken{}, memory: asRecords,
		Restore: RestoreNone, content: holdsIdentity, owner: clusterWide, expiry: expiryInMillis, metric: "join_tokens"},
	{Number: tableGateways, Name: "gateway", Key: "gateway id", Record: &Gateway{}, memory: asRecords,
		Restore: RestoreRunning, content: holdsIdentity, owner: clusterWide},
	{Number: tableGatewaysByCred, Name: "gateway by credential", Key: "hash:hex", memory: asRecords,
		Restore: RestoreRunning, content: holdsIndex, owner: clusterWide},
	{Number: tableAnswered, Name: "answered", Key: "idempotency key:hex", Record: &Answered{},
		Restore: RestoreBackup, content: holdsHistory, owner: clusterWide, expiry: expiryInMillis, metric: "kept_answers"},
	{Number: tableGatewayInstances, Name: "gateway instance", Key: "id", Record: &GatewayInstance{},
		Restore: RestoreCustom, content: holdsHistory, owner: clusterWide, expiry: instanceExpiry},
	{Number: tableCountReporters, Name: "count reporter", Key: "id", Record: &CountReporter{},
		Restore: RestoreRunning, content: holdsHistory, owner: clusterWide, expiry: expiryInSeconds},
	{Number: tableEventSpans, Name: "event span", Key: "last seq:uint", Record: &EventSpan{},
		Restore: RestoreBackup, content: holdsHistory, owner: clusterWide},
	{Number: tableReach, Name: "reach", Key: "tenant|other tenant|issuer|kind", Record: &Reach{},
		Restore: RestoreRunning, content: holdsHistory, owner: clusterWide, expiry: reachExpiry},
	{Number: tableHosts, Name: "tenant by host", Key: "host", memory: asRecords,
		Restore: RestoreDerived, content: holdsIndex, owner: clusterWide},
}

// Tables returns all tables of the store. The caller must not modify the result.
func Tables() []Table { return tables }

// TableByNumber returns the table with the given number, or nil if there is none.
func TableByNumber(number byte) *Table {
	for i := range tables {
		if tables[i].Number == number {
			return &tables[i]
		}
	}
	return nil
}

// DecodeRecord decodes the value of a row. t.Record must not be nil.
func (t *Table) DecodeRecord(value []byte) (proto.Message, error) {
	m := t.Record.ProtoReflect().Type().New().Interface()
	if err := decode(t.Number, value, m); err != nil {
		return nil, err
	}
	return m, nil
}

// tablesOwned returns the numbers of the storage tables in the given ownership classes, such as per-tenant or
// shared. They are in the order in which a deleted tenant's rows are erased.
func tablesOwned(owners ...tableOwner) (numbers []byte) {
	for _, t := range tables {
		if slices.Contains(owners, t.owner) {
			numbers = append(numbers, t.Number)
		}
	}
	return numbers
}

var (
	tenantTables = tablesOwned(perTenant, perTenantLate)
	sharedTables = tablesOwned(sharedTable)
)

// CachedTables returns the tables whose rows sign-ins, token requests and the sweep read. The store keeps the recently used rows of
// these tables in memory (ADR 39).
func CachedTables() []byte {
	cached := []byte{
		tableUsers, tableConsents, tableCredentials, tableOutsideSubjects, tablePairwise, tableSectors, tableSessionClients,
		tableProviderAccounts, tableSubscriptions, tableSubscribers, tableAuditHeads, tableRevocations,
	}
	for _, t := range tables {
		if t.expiry != nil {
			cached = append(cached, t.Number)
		}
	}
	return cached
}

// GroupedTables returns the tables in which sign-ins and revocations list a few rows. See storage.Options.GroupedTables.
func GroupedTables() []byte {
	return []byte{tableCredentials, tableConsents, tableSessionClients, tableFamiliesBySession, tableConsumed}
}
