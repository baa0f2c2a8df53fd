// Package keymanagers manages a tenant's authorization servers (key managers) and access to them. It also
// defines the connectors to third-party servers.
//
// Each vendor has a folder below connectors and a line in that package's list. A vendor declares the fields
// that administrators and developers fill in. It implements only the optional interfaces that it supports, so
// its type tells callers what it can do.
package keymanagers

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
)

// Vendor describes an authorization server product, such as Keycloak, and how to connect to it.
type Vendor struct {
	Type        string // in the API: "keycloak"
	DisplayName string
	Connection  []Field // fields that the administrator fills in
	Application []Field // client fields that a developer may set
	// Foreign means that a third-party program reads the connection settings, so any setting may be an
	// address.
	Foreign bool
	// Reading says how the vendor's tokens are read, where that differs from verify.StandardReading.
	Reading Reading
	// Unset returns the effective values of omitted Application fields, given the other settings. It is nil
	// if only the server knows them.
	Unset func(v *state.View, tenant string, input Settings) Settings
	// IsPrivilegedScope, if set, reports whether a scope gives power over the server itself, such as the right to
	// register clients. connection holds the connection's settings without secrets.
	IsPrivilegedScope func(connection Settings, scope string) bool
	// PrivilegedField, if set, returns the name of an Application field whose value in client only an
	// administrator may choose. It returns "" if there is none.
	PrivilegedField func(connection, client Settings) string
	// CheckForDevelopers, if set, returns a *validation.FieldError if every client at a key manager would have power over the server.
	// Only its administrators may then use keys there. register is the registration endpoint.
	CheckForDevelopers func(connection Settings, register string) error
	// ClientID, if set, returns the ID that the connector gives a new client of this name. A developer can work it out, so
	// the key must have it before the client exists.
	ClientID func(name string) string
	// AddsScopesByUpdate, if set, reports whether the server limits a client to its list of scopes, and keeps its secret when
	// that list is updated. connection holds the connection's settings without secrets.
	AddsScopesByUpdate func(connection Settings) bool
	// IgnoresGrantTypes means that the server cannot limit a client to some grant types.
	IgnoresGrantTypes bool
	// Recognises, if set, reports whether a discovery URL belongs to this vendor.
	Recognises func(url string) bool
	// Remedies, if set, returns connection settings that the check tries after a step has failed. The step is
	// StepCredentials, StepRegistration or StepIntrospection. scopes are those that the server publishes.
	Remedies func(step string, scopes []string) []Settings
	// AudienceRemedies, if set, returns connection settings with which a client's tokens may get an audience. The check tries them in
	// their order. connection holds the connection's settings without secrets.
	AudienceRemedies func(connection Settings, audience string) []Settings
	// Lag is how long a change of a client may take to reach the token endpoint.
	Lag time.Duration
	// Prototype is never called. Its type shows which optional interfaces the connector implements.
	Prototype Connector
	// New creates a connector. An invalid setting gives a *validation.FieldError.
	New func(c Config) (Connector, error)
}

// Field declares a connector setting, with everything needed to render it in a form.
type Field struct {
	Name     string   `json:"name"`
	Label    string   `json:"label"`
	Kind     string   `json:"kind"`           // text, url, select, multiple, flag, number
	Unit     string   `json:"unit,omitempty"` // "seconds" for a number that is a duration
	Help     string   `json:"help,omitempty"`
	Default  []string `json:"default,omitempty"`
	Required bool     `json:"required"`
	Secret   bool     `json:"secret"` // write-only
	Values   []string `json:"values,omitempty"`
	Multiple bool     `json:"multiple"`
	Fixed    bool     `json:"fixed_after_creation"`
	Also     string   `json:"-"` // an accepted alias for Name
	// Scopes means that the values are scopes of the client. They follow the same rules as the key's own scopes.
	Scopes bool `json:"-"`
	// Audience means that the value names an API for which the client gets tokens. A developer may name only one that admits her.
	Audience bool `json:"-"`
}

// Config configures a connector, the client that calls one key manager (authorization server). Its Settings
// field holds secrets in plaintext; the stored settings hold them encrypted.
type Config struct {
	Tenant    string // of the key manager
	Name      string // of the key manager, for errors
	Issuer    string
	Endpoints Endpoints
	Settings  Settings
	HTTP      *HTTP
	// HasCertificate means that HTTP presents a client certificate, which may take the place of a secret.
	HasCertificate bool
}

