package keymanagers

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/test/testutil/teststate"
)

const ownIssuer = "https://sts.example"

// idleConnector is never called. It can introspect if it has an address for that.
type idleConnector struct {
	Connector
	Introspector
	introspectionURL string
}

func (c idleConnector) IntrospectionURL() string { return c.introspectionURL }

func newTestRegistry(t *testing.T) *Registry {
	t.Helper()
	r, err := NewRegistry(RegistryConfig{
		Vendors: []Vendor{{
			Type: GenericType, Application: []Field{{Name: "lifetime", Kind: KindNumber}},
			Connection: []Field{
				{Name: "client_id", Kind: KindText, Required: true}, {Name: "pages", Kind: KindNumber}, {Name: "strict", Kind: KindFlag},
				{Name: "admin_url", Kind: KindURL}, {Name: "flow", Kind: KindSelect, Values: []string{"code"}},
			},
			New: func(c Config) (Connector, error) { return idleConnector{introspectionURL: c.Endpoints.Introspect}, nil },
		}},
		Outbound: outbound.New(outbound.Config{}),
		Seal:     func(*state.View, string, []byte) (string, error) { return "", errors.ErrUnsupported },
		Open:     func(*state.View, string, string) ([]byte, error) { return nil, errors.ErrUnsupported },
		Issuer:   func(*state.View, string) (string, error) { return ownIssuer, nil },
		TenantOf: func(*state.View, string) (string, bool) { return "", false },
	})
	require.NoError(t, err)
	return r
}

// recordWith returns a valid key manager, in which the fields of a message in protobuf's text format have been replaced.
func recordWith(t *testing.T, fields string) *state.KeyManager {
	t.Helper()
	m := &state.KeyManager{
		Tenant: "t", Name: "corp", Type: GenericType, Issuer: "https://corp.example", TokenType: TokensDirect,
		Endpoints:  &state.KeyManagerEndpoints{Jwks: "https://corp.example/jwks", Introspect: "https://corp.example/introspect"},
		Connection: []*state.ConnectorSetting{{Name: "client_id", Values: []string{"us"}}},
	}
	change := new(state.KeyManager)
	require.NoError(t, prototext.Unmarshal([]byte(fields), change), fields)
	change.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		m.ProtoReflect().Set(field, value)
		return true
	})
	return m
}

// refusedField returns the field that err names, after "taken " or "refused " if the fault is not in the value's form.
func refusedField(t *testing.T, err error) string {
	t.Helper()
	if taken, ok := errors.AsType[*TakenError](err); ok {
		return "taken " + taken.Field
	}
	if target, ok := errors.AsType[*TargetError](err); ok && target.Refused {
		return "refused " + target.Field
	}
	if invalid, ok := errors.AsType[*validation.FieldError](err); ok {
		return invalid.Field
	}
	assert.NoError(t, err)
	return ""
}

