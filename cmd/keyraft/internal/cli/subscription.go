package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/sdk/admin"
)

// requestsPath is where the developers of applications ask for subscriptions.
const requestsPath = "/devportal/v1/subscriptions"

var errNoSubscription = errors.New("there is no such subscription, or it is not yours; 'keyraft subscription list' shows those that are")

// newSubscriptionCommand builds "keyraft subscription", which manages who may call an API.
func newSubscriptionCommand(dial dialer) *cobra.Command {
	cmd := newParentCommand("subscription", "Decide or ask who may call an API", "  keyraft subscription list --state requested",
		newSubscriptionCreateCommand(dial), newSubscriptionRequestCommand(dial), newSubscriptionApproveCommand(dial),
		newSubscriptionDeclineCommand(dial), newSubscriptionUpdateCommand(dial), newSubscriptionUnblockCommand(dial),
		newSubscriptionResetCommand(dial),
		newSubscriptionBlockCommand(dial), newSubscriptionDeleteCommand(dial), newSubscriptionListCommand(dial),
		newSubscriptionGetCommand(dial))
	cmd.Long = `A subscription lets an application, or a client that has none, call an API. It gives the
application's keys the API's scopes: by default all that are not assigned_only. An approved
one gets a later scope only if the write that brings it has --grant-new-scopes.

The API's developer or an administrator creates it, approves or declines a request, updates
what is granted, and blocks, unblocks or deletes it. The application's developer requests it,
and can delete it unless it is blocked.`
	addClientFlags(cmd)
	return cmd
}

// subscriberFlags holds the flags that name an application or a client.
type subscriberFlags struct{ application, clientID, manager string }

func (f *subscriberFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.application, "application", "", "name or ID of the application (application)")
	cmd.Flags().StringVar(&f.clientID, "client-id", "", "client that belongs to no application (client_id)")
	cmd.Flags().StringVar(&f.manager, "key-manager", "", "key manager of that client; defaults to the built-in one (key_manager)")
}

func (f *subscriberFlags) check() error {
	switch {
	case (f.application == "") == (f.clientID == ""):
		return usage.Errorf("give either --application or --client-id")
	case f.application != "" && f.manager != "":
		return usage.Errorf("an application's subscription covers its keys at every key manager; leave --key-manager out")
	}
	return nil
}

func (f *subscriberFlags) buildFilter(api string) admin.ListSubscriptionsParams {
	return admin.ListSubscriptionsParams{API: api, Application: f.application, ClientID: f.clientID, KeyManager: f.manager}
}

// subscriptionChange is a command about one subscription.
type subscriptionChange struct {
	*api
	filter   admin.ListSubscriptionsParams
	stored   *visibleSubscription // nil if there is none
	plan     *string              // nil without --plan
	pairs    []string             // of --set
	versions string               // the query parameter for --this-version or --all-versions, or ""
}

// newSubscriptionChangeCommand builds a command that looks a subscription up, and then calls change.
func newSubscriptionChangeCommand(dial dialer, verb, short string, change func(context.Context, subscriptionChange) error) *cobra.Command {
	var who subscriberFlags
	cmd := &cobra.Command{
		Use: verb + " API", Short: short, Args: requireArgs("API"),
		Example: "  keyraft subscription " + verb + " orders --application Shop\n" +
			"  keyraft subscription " + verb + " orders --client-id batch --key-manager keycloak",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := who.check(); err != nil {
				return err
			}

			x := subscriptionChange{api: api, filter: who.buildFilter(args[0])}
			found, err := api.findSubscriptions(cmd.Context(), x.filter)
			if err != nil {
				return err
			}
			if len(found) > 0 {
				x.stored = &found[0]
			}

			if cmd.Flags().Changed("plan") {
				x.plan = new(cmd.Flag("plan").Value.String())
			}
			if set := cmd.Flag("set"); set != nil {
				x.pairs = valuesOf(set)
			}
			x.versions = chooseVersions(cmd)
			return change(cmd.Context(), x)
		}),
	}

	who.add(cmd)
	return cmd
}

// write is runReviewed for the versions that the user has chosen.
func (x subscriptionChange) write(ctx context.Context, r admin.Request, question string, show view) error {
	if x.versions != "" {
		query := url.Values{x.versions: {"true"}}
		maps.Copy(query, r.Query)
		r.Query = query
	}
	return x.runReviewed(ctx, r, question, show)
}

