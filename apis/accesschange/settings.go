package accesschange

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
)

// No record says which URL a caller uses, where it puts its credential, or what another server writes into its tokens. So a changed
// field of an API or a key manager may hit every caller, unless its option (impact) or this file knows better.

// publicNames has the fields that the admin API calls otherwise.
var publicNames = map[string]string{
	"key_header": "api_key_header", "key_query": "api_key_query", "introspect": "self_validate_jwt", "certificates_kind": "certificates",
	"checks_preflights": "pass_preflights", "hides_caller": "pass_identity",
}

// risk is a changed setting that may cost callers an API.
type risk struct {
	setting    string
	hits       func(caller) bool
	isUnlikely bool
}

// enoughNotice is how many seconds ahead a sunset must lie, so that its callers will probably have moved.
const enoughNotice = 30 * 86_400

func anybody(caller) bool          { return true }
func withToken(c caller) bool      { return c.apiKey == nil && !c.anonymous }
func withAPIKey(c caller) bool     { return c.apiKey != nil }
func withSandboxKey(c caller) bool { return c.isSandbox }
func inProduction(c caller) bool   { return !c.isSandbox }

// listAPIRisks returns the changed settings of an API whose effect cannot be worked out. Either side may be nil.
func listAPIRisks(old, next *state.API) (risks []risk) {
	if old == nil || next == nil {
		return nil
	}

	for _, field := range listChangedFields(old, next, state.Impact_MAY_REFUSE) {
		if !takesNothing(field, old, next) {
			risks = append(risks, risk{publicName(field), whomItHits(field), isRoutine(field, old, next)})
		}
	}
	if lowersAddressRate(old, next) {
		risks = append(risks, risk{"rate_per_address", anybody, false})
	}
	for _, mark := range listLostMarks(old, next) {
		risks = append(risks, risk{mark, anybody, false})
	}
	return risks
}

// listLostMarks returns the members by which an operation that stays refuses handshakes, a final slash or bodies that it has let pass.
func listLostMarks(old, next *state.API) (marks []string) {
	before := map[string]*state.Operation{}
	for _, o := range old.GetOperations() {
		before[o.Key()] = o
	}

	for _, o := range next.GetOperations() {
		earlier := before[o.Key()]
		if earlier.GetPublic() && !earlier.GetNoWebsocket() && o.GetNoWebsocket() {
			marks = append(marks, "websocket")
		}
		if earlier != nil && !earlier.GetWithoutSlash() && o.GetWithoutSlash() {
			marks = append(marks, "without_slash")
		}
		if earlier.GetBeyondBudget() && !o.GetBeyondBudget() {
			marks = append(marks, "beyond_budget")
		}
	}
	return marks
}

// lowersAddressRate reports whether a public operation gets a lower rate than its requests have had.
func lowersAddressRate(old, next *state.API) bool {
	before := map[string]*state.Operation{}
	var wide []string // the beginnings of the paths that end in *
	for _, o := range old.GetOperations() {
		before[o.Key()] = o
		if start, isWide := strings.CutSuffix(o.GetPath(), "/*"); isWide {
			wide = append(wide, start)
		}
	}

	return slices.ContainsFunc(next.GetOperations(), func(o *state.Operation) bool {
		earlier := before[o.Key()]
		if !isLower(earlier.GetRatePerAddress(), o.GetRatePerAddress()) {
			return false
		}
		covers := func(start string) bool { return match.IsBelow(o.GetPath(), start) }
		return earlier != nil || len(before) == 0 || slices.ContainsFunc(wide, covers)
	})
}

