package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
)

// namedKind is a kind of record that has both an ID and a name. An argument whose placeholder in a command's Use is
// such a kind accepts either.
type namedKind string

const (
	kindAdminToken  namedKind = "ADMIN-TOKEN"
	kindAgent       namedKind = "AGENT"
	kindAPIKey      namedKind = "API-KEY"
	kindApplication namedKind = "APPLICATION"
	kindClient      namedKind = "CLIENT"
	kindFactor      namedKind = "FACTOR"
	kindGateway     namedKind = "GATEWAY"
	kindKey         namedKind = "KEY"
	kindTenant      namedKind = "TENANT"
	kindUser        namedKind = "USER"
)

// kindsOfFlags lists the flags that accept a name, by the first word of their command.
var kindsOfFlags = map[string]map[string]namedKind{
	"agent":             {"owner": kindUser, "user": kindUser},
	"api":               {"owner": kindUser},
	"application":       {"owner": kindUser, "share-with": kindTenant},
	"bench":             {"client-id": kindClient},
	"cross-app-rule":    {"client-id": kindClient, "sso-client-id": kindClient},
	"gateway":           {"tenants": kindTenant},
	"identity-provider": {"only-client": kindClient, "assertion-client": kindClient},
	"refusals":          {"client": kindClient},
	"subscription":      {"application": kindApplication, "client-id": kindClient},
	"token":             {"client-id": kindClient, "application": kindApplication, "api-key": kindAPIKey, "user": kindUser},
	"usage":             {"application": kindApplication, "client-id": kindClient},
	"trusted-issuer":    {"client-id": kindClient, "only-client": kindClient, "client-rule": kindClient},
}

func (k namedKind) noun() string {
	return strings.NewReplacer("api-", "API ", "-", " ").Replace(strings.ToLower(string(k)))
}

// search returns the list that holds the records with this ID or name, and possibly others. parent is the ID in the
// preceding argument. The result is nil if k is no kind.
func (k namedKind) search(parent, text string) admin.Operation {
	matching := func(req admin.Request) admin.Request {
		req.Query = url.Values{"search": {text}}
		return req
	}
	switch {
	case k == kindAdminToken && parent == "":
		return admin.ListOperatorTokens(nil)
	case k == kindAPIKey && parent == "":
		return admin.ListAPIKeys(nil)
	}
	return map[namedKind]admin.Operation{
		kindAdminToken:  admin.ListTenantTokens(parent, nil),
		kindAgent:       matching(admin.ListAgents(nil).Request),
		kindAPIKey:      applicationRequest("GET", nil, parent, "api-keys"),
		kindApplication: matching(applicationRequest("GET", nil)),
		kindClient:      matching(admin.ListClients(nil).Request),
		kindFactor:      admin.ListUserCredentials(parent, nil),
		kindGateway:     admin.ListGateways(nil),
		kindKey:         applicationRequest("GET", nil, parent, "keys"),
		kindTenant:      matching(admin.ListTenants(nil).Request),
		kindUser:        admin.ListUsers(&admin.ListUsersParams{Username: &text}),
	}[k]
}

// namedRecord holds the fields that identify a record of any namedKind.
type namedRecord struct {
	ID, Name       string
	ClientID       string `json:"client_id"`
	ClientName     string `json:"client_name"`
	DisplayName    string `json:"display_name"`
	KeyManager     string `json:"key_manager"`
	KeyType        string `json:"key_type"`
	ConsumerKey    string `json:"consumer_key"`
	OwnerName      string `json:"owner_name"`
	OwnerTenant    string `json:"owner_tenant"`
	SharedBy       string `json:"shared_by"`
	Application    string `json:"application"`
	SelfRegistered bool   `json:"self_registered"`
	ByDocument     bool   `json:"client_id_metadata_document"`
	Approved       bool
}

func (r namedRecord) hasName(kind namedKind, name string) bool {
	switch kind {
	case kindUser:
		return true // the server has compared it, by its rules for user names
	case kindKey:
		withManager := name
		if keyType, ok := strings.CutPrefix(name, builtInManager+"/"); ok {
			withManager = match.Resident + "/" + keyType
		}
		return strings.EqualFold(name, r.KeyType) || strings.EqualFold(withManager, r.KeyManager+"/"+r.KeyType) || name == r.ConsumerKey
	}
	return name == cmp.Or(r.Name, r.ClientName, r.DisplayName)
}