func TestRecordsAreChecked(t *testing.T) {
	t.Parallel()
	r := newTestRegistry(t)
	v := teststate.New(t, func(b *state.Batch) {
		b.PutTenant(&state.Tenant{Id: "t"})
		b.PutKeyManager(nil, recordWith(t, `id:1 name:"acme" issuer:"https://acme.example" token_handling{kind:"reference" value:"acme_"}`))
	})
	const onlyKeys = `endpoints{jwks:"https://corp.example/jwks"}`
	const entra = `issuer:"https://login.microsoftonline.com/{tenantid}/v2.0"`
	const github = `issuer:"https://token.actions.githubusercontent.com"`
	for _, tt := range []struct{ name, fields, want string }{
		{"the record of this table is valid", ``, ""},
		{"the type must be known", `type:"x"`, "type"},
		{"a name has no space", `name:"a b"`, "name"},
		{"the name all stands for every key manager", `name:"all"`, "name"},

		{"an issuer has no space", `issuer:"a b"`, "issuer"},
		{"an issuer is not Entra's pattern", entra, "issuer"},
		{"an issuer is listed once", `further_issuers:"https://corp.example"`, "further_issuers"},
		{"an issuer is not our own", `issuer:"` + ownIssuer + `"`, "taken issuer"},
		{"nor that of a tenant which may come", `issuer:"` + ownIssuer + `/t/new"`, "taken issuer"},
		{"nor that of another key manager", `further_issuers:"https://acme.example"`, "taken further_issuers"},
		{"an issuer for many customers is not trusted by its signature", github, "issuer"},
		{"it may be asked about each token", github + ` introspect:true`, ""},

		{"an endpoint is an absolute URL", `endpoints{token:"/token"}`, "endpoints.token"},
		{"it is not the cloud's metadata service", `endpoints{token:"https://169.254.169.254/token"}`, "refused endpoints.token"},
		{"it is no private address", `endpoints{token:"https://10.0.0.1/token"}`, "refused endpoints.token"},
		{"it is not this machine by name", `endpoints{token:"https://localhost/token"}`, "refused endpoints.token"},
		{"nor by a mapped address", `endpoints{token:"https://[::ffff:127.0.0.1]/token"}`, "refused endpoints.token"},
		{"one that only browsers call may be private", `endpoints{jwks:"https://corp.example/jwks" authorize:"https://10.0.0.1/"}`, ""},

		{"JWTs need keys", `endpoints{}`, "certificates"},
		{"a private key is no certificate",
			`certificates_kind:"pem" certificates:"-----BEGIN PRIVATE KEY-----\nAA==\n-----END PRIVATE KEY-----"`, "certificates.value"},
		{"introspecting JWTs needs the endpoint", onlyKeys + ` introspect:true`, "self_validate_jwt"},
		{"opaque tokens need it too", onlyKeys + ` token_handling{kind:"reference" value:"corp_"}`, "token_handling"},
		{"creating clients needs the endpoint for that", `registration:true`, "registration"},
		{"a disabled record may be incomplete", `registration:true disabled:true`, ""},

		{"the name of a claim has no space", `client_claims:"a b"`, "client_claims"},
		{"none stands alone among the user's claims", `user_claims:["none","sub"]`, "user_claims"},
		{"none is no claim for the subject", `subject_claim:"none"`, "subject_claim"},
		{"a mark has a value after its equals sign", `user_marks:"aut="`, "user_marks"},
		{"an audience is not empty", `default_audience:""`, "default_audience"},
		{"the fixed lifetime is within the longest", `fixed_token_lifetime:31536000`, "fixed_token_lifetime"},
		{"no mapping sets a reserved claim, in any case", `claim_mappings{remote:"dept" local:"Sub"}`, "claim_mappings"},
		{"no claim is mapped twice", `claim_mappings[{remote:"a" local:"x"},{remote:"b" local:"x"}]`, "claim_mappings"},

		{"a prefix has three characters", `token_handling{kind:"reference" value:"a"}`, "token_handling"},
		{"a pattern matches no empty token", `token_handling{kind:"custom" value:"^.*$"}`, "token_handling"},
		{"it matches none of our own", `token_handling{kind:"custom" value:"kr1.+"}`, "taken token_handling"},
		{"it matches none of another key manager", `token_handling{kind:"custom" value:"[a-z_]{9}"}`, "taken token_handling"},

		{"a required setting is needed once the server is called", `token_generation:true connection{name:"pages" values:"3"}`,
			"connection.client_id"},
		{"until then it may be missing", `connection{name:"pages" values:"3"}`, ""},
		{"the connector must know a setting", `connection{name:"leaves" values:"3"}`, "connection.leaves"},
		{"a number is a number", `connection{name:"pages" values:"x"}`, "connection.pages"},
		{"a setting has one value", `connection{name:"pages" values:["1","2"]}`, "connection.pages"},
		{"a flag is true or false", `connection{name:"strict" values:"yes"}`, "connection.strict"},
		{"a choice is one of those offered", `connection{name:"flow" values:"implicit"}`, "connection.flow"},
		{"a URL among the settings is no private address", `connection{name:"admin_url" values:"https://10.0.0.1"}`,
			"refused connection.admin_url"},

		{"a constraint names a field of clients", `constraints{field:"size" kind:"max" values:"1"}`, "constraints.size"},
		{"it has a value", `constraints{field:"lifetime" kind:"max"}`, "constraints.lifetime"},
		{"a range begins with its smaller end", `constraints{field:"lifetime" kind:"range" values:["10","9"]}`, "constraints.lifetime"},
		{"a pattern compiles", `constraints{field:"lifetime" kind:"regex" values:"("}`, "constraints.lifetime"},

		{"what is public names no roles", `permission:"public" roles:"clerk"`, "permissions.roles"},
		{"a list of roles is not empty", `permission:"allow"`, "permissions.roles"},
		{"it allows or denies", `permission:"both" roles:"clerk"`, "permissions.kind"},
	} {
		assert.Equal(t, tt.want, refusedField(t, r.PrepareRecord(v, nil, recordWith(t, tt.fields))), tt.name)
	}
	assert.ErrorContains(t, r.PrepareRecord(v, nil, recordWith(t, entra)), "your tenant's ID")
}