// buildDecision returns the request that creates or changes the subscription. An empty state or key type stays as it is.
func (x subscriptionChange) buildDecision(state, keyType string, scopes scopeFlags) admin.Request {
	var all *bool
	if scopes.all {
		all = new(true)
	}
	if x.stored != nil {
		decision := admin.SubscriptionDecision{State: state, KeyType: keyType, Scopes: scopes.list(), AllScopes: all}
		r := admin.DecideSubscription(x.stored.ID, nil, decision).Request
		if state != "blocked" {
			r.IfMatch = x.stored.etag()
		}
		return r
	}
	return admin.CreateSubscription(nil, admin.SubscriptionMembers{
		API: x.filter.API, Application: x.filter.Application, ClientID: x.filter.ClientID, KeyManager: x.filter.KeyManager,
		State: state, KeyType: keyType, Scopes: scopes.list(), AllScopes: all,
	}).Request
}

// addMembers adds the members of --plan and --set to a decision.
func (x subscriptionChange) addMembers(r admin.Request) (admin.Request, error) {
	if x.plan == nil && len(x.pairs) == 0 {
		return r, nil
	}

	body := map[string]any{}
	if err := convertJSON(r.Body, &body); err != nil {
		return r, err
	}
	if x.plan != nil {
		body["plan"] = *x.plan // the typed body would leave "" out
	}
	r.Body = body
	return r, setFields(body, x.pairs, admin.SubscriptionDecision{}, "plan=gold")
}

func addPlanFlag(cmd *cobra.Command) {
	cmd.Flags().String("plan", "", `one of the API's plans, or "" to follow its default (plan)`)
}

// scopeFlags holds the flags that choose a subscription's scopes.
type scopeFlags struct {
	names []string // nil without the flag
	all   bool
}

func (f *scopeFlags) add(cmd *cobra.Command) {
	// Its help names no field, which would make it add to the stored list in an update. "Read only" would then take nothing away.
	cmd.Flags().StringSliceVar(&f.names, "scope", nil, `give only these of the API's scopes, or none with ""`)
	cmd.Flags().BoolVar(&f.all, "all-scopes", false, "give all that the API has now and are not assigned_only, as a new subscription does (all_scopes)")
	cmd.MarkFlagsMutuallyExclusive("scope", "all-scopes")
}

func (f *scopeFlags) isSet() bool { return f.names != nil || f.all }

// list also takes names that are separated by spaces, as in a scope parameter.
func (f *scopeFlags) list() []string {
	if f.names == nil {
		return nil
	}
	return append([]string{}, strings.Fields(strings.Join(f.names, " "))...)
}

// keyTypeFlag holds --key-type, which takes its values in any case.
type keyTypeFlag struct{ text string }

func (f *keyTypeFlag) add(cmd *cobra.Command, value, help string) {
	cmd.Flags().StringVar(&f.text, "key-type", value, help+" (key_type)")
}

func (f *keyTypeFlag) value() string { return strings.ToUpper(f.text) }

func newSubscriptionCreateCommand(dial dialer) *cobra.Command {
	var keyType keyTypeFlag
	var scopes scopeFlags
	cmd := newSubscriptionChangeCommand(dial, "create", "Let an application or a client call an API",
		func(ctx context.Context, x subscriptionChange) error {
			switch {
			case x.stored == nil:
			case x.stored.State == "blocked":
				return errors.New("the subscription exists and is blocked; 'keyraft subscription unblock' lifts that")
			case x.stored.State != "active":
			case x.stored.KeyType != keyType.value(), scopes.isSet(), x.plan != nil, len(x.pairs) > 0:
				return errors.New("the subscription exists; 'keyraft subscription update' changes what it grants")
			default:
				return asObject(x.api, x.stored.raw)
			}

			if x.stored != nil {
				scopes.all = scopes.names == nil // whatever its request asks for
			}
			r, err := x.addMembers(x.buildDecision("active", keyType.value(), scopes))
			if err != nil {
				return err
			}
			return x.runReviewed(ctx, r, "", asObject)
		})
	addPlanFlag(cmd)
	scopes.add(cmd)
	cmd.Flags().StringArray("set", nil, setHelp)
	keyType.add(cmd, "PRODUCTION", "SANDBOX, or PRODUCTION, which covers sandbox keys too")
	return cmd
}