// Endpoints holds a key manager's endpoint URLs. An unsupported endpoint is "".
type Endpoints struct {
	Token      string `json:"token,omitempty"`
	Authorize  string `json:"authorize,omitempty"`
	Introspect string `json:"introspect,omitempty"`
	Revoke     string `json:"revoke,omitempty"`
	Userinfo   string `json:"userinfo,omitempty"`
	Register   string `json:"register,omitempty"`
	Scopes     string `json:"scopes,omitempty"`
	JWKS       string `json:"jwks,omitempty"`
}

// Settings maps field names to their values, like form data.
type Settings map[string][]string

// Get returns the first value of a field, or "".
func (s Settings) Get(name string) string {
	if len(s[name]) == 0 {
		return ""
	}
	return s[name][0]
}

// UnusedRedirectURI is for a server that wants a redirect URI from a client that needs none. Nobody can own its host
// (RFC 6761 §6.4).
const UnusedRedirectURI = "https://keyraft.invalid/unused"

// Client is an OAuth client at a key manager.
type Client struct {
	ID     string
	Secret seal.Secret // "" if the server does not return it
	// Name is unique at the server and stable across retries; it is derived from the application and key
	// type. It is empty for a mapped client, whose name and description Update must not change.
	Name string

	Title       string // display name: the application's name
	Application string // id of the application, for servers that keep it

	// In an answer, a nil list means that the server has not told it.
	GrantTypes   []string
	RedirectURIs []string
	Scopes       []string
	Settings     Settings // the vendor's application fields; an update removes one that is named without values

	// ApprovedBy is the administrator who requested these settings, or "" for a developer. Mapped means that
	// the client existed before its key.
	ApprovedBy string
	Mapped     bool
	Checked    *state.Client // for Update at the built-in key manager: the version that was checked, or nil for any
	Resource   string        // the API that a test token is for (RFC 8707), or ""
	OnlyAPI    *state.API    // for Token at the built-in key manager: the only API that takes the token, or nil

	// Management holds the data needed to change the client later, such as an RFC 7592 token and URI or an
	// object ID. It is stored sealed and passed back unchanged. Create, Read and Update may return new data.
	// Create and Update may do so even together with an error.
	Management map[string]string
	ExpiresAt  time.Time // of the secret; zero: never
	Unmanaged  bool      // from Create: the server has offered no way to change or delete the client
	// SecretWorked means that DeleteClient has seen the server accept Secret, in this attempt or an earlier one.
	SecretWorked bool
}

// Connector manages clients at one key manager. All methods are safe for concurrent use and can be retried:
// Create finds a partly created client by name, and Delete answers a missing client with nil or ErrNoClient.
// Errors wrap ErrUnreachable, ErrRefused or another of this package's errors. To delete a client, call
// DeleteClient, which looks for evidence.
type Connector interface {
	Create(ctx context.Context, c Client) (Client, error)
	Read(ctx context.Context, c Client) (Client, error) // by ID and Management
	Update(ctx context.Context, c Client) (Client, error)
	Delete(ctx context.Context, c Client) error
}

