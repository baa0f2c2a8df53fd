// Package refusals tells operators why requests were refused (ADR 41). Nodes and gateways describe each refusal
// in a Record and give it to a Log. Nodes also keep it in Recent, for the admin API, and a gateway's record waits
// in an Outbox until a node takes it.
//
// All three limit each source by itself, so that a flood from one hides nobody else. A source is a registered client,
// or for any other caller its address and the route.
package refusals

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// Record describes one refused request. Fields that do not apply are empty.
type Record struct {
	At        int64  `json:"at_ms"` // Unix milliseconds
	RequestID string `json:"request_id"`
	Node      string `json:"node"`
	Tenant    string `json:"tenant,omitempty"`
	Client    string `json:"client_id,omitempty"` // as the request claims
	Grant     string `json:"grant_type,omitempty"`
	User      string `json:"user,omitempty"`   // only the name of an existing user
	Caller    string `json:"caller,omitempty"` // an authenticated administrator or gateway
	Method    string `json:"method"`
	Route     string `json:"route,omitempty"` // the pattern, without any value from the request
	Status    int    `json:"status"`
	Error     string `json:"error,omitempty"` // the code that the caller got
	Cause     string `json:"cause"`
	Detail    string `json:"detail,omitempty"` // the internal error behind a 5xx; only for the cluster's operators
	Remote    string `json:"remote,omitempty"`

	// Only a gateway's refusal has these. Its Node is the one to which the gateway has reported it.
	Gateway   string `json:"gateway,omitempty"` // the name of the credential that has reported it
	GatewayID string `json:"gateway_id,omitempty"`
	Instance  string `json:"instance,omitempty"` // the name that the process gives itself
	API       string `json:"api,omitempty"`
	Path      string `json:"path,omitempty"`
	APIKey    string `json:"api_key_id,omitempty"`
	Reason    string `json:"reason,omitempty"`

	// IsMistake means that an administrator or developer has sent a faulty request, and was told what is wrong with it.
	IsMistake bool `json:"-"`
	// IsRegistered means that the client or API key exists, so that a caller cannot invent more of them.
	IsRegistered bool `json:"-"`
	// Owner is the tenant whose administrators may see the record. If it is zero, only the cluster's operators may.
	Owner Tenant `json:"-"`

	arrival uint64 // orders the records of one millisecond at their node, since callers can choose a RequestID
}

// Tenant identifies a tenant. The time tells it from a deleted tenant of the same name.
type Tenant struct {
	ID        string
	CreatedAt int64
}

// source is whom a refusal is charged to.
type source struct{ tenant, client, apiKey, remote, route string }

func (r *Record) source() source {
	if r.IsRegistered {
		return source{tenant: r.Tenant, client: r.Client, apiKey: r.APIKey}
	}
	return source{tenant: r.Owner.ID, remote: r.Remote, route: r.Route}
}

// narrowSource also tells reasons and APIs apart, because behind a proxy all callers of a gateway have one address.
func (r *Record) narrowSource() source {
	s := r.source()
	if r.Reason != "" && !r.IsRegistered {
		s.tenant = r.Tenant
		s.route = r.API + " " + r.Reason
	}
	return s
}

// kind is equal for refusals of one source that tell the same story.
type kind struct{ client, user, cause string }

func (r *Record) kind() kind { return kind{r.Client, r.User, r.Cause} }

// Clean shortens the fields that may quote the request, hides what looks like a secret in them, and detaches them
// from the request's memory. Call it before the record is logged or kept.
func (r *Record) Clean() {
	const maxName, maxText = 100, 400
	for _, field := range [...]*string{&r.Cause, &r.Detail, &r.Path} {
		*field = redact(*field, maxText)
	}
	for _, field := range [...]*string{&r.Grant, &r.Method, &r.API} {
		*field = redact(*field, maxName)
	}
	if !r.IsRegistered && r.Owner.ID == "" {
		r.Tenant = redact(r.Tenant, maxName)
	}
	if client := redact(r.Client, maxName); r.IsRegistered { // for all, so that the time does not tell who is registered
		r.Client = strings.Clone(r.Client)
	} else {
		r.Client = client
	}
}

func (r *Record) attrs() []slog.Attr {
	return withoutEmpty(
		slog.String("request_id", r.RequestID), slog.String("tenant", r.Tenant), slog.String("client", r.Client),
		slog.String("api_key_id", r.APIKey), slog.String("grant", r.Grant), slog.String("user", r.User), slog.String("caller", r.Caller),
		slog.String("cause", r.Cause), slog.String("detail", r.Detail), slog.String("reason", r.Reason), slog.String("error", r.Error),
		slog.Int("status", r.Status), slog.String("api", r.API), slog.String("method", r.Method), slog.String("route", r.Route),
		slog.String("path", r.Path), slog.String("remote", r.Remote))
}

func withoutEmpty(attrs ...slog.Attr) []slog.Attr {
	return slices.DeleteFunc(attrs, func(a slog.Attr) bool { return a.Value.String() == "" })
}

// Hidden stands for a value of the caller that may be a secret in the wrong place.
const Hidden = "REDACTED"

// MinSecret is the length of the shortest secret that Keyraft generates or lets an administrator choose.
const MinSecret = 20

// redact returns a copy of the first limit bytes of text, without the words that look like a secret, key or token.
func redact(text string, limit int) string {
	var out strings.Builder
	out.Grow(min(len(text), limit))
	for text != "" && out.Len() < limit {
		length, isRandom := measureWord(text)
		if isRandom {
			out.WriteString(Hidden)
		} else {
			out.WriteString(text[:min(length, limit-out.Len())])
		}
		text = text[length:]
	}
	return strings.ToValidUTF8(out.String(), "")
}

// measureWord returns the length of the base64url word with which text begins, or 1 if there is none. Random text
// has many more capitals and digits than the long names of settings and headers.
func measureWord(text string) (length int, isRandom bool) {
	unusual := 0
	for ; length < len(text); length++ {
		c := text[length]
		if 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' {
			unusual++
		} else if (c < 'a' || c > 'z') && c != '-' && c != '_' {
			break
		}
	}

	const surelyNoName = 32
	mixed := unusual*5 >= length || unusual > 0 && length >= surelyNoName
	return max(length, 1), length >= MinSecret && mixed
}

// IsRequestID reports whether a caller's X-Request-Id can be adopted: 1 to 64 letters, digits, dashes and underscores, but not in the
// form of a secret of Keyraft's.
func IsRequestID[Text string | []byte](id Text) bool {
	for i := range len(id) {
		letter := 'a' <= id[i]|0x20 && id[i]|0x20 <= 'z'
		digit := '0' <= id[i] && id[i] <= '9'
		if !letter && !digit && id[i] != '-' && id[i] != '_' {
			return false
		}
		if id[i] == '_' && len(id)-i > MinSecret && secretPrefix.MatchString(string(id[max(i-len("whsec"), 0):i])) {
			return false
		}
	}
	return len(id) >= 1 && len(id) <= 64
}

// secretPrefix matches what stands before the underscore in Keyraft's tokens, keys and webhook secrets.
var secretPrefix = lazyregexp.New(`(kr[a-z]?1|kr[ir]|whsec)$`)