func newSubscriptionRequestCommand(dial dialer) *cobra.Command {
	var application, message string
	var keyType keyTypeFlag
	var scopes scopeFlags
	cmd := &cobra.Command{
		Use: "request API", Short: "Ask for a subscription of your application", Args: requireArgs("API"),
		Long: `Ask for a subscription of your application. It is active at once if the API allows
self-service, and otherwise waits for an approval. If it covers only the sandbox, ask again
without --key-type for production. Ask again with --scope for further scopes.`,
		Example: "  keyraft subscription request orders --application Shop --key-type sandbox",
		RunE: runRequest(dial, func(_ *cobra.Command, args []string) (admin.Operation, error) {
			if application == "" {
				return nil, usage.Errorf("--application is missing; name the application that will call the API")
			}
			body := map[string]any{"api": args[0], "application": application, "key_type": keyType.value(), "message": message}
			if scopes.names != nil {
				body["scopes"] = scopes.list()
			}
			return admin.Request{Method: http.MethodPost, Path: requestsPath, Body: body}, nil
		}, asObject),
	}
	cmd.Flags().StringVar(&application, "application", "", "name or ID of the application (application)")
	cmd.Flags().StringVar(&message, "message", "", "tell the API's developer what you need it for (message)")
	keyType.add(cmd, "PRODUCTION", "SANDBOX, or PRODUCTION, which covers sandbox keys too")
	cmd.Flags().StringSliceVar(&scopes.names, "scope", nil, "ask for these of the API's scopes; by default for all that are not assigned_only (scopes)")
	return cmd
}

// formatRequester returns a subscription's requester as "Ann Lee (ann) <ann@example.com>", or "" if it has none.
func formatRequester(raw json.RawMessage) string {
	var who admin.Requester
	_ = json.Unmarshal(raw, &who) // it may be missing
	text := cmp.Or(who.Username, who.ClientID)
	if who.Name != "" {
		text = fmt.Sprintf("%s (%s)", who.Name, text)
	}
	if who.Email != "" && who.Email != who.Username {
		text += " <" + who.Email + ">"
	}
	return text
}

func newSubscriptionResetCommand(dial dialer) *cobra.Command {
	return newSubscriptionChangeCommand(dial, "reset", "Give a subscriber the whole limits of its plan again; its usage stays",
		func(ctx context.Context, x subscriptionChange) error {
			if x.stored == nil {
				return errNoSubscription
			}
			return x.run(ctx, admin.ResetSubscriptionCount(x.stored.ID), asResult("the count starts again at zero"))
		})
}

func newSubscriptionBlockCommand(dial dialer) *cobra.Command {
	var wait waitFlags
	cmd := newSubscriptionChangeCommand(dial, "block", "Keep an application or a client from an API, even an open one",
		func(ctx context.Context, x subscriptionChange) (err error) {
			if x.stored != nil && x.stored.State != "blocked" && x.filter.Application != "" {
				x.stored = nil // a new block replaces it, even if the developer withdraws it meanwhile
			}
			r := x.buildDecision("blocked", "", scopeFlags{})
			if r.Query, err = wait.buildQuery(); err != nil {
				return err
			}
			return x.write(ctx, r, "", failIfVersionIsLeft(wait.asReceiptOr("blocked")))
		})
	cmd.Long = cmd.Short + ". The block holds for all versions of the API, also later ones."
	addThisVersionFlag(cmd, "block it only at this version of the API")
	wait.add(cmd)
	return cmd
}

func newSubscriptionDeleteCommand(dial dialer) *cobra.Command {
	var wait waitFlags
	cmd := newSubscriptionChangeCommand(dial, "delete", "End a subscription, or withdraw a request",
		func(ctx context.Context, x subscriptionChange) error {
			query, err := wait.buildQuery()
			if err != nil {
				return err
			}
			if x.stored == nil {
				return errNoSubscription
			}

			consequence := "Unless the API is open, it refuses this caller at once."
			if x.stored.State == "blocked" {
				consequence = "This lifts the block: the caller can ask again, and an open API admits it at once."
			}
			r := admin.Request{Method: http.MethodDelete, Path: x.stored.collection + "/" + url.PathEscape(x.stored.ID), Query: query}
			r.IfMatch = x.stored.etag()
			x.warnOfOtherVersions(ctx)
			return x.write(ctx, r, consequence, wait.asReceiptOr("deleted"))
		})
	addAllVersionsFlag(cmd, "end it at every version of the API")
	wait.add(cmd)
	return cmd
}