// takesNothing reports whether the change of an API's field leaves every call as it was.
func takesNothing(field string, old, next *state.API) bool {
	switch field {
	case "context", "version":
		return old.ExpandedContext() == next.ExpandedContext()
	case "backend":
		return old.GetBackend() == ""
	case "sandbox_backend":
		return old.GetSandboxBackend() == ""
	case "token_header":
		return old.GetTokenHeader() == ""
	case "key_header": // without one, the gateway's headers count
		return old.GetKeyHeader() != "" && keepsNames(old.GetKeyHeader(), next.GetKeyHeader())
	case "key_query":
		return old.GetKeyQuery() == "" || keepsNames(old.GetKeyQuery(), next.GetKeyQuery())
	case "websocket_token":
		return next.GetWebsocketToken()
	case "claim_headers":
		return keepsAll(old.GetClaimHeaders(), next.GetClaimHeaders())
	case "backend_jwt":
		return next.GetBackendJwt()
	case "pass_token":
		return next.GetPassToken()
	case "backend_timeout":
		return timeoutOf(next) >= timeoutOf(old)
	case "allowed_origins": // without a list, the backend may have allowed any
		return len(old.GetAllowedOrigins()) > 0 && keepsAll(old.GetAllowedOrigins(), next.GetAllowedOrigins())
	case "allow_cookies":
		return next.GetAllowCookies()
	case "keep_origin": // only the origins of a list are ever removed
		return len(next.GetAllowedOrigins()) == 0
	case "encoded_slashes":
		return next.GetEncodedSlashes()
	case "checks_preflights":
		return !next.GetChecksPreflights()
	case "hides_caller":
		return !next.GetHidesCaller()
	}
	return false
}

// isRoutine reports whether the change of an API's field usually follows its backend or its pages, and so refuses no call.
func isRoutine(field string, old, next *state.API) bool {
	switch field {
	case "backend":
		return next.GetBackend() != ""
	case "sandbox_backend": // a URL serves the calls through the gateways' own proxy, and SandboxByProxy only the others
		return next.GetSandboxBackend() != "" && next.GetSandboxBackend() != match.SandboxByProxy &&
			old.GetSandboxBackend() != match.SandboxByProxy
	case "allowed_origins":
		return len(old.GetAllowedOrigins()) == 0
	case "address":
		return old.GetAddress() == ""
	case "backend_timeout", "keep_host", "keep_origin", "backend_audience", "access_token_typ":
		return true
	}
	return false
}

func timeoutOf(api *state.API) time.Duration {
	backend := match.Backend{TimeoutSeconds: api.GetBackendTimeout()}
	return backend.Timeout()
}

func whomItHits(field string) func(caller) bool {
	switch field {
	case "token_header", "websocket_token", "access_token_typ", "address": // DPoP proofs name the address
		return withToken
	case "key_header", "key_query":
		return withAPIKey
	case "backend":
		return inProduction
	case "sandbox_backend":
		return withSandboxKey
	}
	return anybody
}

// findManagerRisk returns a loss if a key manager's tokens may be refused because of a changed setting, or nil.
func findManagerRisk(old, next *state.KeyManager) (found *change) {
	if idOf(old) == 0 || idOf(old) != idOf(next) {
		return nil
	}

	for _, field := range listChangedFields(old, next, state.Impact_MAY_REFUSE) {
		if !acceptsAsBefore(field, old, next) {
			isRenewal := field == "connection" || field == "tls" // of the credentials with which Keyraft calls it
			found = graver(found, &change{Reason: managerChanged, Setting: publicName(field), isUnlikely: isRenewal})
		}
	}
	return found
}

// acceptsAsBefore reports whether the change of a key manager's field lets all tokens pass that have passed so far.
func acceptsAsBefore(field string, old, next *state.KeyManager) bool {
	switch field {
	case "further_issuers":
		return keepsAll(old.GetFurtherIssuers(), next.GetFurtherIssuers())
	case "jwts_without_iss":
		return next.GetJwtsWithoutIss()
	case "max_token_lifetime":
		return next.TokenLifetime() >= old.TokenLifetime()
	case "default_audience": // with the first one, an API without an audience refuses these tokens
		return len(old.GetDefaultAudience()) > 0 && keepsAll(old.GetDefaultAudience(), next.GetDefaultAudience())
	case "token_handling":
		return len(old.GetTokenHandling()) == 0
	}
	return false
}