func (r namedRecord) hasRegisteredItself() bool {
	return (r.SelfRegistered || r.ByDocument) && !r.Approved
}

// isSelfNamed reports whether the name could pass for one that an administrator has chosen, although somebody outside the
// tenant has, or the developer whose key this client is.
func (r namedRecord) isSelfNamed() bool {
	return r.hasRegisteredItself() || r.ClientID != "" && r.Application != "" || r.SharedBy+r.OwnerTenant != ""
}

func (r namedRecord) String() string {
	switch owner := cmp.Or(r.OwnerTenant, r.SharedBy, r.OwnerName, r.KeyManager); {
	case r.hasRegisteredItself():
		return r.ID + " (registered itself)"
	case owner != "":
		return r.ID + " (of " + owner + ")"
	}
	return r.ID
}

// unmatchedName is the annotation of a command that says which of its names fits no record.
const unmatchedName = "unmatched name"

// explainNotFound replaces the server's most general 404, which does not say what is missing.
func explainNotFound(cmd *cobra.Command, err error) string {
	if codeOf(err) == "not_found" && strings.HasPrefix(err.Error(), "the record does not exist") {
		return cmp.Or(cmd.Annotations[unmatchedName], err.Error())
	}
	return err.Error()
}

// resolver finds the IDs for the names in one command line.
type resolver struct {
	cmd *cobra.Command
	io  console
	// isOptional is set for the commands that must work without a leader or an admin token.
	isOptional bool
}

// resolveNames replaces the names in the arguments and flags of cmd by IDs.
func resolveNames(cmd *cobra.Command, c console, args []string) (err error) {
	if cmd.Flag("token-file") == nil || cmd.HasSubCommands() {
		return nil
	}
	resolveBuiltIn(cmd, args)

	actsAsClient := cmd.Flag("client-secret") != nil && !cmd.Flags().Changed("user") // an administrator gets a test user's token
	r := resolver{cmd: cmd, io: c, isOptional: actsAsClient || cmd.Name() == "refusals"}
	if err := r.resolveSetting(kindTenant, "tenant", "KEYRAFT_TENANT"); err != nil {
		return err
	}
	if actsAsClient {
		return r.resolveSetting(kindClient, "client-id", "KEYRAFT_CLIENT_ID")
	}
	parent := ""
	for i, placeholder := range strings.Fields(cmd.Use)[1:] {
		if i >= len(args) {
			break
		}
		if args[i], err = r.resolve(namedKind(strings.Trim(placeholder, "[]")), parent, args[i]); err != nil {
			return err
		}
		parent = args[i]
	}
	for _, f := range givenFlags(cmd) {
		if err := r.resolveFlag(f); err != nil {
			return err
		}
	}
	return nil
}

func kindOfFlag(cmd *cobra.Command, name string) namedKind {
	top := strings.Fields(cmd.CommandPath())[1]
	if top == "audit" && name == "target" { // the log has the names of other kinds itself
		kinds := map[string]namedKind{"client": kindClient, "agent": kindAgent, "application": kindApplication, "gateway": kindGateway}
		return kinds[cmd.Flag("kind").Value.String()]
	}
	return kindsOfFlags[top][name]
}

func (r resolver) resolveSetting(kind namedKind, flag, variable string) error {
	text := fromFlag(r.cmd, r.io, flag, variable, "")
	id, err := r.resolve(kind, "", text)
	if err != nil {
		return err
	}
	if id != text {
		setValues(r.cmd.Flag(flag), []string{id})
	}
	return nil
}

func (r resolver) resolveFlag(f *pflag.Flag) error {
	if baseFlagName(f) == leaveOutFlag {
		return r.resolveLeftOut(f)
	}
	kind := kindOfFlag(r.cmd, baseFlagName(f))
	if kind == "" {
		return nil
	}
	values := valuesOf(f)
	for i, value := range values {
		end := locateName(baseFlagName(f), value)
		id, err := r.resolve(kind, "", value[:end])
		if err != nil {
			return fmt.Errorf("--%s: %w", f.Name, err)
		}
		values[i] = id + value[end:]
	}
	setValues(f, values)
	return nil
}

