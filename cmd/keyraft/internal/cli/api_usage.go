package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/sdk/admin"
)

// usageSpans says how far back usage goes, by the length of its intervals.
var usageSpans = map[string]string{"hour": "48 hours", "day": "90 days", "month": "24 months"}

// usageFlags holds the flags of "keyraft usage".
type usageFlags struct {
	who         subscriberFlags
	by, keyType string
	deleted     deletedAPIFlag
}

// newUsageCommand builds "keyraft usage", which shows the calls of an API or of one subscription.
func newUsageCommand(dial dialer) *cobra.Command {
	var f usageFlags
	cmd := &cobra.Command{
		Use: "usage API", Short: "Show how much an API is called, and what is left of a quota", Args: requireArgs("API"),
		Long: `Show the served, failed, refused and throttled calls of an API, and its model tokens if it has any.
Times are in UTC, and intervals without calls are left out.

The API's developer sees all calls, and the sum for each subscriber. An application's developer
sees its own, with what is left of its quota and why its latest calls were refused.
For a bill, use "keyraft statement".`,
		Example: "  keyraft usage orders\n  keyraft usage orders --application Shop --by day",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := f.check(); err != nil {
				return err
			}
			answer, err := f.fetch(cmd.Context(), api, args[0])
			if err != nil {
				return err
			}
			return f.print(api, answer)
		}),
	}
	f.who.add(cmd)
	f.deleted.add(cmd)
	cmd.Flags().StringVar(&f.by, "by", "hour", "length of an interval: hour (for 48 hours), day (for 90 days) or month (for 24 months)")
	cmd.Flags().StringVar(&f.keyType, "key-type", "", "count only the calls of production or sandbox keys")
	addClientFlags(cmd)
	return cmd
}

func (f *usageFlags) namesSubscriber() bool { return f.who != subscriberFlags{} }

func (f *usageFlags) check() error {
	switch {
	case usageSpans[f.by] == "":
		return usage.Errorf("--by %q is not known; use hour, day or month", f.by)
	case !slices.Contains([]string{"", "PRODUCTION", "SANDBOX"}, strings.ToUpper(f.keyType)):
		return usage.Errorf("--key-type %q is not known; use production or sandbox", f.keyType)
	case f.namesSubscriber() && f.deleted != 0:
		return usage.Errorf("a deleted API has no subscriptions; leave out the subscriber, and find it in the table")
	case f.namesSubscriber():
		return f.who.check()
	}
	return nil
}

// fetch returns the usage of the subscription that the flags name, or else of the API. If that is not the caller's,
// it returns that of her only subscription to it.
func (f *usageFlags) fetch(ctx context.Context, a *api, name string) (json.RawMessage, error) {
	const mostSubscribers = "10000"
	query := url.Values{"by": {f.by}}
	if f.keyType != "" {
		query.Set("key_type", strings.ToUpper(f.keyType))
	}
	get := func(path string) (json.RawMessage, error) {
		return a.send(ctx, admin.Request{Method: http.MethodGet, Path: path + "/usage", Query: query})
	}

	missing := errNoSubscription
	if !f.namesSubscriber() {
		query.Set("limit", mostSubscribers)
		f.deleted.addTo(query)
		answer, err := get("/admin/v1/apis/" + admin.EscapeName(name))
		if f.deleted != 0 || !isForbidden(err) && admin.StatusOf(err) != http.StatusNotFound {
			return answer, err
		}
		query.Del("limit")
		missing = fmt.Errorf("you have no API %q, and no subscription to one", name)
	}

	found, err := a.findSubscriptions(ctx, f.who.buildFilter(name))
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0:
		if answer, err := f.fetchAtOpenAPI(ctx, a, name, query); answer != nil || err != nil {
			return answer, err
		}
		return nil, missing
	case len(found) > 1:
		return nil, errors.New("several of your applications have subscribed to it; name one with --application")
	}
	return get(found[0].collection + "/" + url.PathEscape(found[0].ID))
}

// fetchAtOpenAPI returns the usage of the caller's application at an API that it calls without a subscription, or nil.
func (f *usageFlags) fetchAtOpenAPI(ctx context.Context, a *api, name string, query url.Values) (json.RawMessage, error) {
	if f.who.clientID != "" {
		return nil, nil
	}
	ids := []string{f.who.application}
	if f.who.application == "" {
		own, err := a.list(ctx, applicationRequest("GET", nil), maxOwnApplications)
		if err != nil || len(own) == maxOwnApplications {
			return nil, ignoreRefusal(err)
		}
		ids = make([]string, len(own))
		for i, item := range own {
			var app struct{ ID string }
			if err := json.Unmarshal(item, &app); err != nil {
				return nil, err
			}
			ids[i] = app.ID
		}
	}

	var found []json.RawMessage
	query.Set("api", name)
	for _, id := range ids {
		request := applicationRequest("GET", nil, id, "open-api-usage")
		request.Query = query
		items, err := a.list(ctx, request, 0)
		if ignoreRefusal(err) != nil {
			return nil, err
		}
		found = append(found, items...)
	}

	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, errors.New("several of your applications have called it; name one with --application")
}