func newSubscriptionGetCommand(dial dialer) *cobra.Command {
	return newSubscriptionChangeCommand(dial, "get", "Show one subscription", func(_ context.Context, x subscriptionChange) error {
		if x.stored == nil {
			return errNoSubscription
		}
		return asObject(x.api, x.stored.raw)
	})
}

func newSubscriptionListCommand(dial dialer) *cobra.Command {
	var who subscriberFlags
	var name, state string
	cmd := &cobra.Command{
		Use: "list", Short: "List the subscriptions to your APIs and of your applications", Args: requireArgs(),
		Example: "  keyraft subscription list --state requested\n  keyraft subscription list --application Shop",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			if err := who.check(); err != nil && who != (subscriberFlags{}) {
				return err
			}
			if !slices.Contains([]string{"", "requested", "declined", "active", "blocked"}, state) {
				return usage.Errorf("--state %q is not known; use requested, declined, active or blocked", state)
			}

			filter := who.buildFilter(name)
			filter.State = state
			found, err := api.findSubscriptions(cmd.Context(), filter)
			if err != nil {
				return err
			}

			var items []json.RawMessage
			for _, s := range found {
				item, err := s.formatRow(api.out.json)
				if err != nil {
					return err
				}
				items = append(items, item)
			}
			columns := []column{
				{"API", "api", nil}, {"APPLICATION", "application_name", nil}, {"APPLICATION ID", "application", nil},
				{"CLIENT ID", "client_id", nil}, {"KEY MANAGER", "key_manager", nil}, {"STATE", "state", nil}, {"KEY TYPE", "key_type", nil},
				{"PRODUCTION REQUESTED", "production_requested", nil}, {"SCOPES", "scopes", nil}, {"SCOPES REQUESTED", "requested_scopes", nil},
				{"SCOPES MISSING", "missing_scopes", nil}, {"NOT BLOCKED AT", "not_blocked_at", nil},
				{"REQUESTER", "requester", func(raw json.RawMessage) string { return oneLine(cmp.Or(formatRequester(raw), "-")) }},
				{"PLAN", "effective_plan", formatPlanName}, {"MESSAGE", "message", nil}, {"REASON", "reason", nil},
			}
			if state == "requested" { // for approve --generation
				columns = append(columns, column{"GENERATION", "generation", nil})
			}
			return api.out.printTable(items, columns, "no such subscriptions")
		}),
	}

	who.add(cmd)
	cmd.Flags().StringVar(&name, "api", "", "show only the subscriptions to this API")
	cmd.Flags().StringVar(&state, "state", "", "show only those that are requested, declined, active or blocked; requested includes requests for production or more scopes")
	return cmd
}

// visibleSubscription is a subscription that the caller may see.
type visibleSubscription struct {
	ID, API, State      string
	KeyType             string `json:"key_type"`
	ProductionRequested bool   `json:"production_requested"`
	Scopes              []string
	RequestedScopes     []string                         `json:"requested_scopes"`
	MissingScopes       []struct{ Scope, Reason string } `json:"missing_scopes"`
	RequestChanged      bool                             `json:"request_changed"`
	Generation          uint64
	Requester           json.RawMessage
	Message             string

	collection string // decisionsPath or requestsPath
	raw        json.RawMessage
}

// formatRow returns the subscription for a list. In a table, it has the scopes that its holder can get, and the others with a reason.
func (s *visibleSubscription) formatRow(isJSON bool) (json.RawMessage, error) {
	if isJSON || len(s.MissingScopes) == 0 {
		return s.raw, nil
	}
	var row map[string]any
	if err := convertJSON(s.raw, &row); err != nil {
		return nil, err
	}

	scopes := slices.Clone(s.Scopes)
	var missing []string
	for _, m := range s.MissingScopes {
		scopes = slices.DeleteFunc(scopes, func(name string) bool { return name == m.Scope })
		missing = append(missing, m.Scope+" ("+strings.ReplaceAll(m.Reason, "_", " ")+")")
	}
	row["scopes"] = scopes
	row["missing_scopes"] = missing
	return json.Marshal(row)
}

func (s *visibleSubscription) isWaiting() bool {
	return s.State == "requested" || s.ProductionRequested || len(s.RequestedScopes) > 0
}

