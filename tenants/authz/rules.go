package authz

import "github.com/keyraft/keyraft/fsm/state"

// Effect is a bit set of the kinds of change that a command makes. Each bit has its own authorization rule.
type Effect uint32

// The kinds of change that a write can make. fsm/state/options.proto explains each.
const (
	Upkeep          Effect = 1 << state.Effect_UPKEEP
	Step            Effect = 1 << state.Effect_STEP
	Withdraw        Effect = 1 << state.Effect_WITHDRAW
	Describe        Effect = 1 << state.Effect_DESCRIBE
	GuardedAPIs     Effect = 1 << state.Effect_GUARDED_APIS
	OwnApplications Effect = 1 << state.Effect_OWN_APPLICATIONS
	Register        Effect = 1 << state.Effect_REGISTER
	Secrets         Effect = 1 << state.Effect_SECRETS
	RedirectURIs    Effect = 1 << state.Effect_REDIRECT_URIS
	Accounts        Effect = 1 << state.Effect_ACCOUNTS
	Passwords       Effect = 1 << state.Effect_PASSWORDS
	Factors         Effect = 1 << state.Effect_FACTORS
	Roles           Effect = 1 << state.Effect_ROLES
	Trust           Effect = 1 << state.Effect_TRUST
	Settings        Effect = 1 << state.Effect_SETTINGS
	SigningKeys     Effect = 1 << state.Effect_SIGNING_KEYS
	SAMLKeys        Effect = 1 << state.Effect_SAML_KEYS
	Tenants         Effect = 1 << state.Effect_TENANTS
	AdminTokens     Effect = 1 << state.Effect_ADMIN_TOKENS
	Gateways        Effect = 1 << state.Effect_GATEWAYS
	ClusterKeys     Effect = 1 << state.Effect_CLUSTER_KEYS
	Members         Effect = 1 << state.Effect_MEMBERS
	Snapshots       Effect = 1 << state.Effect_SNAPSHOTS
	Backups         Effect = 1 << state.Effect_BACKUPS
)

// tenantless holds the effects of the commands that are not checked against the caller's tenant.
const tenantless = Upkeep | Step | Tenants | AdminTokens | Gateways | ClusterKeys | Members | Snapshots | Backups

// effectOf returns the bit of an effect in the schema, or 0 if there is none.
func effectOf(e state.Effect) Effect {
	if e == state.Effect_NO_EFFECT {
		return 0
	}
	return 1 << e
}

// rule holds the requirements that a caller must meet to make one kind of change (an Effect).
type rule struct {
	power Power // any one of these powers is enough
	login bool  // a person needs a recent login
}

const (
	administrators = Tenant | Cluster
	developers     = Applications | administrators
	everybody      = Read | Protocol | Notify | Backup | Keys | APIs | developers
)

// rules says which privileges a caller needs for each kind of change. Nobody may make one that has no rule.
var rules = map[Effect]rule{
	Upkeep:          {power: everybody},
	Step:            {power: Protocol | developers},
	Withdraw:        {power: Protocol | Notify | Revoke | developers},
	Describe:        {power: Protocol | administrators},
	GuardedAPIs:     {power: administrators}, // and their owners; see checkAPIDeveloper
	OwnApplications: {power: developers},
	Register:        {power: Protocol | developers, login: true},
	Secrets:         {power: Protocol | developers, login: true},
	RedirectURIs:    {power: Protocol | developers, login: true},
	Accounts:        {power: Protocol | administrators, login: true},
	Passwords:       {power: Protocol | administrators, login: true},
	Factors:         {power: Protocol | administrators, login: true},
	Roles:           {power: Protocol | administrators, login: true},
	Trust:           {power: administrators, login: true},
	Settings:        {power: administrators, login: true},
	SigningKeys:     {power: Keys, login: true},
	SAMLKeys:        {power: administrators, login: true},
	Tenants:         {power: Cluster, login: true},
	AdminTokens:     {power: Cluster, login: true},
	Gateways:        {power: Cluster, login: true},
	ClusterKeys:     {power: Cluster, login: true},
	Members:         {power: Cluster, login: true},
	Snapshots:       {power: Cluster, login: true},
	Backups:         {power: Cluster | Backup, login: true},
}