// maxOwnApplications is more than one developer has. An administrator sees all, and must name one.
const maxOwnApplications = 200

func ignoreRefusal(err error) error {
	if isForbidden(err) || admin.StatusOf(err) == http.StatusNotFound {
		return nil
	}
	return err
}

// usageReport is the usage of an API or of a subscription.
type usageReport struct {
	Total                                    admin.UsageFigures
	Others                                   map[string]json.RawMessage // only an API has others
	Intervals, Subscribers, Limits, Refusals []json.RawMessage
	Plan                                     json.RawMessage
	MoreSubscribers                          int `json:"more_subscribers"`
}

var (
	callColumns = []column{
		{"SERVED", "served", nil}, {"FAILED", "failed", nil}, {"REFUSED", "refused", nil}, {"THROTTLED", "throttled", nil},
	}
	modelTokenColumns = []column{{"MODEL TOKENS", "model_tokens", nil}, {"ESTIMATED", "estimated_tokens", nil}}
	subscriberColumns = []column{
		{"APPLICATION", "application_name", nil}, {"APPLICATION ID", "application", nil},
		{"CLIENT ID", "client_id", nil}, {"KEY MANAGER", "key_manager", nil},
	}
	modelColumns = []column{
		{"MODEL", "model", nil}, {"INPUT", "input_tokens", nil}, {"OUTPUT", "output_tokens", nil}, {"CACHED", "cached_tokens", nil},
	}
	limitColumns = []column{
		{"KIND", "kind", nil}, {"KEYS", "key_type", nil}, {"LIMIT", "limit", nil}, {"PER", "per", nil}, {"USED", "used", nil},
		{"LEFT", "remaining", nil}, {"RESETS", "resets_at", formatUnixTime}, {"COUNT OF", "count_of", nil},
	}
	latestRefusalColumns = []column{
		{"LAST REFUSED", "at", formatUnixTime}, {"KEYS", "key_type", nil}, {"REASON", "reason", nil}, {"MESSAGE", "message", nil},
	}
)

func hasNoCalls(row json.RawMessage) bool {
	var figures plans.Figures
	return json.Unmarshal(row, &figures) == nil && figures == plans.Figures{}
}

// listModels returns a row for each model, and the one for all others last.
func (r *usageReport) listModels() (rows []json.RawMessage) {
	models := r.Total.Models
	if len(models) > 0 && models[0].Model == plans.OtherModels {
		others := models[0]
		others.Model = "(other models)"
		models = slices.Concat(models[1:], []admin.ModelUsage{others})
	}

	for _, use := range models {
		row, _ := json.Marshal(use) // numbers and strings always marshal
		rows = append(rows, row)
	}
	return rows
}

func (f *usageFlags) print(a *api, answer json.RawMessage) error {
	if a.out.json {
		return a.out.printJSON(answer)
	}
	var r usageReport
	if err := json.Unmarshal(answer, &r); err != nil {
		return fmt.Errorf("the response has no usage: %w", err)
	}

	if r.Others != nil {
		r.Others["application_name"] = json.RawMessage(`"(all other callers)"`)
		if others, err := json.Marshal(r.Others); err == nil && !hasNoCalls(others) {
			r.Subscribers = append(r.Subscribers, others)
		}
	}
	if r.MoreSubscribers > 0 {
		a.io.warn(fmt.Sprintf("%d subscribers with fewer calls are left out.", r.MoreSubscribers))
	}
	figureColumns := callColumns
	if r.Total.ModelTokens > 0 {
		figureColumns = slices.Concat(callColumns, modelTokenColumns)
	}
	tokenColumns := modelColumns
	if slices.ContainsFunc(r.Total.Models, func(use admin.ModelUsage) bool { return use.CacheWriteTokens != nil }) {
		tokenColumns = slices.Concat(modelColumns, []column{{"CACHE WRITES", "cache_write_tokens", nil}})
	}
	var plan []json.RawMessage
	if r.Plan != nil {
		plan = append(plan, r.Plan)
	}
	if len(r.Limits) > 0 && countsForEachUser(r.Plan) {
		a.io.warn("Each user has a count of her own. What is left here is that of the tokens without a user.")
	}

	intervalColumns := slices.Concat([]column{{"START", "start", formatUnixTime}}, figureColumns)
	err := a.out.printTable(slices.DeleteFunc(r.Intervals, hasNoCalls), intervalColumns, "no calls in the last "+usageSpans[f.by])
	if err != nil {
		return err
	}
	for _, table := range []struct {
		rows    []json.RawMessage
		columns []column
	}{
		{r.listModels(), tokenColumns},
		{r.Subscribers, slices.Concat(subscriberColumns, figureColumns)},
		{plan, slices.Concat([]column{{"PLAN", "name", nil}}, limitsOfPlanColumns)},
		{r.Limits, limitColumns},
		{r.Refusals, latestRefusalColumns},
	} {
		if len(table.rows) == 0 {
			continue
		}
		if err := a.out.write("\n"); err != nil {
			return err
		}
		if err := a.out.printTable(table.rows, table.columns, ""); err != nil {
			return err
		}
	}
	return nil
}
