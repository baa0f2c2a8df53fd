package cli

import (
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// usageSpans says how far back usage goes, by the length of its intervals.
var usageSpans = map[string]string{"hour": "48 hours", "day": "90 days", "month": "24 months"}

// usageFlags holds the flags of "keyraft usage".
type usageFlags struct {
	who                    subscriberFlags
	by, keyType            string
	isCSV, onlySubscribers bool
}

// newUsageCommand builds "keyraft usage", which shows the calls of an API or of one subscription.
func newUsageCommand(dial dialer) *cobra.Command {
	var f usageFlags
	cmd := &cobra.Command{
		Use: "usage API", Short: "Show how much an API is called, and what is left of a quota", Args: requireArgs("API"),
		Long: `Show the accepted, refused and throttled calls of an API, and its model tokens. Times are in UTC.

The API's developer sees all calls, and the sum for each subscriber. An application's developer
sees those of her subscription, with what is left of its quota and why its latest calls were refused.
The table leaves out intervals without calls, while CSV has them all.`,
		Example: "  keyraft usage orders\n  keyraft usage orders --application Shop --by day\n" +
			"  keyraft usage orders --application Shop --by month --csv > shop.csv",
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := f.check(api.out); err != nil {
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
	cmd.Flags().StringVar(&f.by, "by", "hour", "length of an interval: hour (for 48 hours), day (for 90 days) or month (for 24 months)")
	cmd.Flags().StringVar(&f.keyType, "key-type", "", "count only the calls of production or sandbox keys")
	cmd.Flags().BoolVar(&f.isCSV, "csv", false, "print the intervals as CSV, or with --subscribers the subscribers")
	cmd.Flags().BoolVar(&f.onlySubscribers, "subscribers", false, "print only the sum of the last 48 hours for each subscriber")
	addClientFlags(cmd)
	return cmd
}

func (f *usageFlags) namesSubscriber() bool { return f.who != subscriberFlags{} }

func (f *usageFlags) check(out printer) error {
	switch {
	case usageSpans[f.by] == "":
		return usage.Errorf("--by %q is not known; use hour, day or month", f.by)
	case !slices.Contains([]string{"", "PRODUCTION", "SANDBOX"}, strings.ToUpper(f.keyType)):
		return usage.Errorf("--key-type %q is not known; use production or sandbox", f.keyType)
	case f.isCSV && out.json:
		return usage.Errorf("give either --csv or --output json")
	case f.namesSubscriber() && f.onlySubscribers:
		return usage.Errorf("--subscribers lists them all; leave it out to see one")
	case f.onlySubscribers && f.by != "hour":
		return usage.Errorf("--subscribers would add up all %s; for a row per %s, name one subscriber: --application NAME --by %[2]s --csv",
			usageSpans[f.by], f.by)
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
		answer, err := get("/admin/v1/apis/" + admin.EscapeName(name))
		if isNotHers := isForbidden(err) || admin.StatusOf(err) == http.StatusNotFound; !isNotHers || f.onlySubscribers {
			return answer, err
		}
		query.Del("limit")
		missing = fmt.Errorf("you have no API %q, and no subscription to one", name)
	}
	found, err := a.findSubscriptions(ctx, f.who.buildFilter(name))
	switch {
	case err != nil || len(found) == 0:
		return nil, cmp.Or(err, missing)
	case len(found) > 1:
		return nil, errors.New("several of your applications have subscribed to it; name one with --application")
	}
	return get(found[0].collection + "/" + url.PathEscape(found[0].ID))
}

// usageReport is the usage of an API or of a subscription.
type usageReport struct {
	Others                                   map[string]json.RawMessage // only an API has others
	Intervals, Subscribers, Limits, Refusals []json.RawMessage
	Plan                                     json.RawMessage
	MoreSubscribers                          int `json:"more_subscribers"`
}

var (
	figureColumns = []column{
		{"ACCEPTED", "accepted", nil}, {"REFUSED", "refused", nil}, {"THROTTLED", "throttled", nil},
		{"MODEL TOKENS", "model_tokens", nil}, {"ESTIMATED", "estimated_tokens", nil},
	}
	intervalColumns   = slices.Concat([]column{{"START", "start", formatUnixTime}}, figureColumns)
	subscriberColumns = slices.Concat([]column{
		{"APPLICATION", "application_name", nil}, {"APPLICATION ID", "application", nil},
		{"CLIENT ID", "client_id", nil}, {"KEY MANAGER", "key_manager", nil},
	}, figureColumns)
	limitColumns = []column{
		{"KIND", "kind", nil}, {"KEYS", "key_type", nil}, {"LIMIT", "limit", nil}, {"PER", "per", nil}, {"USED", "used", nil},
		{"LEFT", "remaining", nil}, {"RESETS", "resets_at", formatUnixTime},
	}
	latestRefusalColumns = []column{
		{"LAST REFUSED", "at", formatUnixTime}, {"KEYS", "key_type", nil}, {"REASON", "reason", nil}, {"MESSAGE", "message", nil},
	}
)

func hasNoCalls(row json.RawMessage) bool {
	var figures admin.UsageFigures
	return json.Unmarshal(row, &figures) == nil && figures == admin.UsageFigures{}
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
	if r.MoreSubscribers > 0 && (f.onlySubscribers || !f.isCSV) {
		a.io.warn(fmt.Sprintf("%d subscribers with fewer calls are left out.", r.MoreSubscribers))
	}
	noCalls := "no calls in the last " + usageSpans[f.by]
	switch {
	case f.isCSV && f.onlySubscribers:
		return a.out.printCSV(r.Subscribers, subscriberColumns)
	case f.isCSV:
		return a.out.printCSV(r.Intervals, intervalColumns)
	case f.onlySubscribers:
		return a.out.printTable(r.Subscribers, subscriberColumns, noCalls)
	}
	err := a.out.printTable(slices.DeleteFunc(r.Intervals, hasNoCalls), intervalColumns, noCalls)
	addTable := func(rows []json.RawMessage, columns []column) {
		if len(rows) > 0 {
			err = cmp.Or(err, a.out.write("\n"), a.out.printTable(rows, columns, ""))
		}
	}
	addTable(r.Subscribers, subscriberColumns)
	if r.Plan != nil {
		addTable([]json.RawMessage{r.Plan}, slices.Concat([]column{{"PLAN", "name", nil}}, limitsOfPlanColumns))
	}
	addTable(r.Limits, limitColumns)
	addTable(r.Refusals, latestRefusalColumns)
	return err
}

// printCSV prints items as CSV (RFC 4180), with the names of their JSON fields in the first line.
func (p printer) printCSV(items []json.RawMessage, columns []column) error {
	records := make([][]string, 1, len(items)+1)
	for _, c := range columns {
		records[0] = append(records[0], c.field)
	}
	for _, item := range items {
		var members map[string]json.RawMessage
		if err := json.Unmarshal(item, &members); err != nil {
			return fmt.Errorf("the response contains an item that is not an object: %w", err)
		}
		var record []string
		for _, c := range columns {
			text := formatCell(members[c.field])
			if c.show != nil {
				text = c.show(members[c.field])
			}
			if members[c.field] == nil {
				text = ""
			} else if strings.IndexAny(strings.TrimSpace(text), "=+-@") == 0 {
				text = "'" + text // strangers name applications, and a spreadsheet would run a formula
			}
			record = append(record, text)
		}
		records = append(records, record)
	}
	if err := csv.NewWriter(p.w).WriteAll(records); err != nil {
		return fmt.Errorf("write the result: %w", err)
	}
	return nil
}