// Optional interfaces that a connector implements if its server supports them.
type (
	// SecretRotator gives a client a new secret.
	SecretRotator interface {
		RotateSecret(ctx context.Context, c Client) (Client, error)
	}
	// Repeater recovers the secret that Create generated, for a retry with the same Idempotency-Key. The bool
	// is false if the secret has since changed.
	Repeater interface {
		RederiveSecret(ctx context.Context, c Client) (seal.Secret, bool, error)
	}
	// TokenIssuer obtains a test token for a client with the client credentials grant.
	TokenIssuer interface {
		Token(ctx context.Context, c Client, scopes []string) (Token, error)
	}
	// OwnTokenIssuer obtains a token for Keyraft's own client at the server. OwnClientID returns "" if there is none.
	OwnTokenIssuer interface {
		OwnClientID() string
		OwnToken(ctx context.Context, resource string, scopes []string) (Token, error)
	}
	// CodeRedeemer trades an authorization code for a user's tokens (RFC 6749 §4.1.3).
	CodeRedeemer interface {
		RedeemCode(ctx context.Context, c Client, code Code) (Token, error)
	}
	// Refresher trades a refresh token for new tokens (RFC 6749 §6).
	Refresher interface {
		Refresh(ctx context.Context, c Client, token string) (Token, error)
	}
	// Introspector introspects a token at the server (RFC 7662).
	Introspector interface {
		IntrospectToken(ctx context.Context, token string) (Introspection, error)
	}
	// TokenRevoker revokes one of a client's tokens (RFC 7009).
	TokenRevoker interface {
		RevokeToken(ctx context.Context, c Client, token string) error
	}
	// ScopeRegistrar lists, writes and deletes scopes at the server, to synchronize them with the tenant's
	// scopes.
	ScopeRegistrar interface {
		ListScopes(ctx context.Context) ([]string, error)
		PutScope(ctx context.Context, name, description string, roles []string) error
		DeleteScope(ctx context.Context, name string) error
	}
	// SecretKeeper manages several secrets per client, so that an application can switch secrets without
	// downtime.
	SecretKeeper interface {
		ListSecrets(ctx context.Context, c Client) ([]SecretInfo, error)
		// AddSecret makes a secret that expires at c.ExpiresAt. Unless keep is nil, the previous one ends after that time.
		AddSecret(ctx context.Context, c Client, keep *time.Duration) (Client, error)
		// DropSecret ends a secret after keep at the latest. Only one that is not the newest can be kept.
		DropSecret(ctx context.Context, c Client, id string, keep time.Duration) error
		// EndLeakedSecrets ends all secrets but the newest, and revokes the tokens that they have got.
		EndLeakedSecrets(ctx context.Context, c Client) (command.Result, error)
	}
	// Adopter assigns an existing client to an application and changes nothing else. FindClient reads such a
	// client without asking for its secret, and Verify checks the secret.
	Adopter interface {
		FindClient(ctx context.Context, c Client) (Client, error)
		Verify(ctx context.Context, c Client) error
		AdoptClient(ctx context.Context, c Client) error
	}
	// Previewer validates a client before Create or Update. Its error joins one *validation.FieldError per problem.
	Previewer interface {
		PreviewClient(ctx context.Context, c Client) error
	}
	// Challenger returns harmless calls that authenticate as the client, for TrySecret.
	Challenger interface {
		Challenges(c Client) []Challenge
	}
	// Lister lists the clients that this connector created at the server, for reconciliation.
	Lister interface {
		List(ctx context.Context, fn func(Client) error) error
	}
	// Recreator cannot list clients, but finds one by repeating its creation. That creates the client if it does not exist.
	Recreator interface {
		Recreate(ctx context.Context, want Client) (Client, error)
	}
	// StandIn takes a connector's place in a dry run, and calls nobody.
	StandIn interface {
		StandsFor() Connector
	}
	// Prober tries the connection's credentials without changing anything.
	Prober interface {
		ProbeConnection(ctx context.Context) error
	}
)

// SecretInfo describes a client secret without its value.
type SecretInfo struct {
	ID        string
	CreatedAt time.Time
	ExpiresAt time.Time // zero: never
}

// Token holds an access token and the other fields of the token response.
type Token struct {
	AccessToken seal.Secret
	Type        string
	ExpiresIn   time.Duration // 0: unknown
	Scope       string
	// IDToken and RefreshToken come only with a user's token.
	IDToken, RefreshToken seal.Secret
}

// Code is an authorization code, with the redirect URI and the PKCE verifier of its request.
type Code struct{ Value, RedirectURI, Verifier string }

// Introspection is a token introspection response. Claims holds all its fields.
type Introspection struct {
	Active bool
	Claims map[string]any
}

// Errors of key manager calls. They are wrapped with the key manager's name and the operation, never with a
// secret or a body.
var (
	ErrUnreachable = errors.New("the key manager can't be reached or fails")
	ErrBusy        = errors.New("the key manager is too busy for the call now")
	ErrRefused     = errors.New("the key manager refuses it") // wrapped with the server's message
	ErrCredentials = errors.New("the key manager refuses our credentials")
	ErrNoClient    = errors.New("the key manager has no such client, or nothing at this address")
	ErrBadResponse = errors.New("the key manager's response can't be understood")
	// ErrUnmanaged is an ErrNoClient from a server that answers alike for a client that is gone and for one that
	// the caller may not manage (RFC 7592 §2.1).
	ErrUnmanaged error = unmanagedError{}
)

type unmanagedError struct{}

func (unmanagedError) Error() string {
	return "the key manager does not let this server manage this client, or no longer has it"
}

func (unmanagedError) Unwrap() error { return ErrNoClient }

// ErrNotTested is the result of a probe that has found no fault, but could not prove that the call works.
var ErrNotTested = errors.New("this cannot be tested without changing something")

// The steps of a check after which it tries a vendor's Remedies.
const (
	StepCredentials   = "token"
	StepRegistration  = "registration"
	StepIntrospection = "introspection"
)