// locateName returns the length of the part at the start of a flag's value that names a record.
func locateName(flag, value string) int {
	condition, _, hasCondition := strings.Cut(value, "=")
	if flag == "client-rule" && hasCondition {
		return max(strings.LastIndexByte(condition, ':'), 0)
	}
	return len(value)
}

// resolve returns the ID that text stands for. Text that matches no name comes back as it is, for the server to judge.
func (r resolver) resolve(kind namedKind, parent, text string) (string, error) {
	if !r.mayBeName(kind, text) {
		return text, nil
	}

	a, err := r.connect(kind)
	if a == nil {
		return text, err
	}
	defer a.http.CloseIdleConnections()

	name, isExplicit := strings.CutPrefix(text, "@")
	found, isID, err := r.findNamed(a, kind, parent, text)
	if kind == kindApplication && !isID && looksAtSubscribers(r.cmd) {
		if len(found) > 0 && generatedID.MatchString(text) {
			r.cmd.PrintErrf("note: %s counts as an ID; for the application with this name, write @%[1]s\n", text)
		}
		found, err = a.addSubscribers(r.cmd.Context(), text, found, err)
	}

	canDoWithout := !isExplicit && (r.isOptional || isRefusedOrUnreachable(err))
	switch {
	case err != nil && canDoWithout:
		return text, nil
	case err != nil || isID:
		return text, err
	case len(found) == 0 && isExplicit:
		return "", fmt.Errorf("there is no %s named %q", kind.noun(), name)
	case len(found) == 0:
		if kind != kindUser && r.cmd.Annotations[unmatchedName] == "" {
			r.cmd.Annotations = map[string]string{unmatchedName: fmt.Sprintf("there is no %s with the name or ID %q", kind.noun(), text)}
		}
		return text, nil
	}

	if !isExplicit && !r.isOptional {
		if wasID, err := a.wasID(r.cmd.Context(), kind, text); err != nil {
			return "", err
		} else if wasID {
			r.cmd.PrintErrln(oneLine(fmt.Sprintf("note: %s is the ID of a deleted %s; for the one with this name, write @%[1]s", text, kind.noun())))
			return text, nil
		}
	}
	return r.chooseOne(kind, text, found)
}

func (r resolver) chooseOne(kind namedKind, text string, found []namedRecord) (string, error) {
	const maxShown = 20
	var candidates []string
	for _, record := range found[:min(len(found), maxShown)] {
		candidates = append(candidates, record.String())
	}
	switch {
	case len(found) > 1:
		return "", fmt.Errorf("%q is ambiguous: it fits %d %ss; give one of the IDs %s", text, len(found), kind.noun(), strings.Join(candidates, ", "))
	case found[0].isSelfNamed() && !strings.HasPrefix(text, "@"):
		return "", fmt.Errorf("only %s is named %q, and that name need not come from an administrator; if you mean it, give its ID or @%[2]s", found[0], text)
	case r.io.Interactive && kind != kindUser:
		r.cmd.PrintErrln(oneLine(fmt.Sprintf("%s is the %s %s", text, kind.noun(), found[0])))
	}
	return found[0].ID, nil
}

func (r resolver) mayBeName(kind namedKind, text string) bool {
	manager, _ := r.cmd.Flags().GetString("key-manager") // "" if there is no such flag
	switch {
	case strings.Trim(text, "@ ") == "" || kind.search("", text) == nil || match.LooksLikeAPIKey(text):
		return false
	case kind == kindClient:
		return manager == "" || manager == match.Resident
	case kind == kindTenant:
		return text != "default" && !state.TenantSlug([]byte(text))
	}
	return true
}