// findTenantRisk returns the first changed setting of its tenant by which a client may get no token, or "".
func findTenantRisk(old, next *state.Tenant, client *state.Client) string {
	if next.GetSettings().GetDpopBound() && !old.GetSettings().GetDpopBound() {
		return "dpop_bound_access_tokens"
	}

	for _, name := range client.GetGrantTypes() {
		if grant := oauth.GrantType(name); grants.TenantAllows(old, grant) && !grants.TenantAllows(next, grant) {
			return "grant_types"
		}
	}
	return ""
}

// findClientRisk is findTenantRisk for the client's own settings.
func findClientRisk(old, next *state.Client) string {
	switch {
	case !keepsAll(old.GetGrantTypes(), next.GetGrantTypes()):
		return "grant_types"
	case !keepsAll(old.GetResources(), next.GetResources()):
		return "resources"
	}
	return ""
}

// endsEarlier reports whether an API gets a sunset, or an earlier one.
func endsEarlier(old, next *state.API) bool {
	if next.GetSunsetAt() == 0 {
		return false
	}
	return old.GetSunsetAt() == 0 || next.GetSunsetAt() < old.GetSunsetAt()
}

// lowersLimit reports whether a plan refuses calls that another has let through. nil stands for no limits.
func lowersLimit(old, next *state.Plan) bool {
	if old.GetPerUser() && !next.GetPerUser() { // her users must share whatever limits there are
		old = &state.Plan{Models: old.GetModels()}
	}

	for _, calls := range []*state.Limit{next.GetRate(), next.GetQuota()} {
		if isLower(old.GetRate(), calls) && isLower(old.GetQuota(), calls) {
			return true
		}
	}
	if isLower(old.GetModelTokens(), next.GetModelTokens()) || isLower(old.GetModelTokenRate(), next.GetModelTokenRate()) {
		return true
	}

	if len(next.GetModels()) == 0 {
		return false
	}
	dropped := func(model string) bool { return !slices.Contains(next.GetModels(), model) }
	return len(old.GetModels()) == 0 || slices.ContainsFunc(old.GetModels(), dropped)
}

var secondsIn = map[string]int64{"second": 1, "minute": 60, "hour": 3600, "day": 86400, "month": 31 * 86400}

func isLower(old, next *state.Limit) bool {
	if old == nil || next == nil {
		return next != nil
	}
	oldPeriods := max(1, secondsIn[next.GetPer()]/max(1, secondsIn[old.GetPer()]))
	return next.GetLimit()/oldPeriods < old.GetLimit()
}

// listChangedFields returns the names of the fields in which two records of one type differ, if they have one of these impacts.
func listChangedFields(old, next proto.Message, impacts ...state.Impact) (names []string) {
	a, b := old.ProtoReflect(), next.ProtoReflect()
	fields := a.Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		if slices.Contains(impacts, state.ClassOf(field).Impact) && !isSame(a, b, field) {
			names = append(names, string(field.Name()))
		}
	}
	return names
}

// isSame takes a missing message for an empty one, and passes over its harmless fields.
func isSame(a, b protoreflect.Message, field protoreflect.FieldDescriptor) bool {
	if field.Message() != nil && !field.IsList() {
		return isHarmless(a.Get(field).Message().Interface(), b.Get(field).Message().Interface())
	}
	return a.Get(field).Equal(b.Get(field))
}

// isHarmless reports whether two records of one type differ only in fields that refuse no call.
func isHarmless(old, next proto.Message) bool {
	return len(listChangedFields(old, next, state.Impact_MAY_REFUSE, state.Impact_COMPARED)) == 0
}

func publicName(field string) string {
	if name, ok := publicNames[field]; ok {
		return name
	}
	return field
}

func keepsAll(old, next []string) bool {
	return !slices.ContainsFunc(old, func(value string) bool { return !slices.Contains(next, value) })
}

// keepsNames is keepsAll for names with commas between them.
func keepsNames(old, next string) bool {
	return keepsAll(match.SplitHeaders(old), match.SplitHeaders(next))
}
