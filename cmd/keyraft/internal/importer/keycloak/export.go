package keycloak

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Realm holds the parts of a Keycloak realm export that the import converts; see importer.Decode. A users file has the
// same form, with only the realm's name and users.
type Realm struct {
	Realm, DefaultSignatureAlgorithm, PasswordPolicy, BrowserFlow, DirectGrantFlow string

	Enabled, VerifyEmail, LoginWithEmailAllowed, RegistrationAllowed, BruteForceProtected, RevokeRefreshToken bool

	AccessTokenLifespan                                              int64 // seconds, like the following
	SSOSessionIdleTimeout, SSOSessionMaxLifespan                     int64
	ClientSessionIdleTimeout, ClientSessionMaxLifespan               int64
	OfflineSessionIdleTimeout, OfflineSessionMaxLifespan             int64
	ClientOfflineSessionIdleTimeout, ClientOfflineSessionMaxLifespan int64
	OfflineSessionMaxLifespanEnabled                                 bool

	Roles struct {
		Realm               []realmRole
		Client, Application map[string][]realmRole
	}
	DefaultDefaultClientScopes, DefaultOptionalClientScopes []string // for clients that name no scopes

	DefaultRole             struct{ Name string }
	DefaultGroups           []string
	Groups                  []realmGroup
	ClientScopes            []realmScope
	ScopeMappings           []realmScopeMapping            // to realm roles
	ClientScopeMappings     map[string][]realmScopeMapping // to the roles of the client in the key
	Clients                 []realmClient
	Users                   []realmUser
	IdentityProviders       []realmProvider
	IdentityProviderMappers []providerMapper
	AuthenticationFlows     []realmFlow
	RequiredActions         []struct{ Enabled, DefaultAction bool }
	Components              map[string][]struct{ Name, ProviderID string }
	ClientPolicies          struct{ Policies []importer.Members }
	SMTPServer              importer.Members
	Organizations           []importer.Members
	FederatedUsers          []importer.Members

	// The names in old versions. Realm.upgrade moves their content.
	Applications, OAuthClients []realmClient
	ApplicationScopeMappings   map[string][]realmScopeMapping
	DefaultRoles               []string

	Attributes, Rest importer.Members
}

type realmRole struct {
	Name, Description string
	Composites        struct {
		Realm               []string
		Client, Application map[string][]string
	}
	Rest importer.Members
}

type realmGroup struct {
	Name, Path              string
	RealmRoles              []string
	ClientRoles, Attributes map[string][]string
	SubGroups               []realmGroup
	Rest                    importer.Members
}

type realmScope struct {
	Name, Description, Protocol string
	ProtocolMappers             []realmMapper
	Attributes, Rest            importer.Members
}

// realmScopeMapping names roles that the tokens of a client, or those with a scope, may show.
type realmScopeMapping struct {
	Client, ClientScope string // one of them
	Roles               []string
}

type realmMapper struct {
	Name, Protocol, ProtocolMapper string
	Config                         importer.Members
}

type realmClient struct {
	ClientID, Name, Protocol, RootURL, BaseURL string
	ClientAuthenticatorType, Secret            string

	Enabled, PublicClient, BearerOnly, ConsentRequired, FrontchannelLogout bool

	ImplicitFlowEnabled, ServiceAccountsEnabled, AuthorizationServicesEnabled bool

	// The defaults of these depend on other members.
	StandardFlowEnabled, DirectAccessGrantsEnabled, DirectGrantsOnly, FullScopeAllowed *bool

	RedirectURIs, WebOrigins, DefaultClientScopes, OptionalClientScopes, DefaultRoles []string
	AuthenticationFlowBindingOverrides                                                map[string]string
	ProtocolMappers                                                                   []realmMapper
	Attributes, Rest                                                                  importer.Members

	managesResources bool // a service account that Keycloak creates gets the role uma_protection
}

type realmUser struct {
	ID, Username, Email, FirstName, LastName  string
	ServiceAccountClientID, FederationLink    string
	Enabled, EmailVerified                    bool // a user is disabled by default, as in Keycloak
	RealmRoles, Groups, RequiredActions       []string
	ClientRoles, ApplicationRoles, Attributes map[string][]string
	Credentials                               []realmCredential
	FederatedIdentities                       []struct{ IdentityProvider, UserID string }
	Rest                                      importer.Members
}

// realmCredential is a password or a second factor. SecretData and CredentialData are JSON texts.
// A file that was written by hand may have the password itself in Value.
type realmCredential struct {
	Type, SecretData, CredentialData, Value string
	Temporary                               bool

	// Before Keycloak 8, these took the place of the JSON texts.
	HashedSaltedValue, Salt, Algorithm string
	HashIterations, Digits, Period     int64
}