func TestConstraintsBindADevelopersSettings(t *testing.T) {
	t.Parallel()
	const refused = "refused"
	for _, tt := range []struct {
		name, constraint string
		given            string // "": left out
		fallback         string // what the server then takes
		want             string // "": still left out
	}{
		{"a value at the maximum stays", `kind:"max" values:"900"`, "900", "3600", "900"},
		{"one above it is refused", `kind:"max" values:"900"`, "901", "3600", refused},
		{"an endless lifetime exceeds any maximum", `kind:"max" values:"900"`, neverExpires, "3600", refused},
		{"a value below the minimum is refused", `kind:"min" values:"900"`, "899", "3600", refused},
		{"an endless lifetime meets any minimum", `kind:"min" values:"900"`, neverExpires, "3600", neverExpires},
		{"it lies in no range", `kind:"range" values:["60","900"]`, neverExpires, "3600", refused},
		{"a pattern must match the whole value", `kind:"regex" values:"6|60"`, "600", "3600", refused},
		{"a list allows its values", `kind:"enum" values:["60","600"]`, "600", "3600", "600"},

		{"a default above the maximum is lowered", `kind:"max" values:"900"`, "", "3600", "900"},
		{"a default below it is left alone", `kind:"max" values:"7200"`, "", "3600", ""},
		{"a default below the minimum is raised", `kind:"min" values:"7200"`, "", "3600", "7200"},
		{"a default above a range gets its end", `kind:"range" values:["60","900"]`, "", "3600", "900"},
		{"a default below a range gets its start", `kind:"range" values:["7200","9000"]`, "", "3600", "7200"},
		{"an endless default is lowered", `kind:"max" values:"86400"`, "", neverExpires, "86400"},
		{"an endless default meets the minimum", `kind:"min" values:"86400"`, "", neverExpires, ""},
		{"a default outside a list leaves the choice to the developer", `kind:"enum" values:["60","600"]`, "", "3600", refused},
	} {
		r := newTestRegistry(t)
		r.cfg.Vendors[0].Unset = func(*state.View, string, Settings) Settings { return Settings{"lifetime": {tt.fallback}} }
		input := Settings{}
		if tt.given != "" {
			input["lifetime"] = []string{tt.given}
		}
		settings, err := r.ResolveSettings(nil, recordWith(t, `constraints{field:"lifetime" `+tt.constraint+`}`), input)
		got := settings.Get("lifetime")
		if refusedField(t, err) == "additional_properties.lifetime" {
			got = refused
		}
		assert.Equal(t, tt.want, got, tt.name)
	}
}