// connect returns nil if there is no admin token that may be sent.
func (r resolver) connect(kind namedKind) (*api, error) {
	a, err := newAPI(r.cmd, r.io)
	if err != nil {
		return nil, err
	}
	if err := a.findCredentials(r.cmd); err != nil || a.token.isEmpty() {
		return nil, err
	}
	if kind == kindTenant || kind == kindGateway || kind == kindAdminToken { // only the cluster lists these
		a.prefix = ""
	}
	if r.isOptional {
		a.io.RetryTimeout = 0
	}
	if r.cmd.Name() == "bench" { // it also measures other vendors' servers
		if a = a.onlyAt(a.nodes[0]); !a.hasAdminAPI(r.cmd.Context()) {
			return nil, nil
		}
	}
	return a, nil
}

func (a *api) hasAdminAPI(ctx context.Context) bool {
	anonymous := *a
	anonymous.token = secret{}
	anonymous.login = nil
	_, err := anonymous.send(ctx, admin.ListClients(nil))
	return codeOf(err) == "invalid_token"
}

// isRefusedOrUnreachable reports whether the command itself will either do without the lookup, or fail in the same way.
func isRefusedOrUnreachable(err error) bool {
	status := admin.StatusOf(err)
	return status < http.StatusInternalServerError && status != http.StatusTooManyRequests
}

// findNamed returns the records that have the name in text, unless text is an ID. An ID always wins, so that nobody
// can capture or block it by choosing a name.
func (r resolver) findNamed(a *api, kind namedKind, parent, text string) (found []namedRecord, isID bool, err error) {
	name := strings.TrimPrefix(text, "@")
	search := kind.search(parent, name).Untyped()
	if r.isOptional {
		search.Query.Set("consistency", "stale")
	}

	var similar []namedRecord
	err = a.eachItem(r.cmd.Context(), search, 0, func(item json.RawMessage) bool {
		var record namedRecord
		_ = json.Unmarshal(item, &record) // a field of another type is not one of those that we need
		record.ID = cmp.Or(record.ID, record.ClientID)
		if record.hasName(kind, name) {
			found = append(found, record)
		} else if strings.EqualFold(record.ID, text) {
			similar = append(similar, record)
		}
		isID = record.ID == text
		return !isID
	})
	if err != nil || isID || len(found) == 0 {
		return nil, isID, err
	}

	if kind == kindUser && name == text { // their list is searched only by name
		if _, err := a.send(r.cmd.Context(), admin.GetUser(text)); err == nil || !isRefusedOrUnreachable(err) {
			return nil, true, err
		}
	}
	return append(slices.Compact(found), similar...), false, nil // a gateway is listed once for each instance
}

// wasID reports whether text is the ID of a deleted record. A repeated command must not move on to a record that has
// this ID as its name.
func (a *api) wasID(ctx context.Context, kind namedKind, text string) (found bool, err error) {
	const shortestUserID, searchedDeletions = 22, 1000
	if kind == kindUser && len(text) < shortestUserID || kind == kindKey {
		return false, nil
	}

	if kind == kindClient || kind == kindAgent { // one that expired or went with its owner has no audit row, but a revocation
		if _, err := a.send(ctx, admin.PreviewRevocation(admin.RevocationRequest{ClientID: text})); err == nil {
			return true, nil
		}
	}

	deletions := admin.ListAudit(nil).Request
	deletions.Query = url.Values{"action": {"delete"}, "target": {text}}
	if kind == kindUser { // the target is the user's name
		deletions.Query = url.Values{"action": {"delete"}, "kind": {"user"}}
	}
	logged := cmp.Or(map[namedKind]string{kindAgent: "client", kindAdminToken: "tenant token", kindFactor: "credential"}[kind], kind.noun())
	err = a.eachItem(ctx, deletions, searchedDeletions, func(item json.RawMessage) bool {
		var row struct {
			Kind, Target string
			Before       struct{ ID string }
		}
		_ = json.Unmarshal(item, &row) // some other kinds have numbers as IDs
		found = strings.EqualFold(row.Kind, logged) && cmp.Or(row.Before.ID, row.Target) == text
		return !found
	})

	if status := admin.StatusOf(err); status == http.StatusForbidden || status == http.StatusNotFound {
		return false, nil // developers cannot read the log, but see only their own records
	}
	return found, err
}