type realmProvider struct {
	Alias, DisplayName, ProviderID string
	PostBrokerLoginFlowAlias       string
	Enabled, TrustEmail, LinkOnly  bool
	Config, Rest                   importer.Members
}

type realmFlow struct {
	Alias                    string
	AuthenticationExecutions []struct{ Authenticator, FlowAlias, Requirement string }
}

// usersFile matches the end of the name of a users file, such as shop-users-0.json.
var usersFile = lazyregexp.New(`-(federated-)?users-\d+\.json$`)

// ReadExport reads one realm from a file or folder of "kc.sh export". name chooses among several realms
// and may be "". If path is the realm file in an export's folder, the users files beside it are read too.
func ReadExport(path, name string) (*Realm, error) {
	realm, err := readRealmWithUsers(path, name)
	if err != nil {
		return nil, err
	}
	if usersFile.MatchString(path) && len(realm.Clients) == 0 {
		return nil, usage.Errorf("%s holds only a part of the users; name the folder that 'kc.sh export' has written", path)
	}
	return realm, nil
}

func readRealmWithUsers(path, name string) (*Realm, error) {
	folder := filepath.Dir(path)
	if entries, err := os.ReadDir(path); err == nil {
		var names, others []string
		for _, entry := range entries {
			if realm, ok := strings.CutSuffix(entry.Name(), "-realm.json"); ok {
				names = append(names, realm)
			} else if filepath.Ext(entry.Name()) == ".json" && !usersFile.MatchString(entry.Name()) {
				others = append(others, entry.Name())
			}
		}

		if len(names) == 0 && len(others) == 1 { // such as realm-export.json
			return readRealmFile(filepath.Join(path, others[0]), name)
		}
		i, err := chooseRealm(names, name)
		if err != nil {
			return nil, usage.Errorf("%s: %v", path, err)
		}
		folder = path
		path = filepath.Join(folder, names[i]+"-realm.json")
	}

	realm, err := readRealmFile(path, name)
	if err != nil || filepath.Base(path) != realm.Realm+"-realm.json" {
		return realm, err
	}

	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, usage.Errorf("%v; the users files are expected there", err)
	}
	for _, entry := range entries {
		if rest, ok := strings.CutPrefix(entry.Name(), realm.Realm); !ok || rest == "" || usersFile.FindString(rest) != rest {
			continue
		}
		more, err := readRealmFile(filepath.Join(folder, entry.Name()), "")
		if err != nil {
			return nil, err
		}
		if more.Realm == realm.Realm { // shop-federated-users-0.json may belong to the realm shop-federated
			realm.Users = append(realm.Users, more.Users...)
			realm.FederatedUsers = append(realm.FederatedUsers, more.FederatedUsers...)
			maps.Copy(realm.Rest, more.Rest)
		}
	}
	return realm, nil
}

func readRealmFile(path, name string) (*Realm, error) {
	text, err := usage.ReadJSONFile(path, importer.MaxExportFile)
	if err != nil {
		return nil, err
	}
	realm, err := parseRealm(text, name)
	if err != nil {
		return nil, usage.Errorf("%s: %v", path, err)
	}
	return realm, nil
}

// parseRealm parses one realm, or a list of realms from which name chooses.
func parseRealm(text []byte, name string) (*Realm, error) {
	realms := make([]Realm, 1)
	var into any = &realms[0]
	if text = bytes.TrimSpace(text); bytes.HasPrefix(text, []byte("[")) {
		into = &realms
	}
	if err := importer.Decode(text, into); err != nil {
		return nil, fmt.Errorf("it is not a realm export of Keycloak: %w", err)
	}
	names := make([]string, len(realms))
	for i := range realms {
		names[i] = realms[i].Realm
	}
	i, err := chooseRealm(names, name)
	if err != nil {
		return nil, err
	}
	realms[i].upgrade()
	realms[i].addBuiltins()
	return &realms[i], nil
}

// chooseRealm returns the index of the wanted realm. Without a wish, it takes the only realm besides master.
func chooseRealm(names []string, wanted string) (int, error) {
	if len(names) == 0 || slices.Contains(names, "") {
		return 0, errors.New("it contains no realm; see docs/guides/migrate/from-keycloak.md for the command that exports one")
	}
	if wanted == "" && len(names) == 1 {
		return 0, nil
	}
	if master := slices.Index(names, "master"); wanted == "" && len(names) == 2 && master >= 0 {
		return 1 - master, nil
	}
	if i := slices.Index(names, wanted); i >= 0 {
		return i, nil
	}
	return 0, fmt.Errorf("it contains the realms %.200q; choose one with --realm", names)
}