// describeRequest says who asks for what. It names the person, because anybody can choose an application's name.
func (s *visibleSubscription) describeRequest() string {
	var wishes []string
	scopes := s.RequestedScopes
	switch {
	case s.State == "requested":
		wishes = append(wishes, strings.ToLower(s.KeyType)+" keys")
		scopes = s.Scopes
	case s.ProductionRequested:
		wishes = append(wishes, "production keys")
	}
	if len(scopes) > 0 {
		wishes = append(wishes, "the scopes "+strings.Join(scopes, " "))
	}

	text := oneLine("It asks for " + strings.Join(wishes, " and ") + ".")
	if who := formatRequester(s.Requester); who != "" {
		text += "\n" + oneLine(strings.TrimSuffix("The request is from "+who+": "+s.Message, ": "))
	}
	return text
}

// etag returns the If-Match for a change that would lift a block, if somebody has set one since s was read.
func (s *visibleSubscription) etag() string { return fmt.Sprintf(`"%d"`, s.Generation) }

// findSubscriptions returns the subscriptions about which the caller decides, and then the others of her applications.
func (a *api) findSubscriptions(ctx context.Context, filter admin.ListSubscriptionsParams) (found []visibleSubscription, err error) {
	seen := map[string]bool{}
	collect := func(list admin.Request) error {
		return a.eachItem(ctx, list, 0, func(item json.RawMessage) bool {
			s := visibleSubscription{collection: list.Path, raw: item}
			_ = json.Unmarshal(item, &s) // the table reports what is no object
			countsAsRequest := filter.State == "requested" && s.isWaiting()
			inState := filter.State == "" || s.State == filter.State || countsAsRequest
			if !seen[s.ID] && inState && cmp.Or(filter.API, s.API) == s.API {
				found = append(found, s)
				seen[s.ID] = true
			}
			return true
		})
	}

	refusal := collect(admin.ListSubscriptions(&filter).Request)
	if refusal != nil && !isForbidden(refusal) || filter.ClientID != "" {
		return found, refusal
	}
	if _, err := a.list(ctx, admin.ListGroups(nil), 1); !isForbidden(err) { // an administrator has seen them all
		if refusal != nil {
			return found, refusal
		}
		return found, err
	}

	applications, err := a.list(ctx, applicationRequest("GET", nil), 0)
	if isForbidden(err) {
		return found, refusal
	}
	if err != nil {
		return found, err
	}
	for _, item := range applications {
		var app struct{ ID string }
		if err := json.Unmarshal(item, &app); err != nil {
			return found, err
		}
		if cmp.Or(filter.Application, app.ID) != app.ID {
			continue
		}
		requests := admin.Request{Method: http.MethodGet, Path: requestsPath, Query: url.Values{"application": {app.ID}}}
		if err := collect(requests); err != nil {
			return found, err
		}
	}
	return found, nil
}

func isForbidden(err error) bool { return admin.StatusOf(err) == http.StatusForbidden }

// looksAtSubscribers reports whether the command may mean an application that the caller knows only from a subscription.
func looksAtSubscribers(cmd *cobra.Command) bool {
	return cmd.CommandPath() == "keyraft usage" || cmd.Flags().Changed(leaveOutFlag) ||
		cmd.Parent().Name() == "subscription" && cmd.Name() != "request"
}

// generatedID matches the ID of an application.
var generatedID = lazyregexp.New(`^a[a-z2-7]{16}$`)

// addSubscribers adds the subscribers with the name in text to own, which are the caller's applications of that name, unless
// looking for those has failed with ownErr. An API developer sees the applications of others only there. So she cannot see
// whether text is the ID of another one, and it counts as an ID if it looks like one.
func (a *api) addSubscribers(ctx context.Context, text string, own []namedRecord, ownErr error) ([]namedRecord, error) {
	if ownErr != nil && !isForbidden(ownErr) || generatedID.MatchString(text) {
		return nil, ownErr
	}
	name, byID := strings.TrimPrefix(text, "@"), map[string]namedRecord{}
	err := a.eachItem(ctx, admin.ListSubscriptions(&admin.ListSubscriptionsParams{Search: name}), 0, func(item json.RawMessage) bool {
		var s admin.Subscription
		if json.Unmarshal(item, &s) == nil && s.ApplicationName == name {
			byID[s.Application] = namedRecord{ID: s.Application, OwnerTenant: s.SharedBy}
		}
		return true
	})
	if isForbidden(err) {
		return own, ownErr
	}
	if err != nil {
		return nil, fmt.Errorf("look for the application among the subscribers: %w", err)
	}
	for _, record := range own {
		byID[record.ID] = record
	}
	return slices.SortedFunc(maps.Values(byID), func(a, b namedRecord) int { return strings.Compare(a.ID, b.ID) }), nil
}
