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
	month       int64                             // its start
	lines       map[plans.Key][]*line             // one for each plan
	names       map[plans.Key]*state.RunningUsage // with the names and owners that are logged
}

// line is a row of a Statement.
type line struct {
	key                   plans.Key
	usage                 state.Interval
	name                  string
	ownerID               string // in the form of Application.owner
	sharedBy, application string
	clientID, keyManager  string
	owner, keyType        string
}

// ReadStatement returns the month that begins at start, up to the gateways' latest reports. createdAt tells the API from others of its
// name, in milliseconds. Only what is not logged yet comes from the leader. The error is ErrNoLeader if that does not answer.
func (s *Service) ReadStatement(ctx context.Context, of API, createdAt, start int64) (*Statement, error) {
	q := &Query{Tenant: of.Tenant, API: of.Name, By: plans.Month, CreatedAt: createdAt}
	v, recent, err := s.readUnlogged(ctx, q)
	if err != nil {
		return nil, err
	}

	out := &Statement{
		tenant: q.Tenant, api: q.API, month: start, lines: map[plans.Key][]*line{}, names: map[plans.Key]*state.RunningUsage{},
	}
	if err := recent.collect(v, q, out); err != nil {
		return nil, err
	}
	out.foldRefusals()
	if err := out.addIdleSubscribers(v, createdAt); err != nil {
		return nil, err
	}
	for _, l := range out.listLines() {
		if err := l.describe(v, out.names[l.key]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// ParseMonth returns the start of a month such as "2027-01". The error is a *validation.FieldError unless its usage is kept.
func (s *Service) ParseMonth(text string) (int64, error) {
	now := s.cfg.Now().Unix()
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

		at := slices.IndexFunc(s.lines[key], func(l *line) bool { return l.usage.Plan == in.Plan })
		if at < 0 {
			at = len(s.lines[key])
			s.lines[key] = append(s.lines[key], &line{key: key})
		}
		s.lines[key][at].usage.Add(in)
	}
}

func (s *Statement) addLatest(key plans.Key, latest *state.RunningUsage) {
	if latest.GetName() != "" {
		s.names[key] = latest
	}
}

// foldRefusals adds the refusals that came without a plan, as after a block, to another row of their caller.
func (s *Statement) foldRefusals() {
	for key, lines := range s.lines {
		slices.SortFunc(lines, func(a, b *line) int { return strings.Compare(a.usage.Plan, b.usage.Plan) })
		if first := &lines[0].usage; len(lines) > 1 && first.Plan == "" && !first.Figures.WasAdmitted() {
			lines[1].usage.Add(first)
			s.lines[key] = lines[1:]
		}
	}
}

func (s *Statement) listLines() []*line {
	return slices.Concat(slices.Collect(maps.Values(s.lines))...)
}

// addIdleSubscribers adds the active subscriptions that are older than the month's end and have made no call in it. A plan may have
// a price even so. A deleted API has none.
func (s *Statement) addIdleSubscribers(v *state.View, createdAt int64) error {
	api, err := v.API(s.tenant, s.api)
	if api.GetCreatedAt() != createdAt {
		return err
	}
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
		s.lines[key] = []*line{{key: key, usage: state.Interval{Plan: api.PlanNameOf(found)}}}
	}
	return nil
}

// describe says who the caller of a line is. logged names an application that is gone, and may be nil.
func (l *line) describe(v *state.View, logged *state.RunningUsage) error {
	key := l.key
	l.name = logged.GetName()
	l.ownerID = logged.GetOwner()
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

// tokenColumn returns a column that sums one kind of tokens, of the models that isCounted selects.
func tokenColumn(name string, pick func(plans.Tokens) int64, isCounted func(model string) bool) column {
	return column{name, func(l *line) string {
		var sum int64
		for _, use := range l.usage.Models {
			if isCounted(use.Model) {
				sum = plans.Sum(sum, pick(use.Tokens))
			}
		}
		return strconv.FormatInt(sum, 10)
	}}
}

// listTokenColumns returns the columns for all models, and for each of those that plans list. Cache writes come after all other kinds,
// and their sum is the last.
func listTokenColumns(listed []string) []column {
	var columns, writes []column
	add := func(suffix string, isCounted func(model string) bool) {
		columns = append(columns,
			tokenColumn("input_tokens"+suffix, func(t plans.Tokens) int64 { return t.Input }, isCounted),
			tokenColumn("output_tokens"+suffix, func(t plans.Tokens) int64 { return t.Output }, isCounted),
			tokenColumn("cached_tokens"+suffix, func(t plans.Tokens) int64 { return t.Cached }, isCounted))
		writes = append(writes, tokenColumn("cache_write_tokens"+suffix, func(t plans.Tokens) int64 { return t.CacheWrite }, isCounted))
	}

	add("", func(string) bool { return true })
	for _, name := range listed {
		add(":"+name, func(model string) bool { return model == name })
	}
	if len(listed) > 0 {
		add(":(other models)", func(model string) bool { return model == plans.OtherModels })
	}
	return slices.Concat(columns, writes[1:], writes[:1])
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
	for _, l := range s.listLines() {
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

	delete(models, plans.OtherModels)
	return append(columns, listTokenColumns(slices.Sorted(maps.Keys(models)))...)
}

// WriteCSV writes the statement as CSV (RFC 4180), with the names of its columns in the first line. The rows are sorted by name, and
// all other callers come last.
func (s *Statement) WriteCSV(to io.Writer) error {
	lines := s.listLines()
	slices.SortFunc(lines, func(a, b *line) int {
		switch {
		case a.key.Caller == b.key.Caller:
			return cmp.Or(strings.Compare(a.keyType, b.keyType), strings.Compare(a.usage.Plan, b.usage.Plan))
		case a.key.Caller == plans.Others:
			return 1
		case b.key.Caller == plans.Others:
			return -1
		}
		return cmp.Or(strings.Compare(a.name, b.name), strings.Compare(a.key.Caller, b.key.Caller))
	})

	columns := s.listColumns()
	records := make([][]string, 1+len(lines))
	for _, c := range columns {
		records[0] = append(records[0], DefuseCell(c.name))
		for i, l := range lines {
			records[1+i] = append(records[1+i], DefuseCell(c.cell(l)))
		}
	}
	return csv.NewWriter(to).WriteAll(records)
}

// DefuseCell makes text that a stranger has chosen safe for a spreadsheet and a terminal. It replaces control characters, and puts an
// apostrophe before what could be a formula. In many countries, spreadsheets also begin a cell after a semicolon.
func DefuseCell(text string) string {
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
