package counts

import (
	"cmp"
	"context"
	"encoding/csv"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/internal/subscription"
	"github.com/keyraft/keyraft/internal/validation"
)

const monthLayout = "2006-01"

// Statement holds one month of an API's usage, for a bill.
type Statement struct {
	tenant, api string
	month       int64 // its start
	lines       map[plans.Key]*line
}

// line is a row of a Statement.
type line struct {
	usage                 state.Interval
	name                  string
	ownerID               string // in the form of Application.owner
	sharedBy, application string
	clientID, keyManager  string
	owner, keyType        string
}

// ReadStatement returns a month such as "2027-01" of an API, up to the gateways' latest reports. Only what is not logged yet comes from
// the leader. The error is a *validation.FieldError for a month of which no usage is kept, or ErrNoLeader.
func (s *Service) ReadStatement(ctx context.Context, api *state.API, month string) (*Statement, error) {
	start, err := parseMonth(month, s.cfg.Now().Unix())
	if err != nil {
		return nil, err
	}

	q := &Query{Tenant: api.GetTenant(), API: api.GetName(), By: plans.Month}
	recent, err := askLeader(ctx, s, question{Unlogged: q}, func() (*unlogged, error) { return s.listUnloggedHere(ctx, q) })
	if err != nil {
		return nil, err
	}
	v, err := s.cfg.View(ctx, state.Linearizable) // with all that the leader has logged before its answer
	if err != nil {
		return nil, err
	}

	out := &Statement{tenant: q.Tenant, api: q.API, month: start, lines: map[plans.Key]*line{}}
	if err := recent.collect(v, q, out); err != nil {
		return nil, err
	}
	if err := out.addIdleSubscribers(v, api); err != nil {
		return nil, err
	}
	for key, l := range out.lines {
		if err := l.describe(v, key); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// parseMonth returns the start of a month whose usage is kept.
func parseMonth(text string, now int64) (int64, error) {
	oldest := plans.Month.Shift(now, 1-plans.Month.Retention())
	month, err := time.Parse(monthLayout, text)
	if err != nil || month.Unix() < oldest || month.Unix() > now {
		return 0, validation.Errorf("month", "a month from %s to %s, in that form", formatMonth(oldest), formatMonth(now))
	}
	return month.Unix(), nil
}

func formatMonth(at int64) string { return time.Unix(at, 0).UTC().Format(monthLayout) }

func (s *Statement) addIntervals(key plans.Key, intervals []state.Interval) {
	end := plans.Month.End(s.month)
	for i := range intervals {
		in := &intervals[i]
		if in.Start < s.month || in.Start >= end || in.Figures == (plans.Figures{}) {
			continue
		}
		if s.lines[key] == nil {
			s.lines[key] = &line{}
		}
		s.lines[key].usage.Add(in)
	}
}

func (s *Statement) addLatest(key plans.Key, latest *state.RunningUsage) {
	if l := s.lines[key]; l != nil && latest.GetName() != "" {
		l.name = latest.GetName()
		l.ownerID = latest.GetOwner()
	}
}

// addIdleSubscribers adds the active subscriptions that are older than the month's end and have made no call in it. A plan may have
// a price even so.
func (s *Statement) addIdleSubscribers(v *state.View, api *state.API) error {
	all, err := v.SubscriptionsTo(s.tenant, s.api)
	if err != nil {
		return err
	}

	for _, found := range all {
		production := plans.Key{Tenant: s.tenant, API: s.api, Caller: found.GetHolder()}
		sandbox := plans.Key{Tenant: s.tenant, API: s.api, Caller: found.GetHolder(), Sandbox: true}
		called := s.lines[production] != nil || s.lines[sandbox] != nil
		if called || !found.IsActive() || found.GetCreatedAt()/1000 >= plans.Month.End(s.month) {
			continue
		}

		key := production
		if found.Terms().GetSandboxOnly() {
			key = sandbox
		}
		s.lines[key] = &line{usage: state.Interval{Plan: api.PlanNameOf(found)}}
	}
	return nil
}

// describe says who the caller of a line is.
func (l *line) describe(v *state.View, key plans.Key) error {
	l.keyType = subscription.KeyType(key.Sandbox)
	if key.Caller == plans.Others {
		l.name = "(all other callers)"
		return nil
	}

	l.sharedBy, l.application = subscription.ApplicationIn(key.Caller)
	if l.application == "" {
		who := applications.DescribeSubscriber(v, &state.Subscription{Tenant: key.Tenant, Api: key.API, Holder: key.Caller})
		l.name = who.ClientID
		l.clientID = who.ClientID
		l.keyManager = who.KeyManager
		return nil
	}

	app, err := v.LastKnownApplication(cmp.Or(l.sharedBy, key.Tenant), l.application)
	if err != nil {
		return err
	}
	if app != nil {
		l.name = app.GetName()
		l.ownerID = app.GetOwner()
	}

	isKnown, err := l.knowsOwner(v, key)
	if err != nil || !isKnown {
		l.ownerID = ""
		return err
	}
	l.owner, err = nameOwner(v, key.Tenant, l.ownerID)
	return err
}

// knowsOwner reports whether the API's developer may learn who owns the application. She can subscribe any, and must not learn its
// people that way. Nor those of another tenant.
func (l *line) knowsOwner(v *state.View, key plans.Key) (bool, error) {
	if l.sharedBy != "" {
		return false, nil
	}
	if l.usage.Figures != (plans.Figures{}) {
		return true, nil
	}

	found, err := v.Subscription(key.Tenant, key.API, key.Caller)
	return found.GetRequester() != "", err
}

// nameOwner returns the username of an owner, also from the bin. A client or a purged person has only an ID.
func nameOwner(v *state.View, tenant, id string) (string, error) {
	if id == "" {
		return "", nil
	}

	user, err := v.User(tenant, id)
	if user != nil || err != nil {
		return user.GetUsername(), err
	}

	deleted, err := v.BinEntry(tenant, state.BinUser, id)
	return cmp.Or(deleted.GetName(), id), err
}

// column is a column of a statement.
type column struct {
	name string
	cell func(*line) string
}

func figureColumn(name string, figure func(plans.Figures) int64) column {
	return column{name, func(l *line) string { return strconv.FormatInt(figure(l.usage.Figures), 10) }}
}

// tokenColumns returns the columns for the tokens of the models that isCounted selects.
func tokenColumns(suffix string, isCounted func(model string) bool) []column {
	kind := func(name string, pick func(plans.Tokens) int64) column {
		return column{name + suffix, func(l *line) string {
			var sum int64
			for _, use := range l.usage.Models {
				if isCounted(use.Model) {
					sum = plans.Sum(sum, pick(use.Tokens))
				}
			}
			return strconv.FormatInt(sum, 10)
		}}
	}
	return []column{
		kind("input_tokens", func(t plans.Tokens) int64 { return t.Input }),
		kind("output_tokens", func(t plans.Tokens) int64 { return t.Output }),
		kind("cached_tokens", func(t plans.Tokens) int64 { return t.Cached }),
	}
}

// listColumns returns the columns. Those for model tokens follow the others, and only in a month that has any.
func (s *Statement) listColumns() []column {
	month := formatMonth(s.month)
	columns := []column{
		{"month", func(*line) string { return month }},
		{"api", func(*line) string { return s.api }},
		{"name", func(l *line) string { return l.name }},
		{"owner", func(l *line) string { return l.owner }},
		{"plan", func(l *line) string { return l.usage.Plan }},
		{"key_type", func(l *line) string { return l.keyType }},
		figureColumn("served", plans.Figures.Served),
		figureColumn("failed", func(f plans.Figures) int64 { return f.Failed }),
		figureColumn("refused", func(f plans.Figures) int64 { return f.Refused }),
		figureColumn("throttled", func(f plans.Figures) int64 { return f.Throttled }),
		{"application", func(l *line) string { return l.application }},
		{"owner_id", func(l *line) string { return l.ownerID }},
		{"shared_by", func(l *line) string { return l.sharedBy }},
		{"client_id", func(l *line) string { return l.clientID }},
		{"key_manager", func(l *line) string { return l.keyManager }},
	}

	models := map[string]bool{}
	for _, l := range s.lines {
		for _, use := range l.usage.Models {
			models[use.Model] = true
		}
	}
	if len(models) == 0 {
		return columns
	}

	columns = append(columns,
		figureColumn("model_tokens", func(f plans.Figures) int64 { return f.ModelTokens }),
		figureColumn("estimated_tokens", func(f plans.Figures) int64 { return f.EstimatedTokens }))
	columns = append(columns, tokenColumns("", func(string) bool { return true })...)

	delete(models, plans.OtherModels)
	if len(models) == 0 {
		return columns
	}
	for _, name := range slices.Sorted(maps.Keys(models)) {
		columns = append(columns, tokenColumns(":"+name, func(model string) bool { return model == name })...)
	}
	return append(columns, tokenColumns(":(other models)", func(model string) bool { return model == plans.OtherModels })...)
}

// WriteCSV writes the statement as CSV (RFC 4180), with the names of its columns in the first line. The rows are sorted by name, and
// all other callers come last.
func (s *Statement) WriteCSV(to io.Writer) error {
	keys := slices.SortedFunc(maps.Keys(s.lines), func(a, b plans.Key) int {
		switch {
		case a.Caller == b.Caller:
			return strings.Compare(s.lines[a].keyType, s.lines[b].keyType)
		case a.Caller == plans.Others:
			return 1
		case b.Caller == plans.Others:
			return -1
		}
		return cmp.Or(strings.Compare(s.lines[a].name, s.lines[b].name), strings.Compare(a.Caller, b.Caller))
	})

	columns := s.listColumns()
	records := make([][]string, 1+len(keys))
	for _, c := range columns {
		records[0] = append(records[0], defuseCell(c.name))
		for i, key := range keys {
			records[1+i] = append(records[1+i], defuseCell(c.cell(s.lines[key])))
		}
	}
	return csv.NewWriter(to).WriteAll(records)
}

// defuseCell makes text that a stranger has chosen safe for a spreadsheet and a terminal. It replaces control characters, and puts an
// apostrophe before what could be a formula. In many countries, spreadsheets also begin a cell after a semicolon.
func defuseCell(text string) string {
	var out strings.Builder
	atStart := true
	for _, r := range text {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control) {
			r = ' '
		}
		if atStart && strings.ContainsRune("=+-@＝＋－＠", r) {
			out.WriteByte('\'')
		}
		out.WriteRune(r)

		atStart = r == ';' || atStart && (unicode.IsSpace(r) || r == '"')
	}
	return out.String()
}
