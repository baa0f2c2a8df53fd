package adminapi

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/plans"
)

// The headers of a statement, whose CSV has no place for them.
const (
	headerUnreported = "X-Keyraft-Unreported-Gateways" // how many may hold calls that it lacks
	headerCreatedAt  = "X-Keyraft-Created-At-Ms"       // of its API
)

func (a *api) readUsage(r *request, api, holder string, createdAt int64) (*counts.Usage, error) {
	q, err := counts.ParseQuery(r.tenant, api, holder, r.query.Get)
	if err != nil {
		return nil, err
	}
	q.CreatedAt = createdAt
	return a.Counts.Read(r.ctx, q)
}

func (a *api) getSubscriptionUsage(r *request) error {
	s, err := r.pathSubscription()
	if err != nil {
		return err
	}
	found, err := a.readUsage(r, s.GetApi(), s.GetHolder(), 0)
	if err != nil {
		return err
	}
	return r.writeJSON(fasthttp.StatusOK, found.SubscriptionUsage)
}

// subscriberUsage is one line of an API's usage. Its subscription may have been deleted since.
type subscriberUsage struct {
	Subscription    string `json:"subscription"`
	Application     string `json:"application,omitempty"`
	ApplicationName string `json:"application_name,omitempty"`
	SharedBy        string `json:"shared_by,omitempty"`
	ClientID        string `json:"client_id,omitempty"`
	KeyManager      string `json:"key_manager,omitempty"`
	counts.Sum
}

// pathBook returns the name in the path, and the book of the API that the caller means and may read: the one with the parameter
// created_at_ms, or else the one in use, or else the one that was deleted last.
func (r *request) pathBook() (string, *state.UsageBook, error) {
	name, err := r.pathName()
	if err != nil {
		return "", nil, err
	}
	inUse, err := r.view.API(r.tenant, name)
	if err != nil {
		return "", nil, err
	}

	createdAt := inUse.GetCreatedAt()
	if text := r.query.Get("created_at_ms"); text != "" {
		if createdAt, err = strconv.ParseInt(text, 10, 64); err != nil {
			return "", nil, invalidField("created_at_ms", "a number from the list of deleted APIs; leave it out for the latest API")
		}
	} else if inUse == nil {
		books, err := r.view.UsageBooks(r.tenant, name)
		if err != nil {
			return "", nil, err
		}
		createdAt = state.LastDeleted(books).GetApiCreatedAt()
	}

	book, err := r.view.UsageBook(r.tenant, name, createdAt)
	if err != nil {
		return "", nil, err
	}
	mayRead := r.mayDecideFor(name)
	if inUse == nil || createdAt != inUse.GetCreatedAt() {
		mayRead, err = r.mayReadDeleted(state.NamedUsageBook{API: name, UsageBook: book}, inUse)
	}
	if err == nil && !mayRead {
		err = notFound("there is no such API of yours")
	}
	return name, book, err
}

// mayReadDeleted reports whether the caller may read the usage of a deleted API. Its developer may while it is in the bin, and no later
// API has had its name. inUse has that name now, and may be nil.
func (r *request) mayReadDeleted(book state.NamedUsageBook, inUse *state.API) (bool, error) {
	if !book.IsStored() || r.caller.IsAdmin() || inUse != nil {
		return book.IsStored() && r.caller.IsAdmin(), nil
	}

	deleted, err := r.view.BinEntry(r.tenant, state.BinAPI, book.API)
	if deleted.GetApi().GetCreatedAt() != book.GetApiCreatedAt() || !r.view.ActsAs(r.tenant, r.caller.AsOwner(), deleted.GetOwner()) {
		return false, err
	}
	books, err := r.view.UsageBooks(r.tenant, book.API)
	return state.LastDeleted(books).GetApiCreatedAt() == book.GetApiCreatedAt(), err
}

// deletedAPI is the JSON form of an API that is gone, and whose usage is kept.
type deletedAPI struct {
	API         string `json:"api"`
	CreatedAtMS int64  `json:"created_at_ms"`
	DeletedAt   int64  `json:"deleted_at,omitempty"`

	isListed bool
}

func (d deletedAPI) cursor() string { return strconv.FormatInt(d.CreatedAtMS, 10) + "/" + d.API }

// listDeletedAPIs lists the deleted APIs whose usage the caller may read.
func (a *api) listDeletedAPIs(r *request) error {
	read := func(q state.Query) (rows []deletedAPI, next string, err error) {
		number, afterAPI, _ := strings.Cut(q.After, "/")
		afterCreation, _ := strconv.ParseInt(number, 10, 64) // the first page has none
		books, err := r.view.ListUsageBooks(r.tenant, afterAPI, afterCreation, q.Limit)
		if err != nil {
			return nil, "", err
		}

		for _, book := range books {
			inUse, err := r.view.API(r.tenant, book.API)
			row := deletedAPI{API: book.API, CreatedAtMS: book.GetApiCreatedAt(), DeletedAt: toSeconds(book.GetDeletedAt())}
			if err == nil && inUse.GetCreatedAt() != book.GetApiCreatedAt() {
				row.isListed, err = r.mayReadDeleted(book, inUse)
			}
			if err != nil {
				return nil, "", err
			}
			rows = append(rows, row)
		}
		if len(rows) == q.Limit {
			next = rows[len(rows)-1].cursor()
		}
		return rows, next, nil
	}

	listing := access.Listing[deletedAPI]{Read: read, Cursor: deletedAPI.cursor, Filter: func(d deletedAPI) bool { return d.isListed }}
	return writeListPage(a, r, "deleted-apis", listing, func(d deletedAPI) deletedAPI { return d })
}

func (a *api) getAPIUsage(r *request) error {
	name, book, err := r.pathBook()
	if err != nil {
		return err
	}
	found, err := a.readUsage(r, name, "", book.GetApiCreatedAt())
	if err != nil {
		return err
	}

	subscribers := []subscriberUsage{}
	for _, s := range found.Subscribers {
		who := applications.DescribeSubscriber(r.view, &state.Subscription{Tenant: r.tenant, Api: name, Holder: s.Holder})
		if who.Application != "" && who.ApplicationName == "" {
			deleted, err := r.view.LastKnownApplication(cmp.Or(who.SharedBy, r.tenant), who.Application)
			if err != nil {
				return err
			}
			who.ApplicationName = cmp.Or(deleted.GetName(), s.Name)
		}
		subscribers = append(subscribers,
			subscriberUsage{who.ID, who.Application, who.ApplicationName, who.SharedBy, who.ClientID, who.KeyManager, s.Sum})
	}

	return r.writeJSON(fasthttp.StatusOK, struct {
		counts.Series
		Subscribers     []subscriberUsage `json:"subscribers"`
		MoreSubscribers int               `json:"more_subscribers"`
		Others          counts.Sum        `json:"others"`
	}{found.Series, subscribers, found.MoreSubscribers, found.Others})
}

// recentUsage is the JSON form of an API's last 24 hours.
type recentUsage struct {
	API   string `json:"api"`
	Title string `json:"api_title,omitempty"`
	counts.Sum
}

// listRecentUsage lists those of the caller's APIs that were called in the last 24 hours.
func (a *api) listRecentUsage(r *request) error {
	read := func(q state.Query) ([]recentUsage, string, error) {
		apis, next, err := r.view.FindAPIs(r.tenant, q)
		if err != nil {
			return nil, "", err
		}

		rows := make([]recentUsage, len(apis))
		for i, api := range apis {
			rows[i].API = api.GetName()
			rows[i].Title = api.VersionedTitle()
			if !r.caller.IsAdmin() && !r.view.ActsAs(r.tenant, r.caller.AsOwner(), api.GetOwner()) {
				continue
			}
			if rows[i].Sum, err = a.Counts.ReadRecent(r.view, api); err != nil {
				return nil, "", err
			}
		}
		return rows, next, nil
	}

	return writeListPage(a, r, "usage", access.Listing[recentUsage]{
		Read:   read,
		Cursor: func(u recentUsage) string { return u.API },
		Filter: func(u recentUsage) bool { return u.Figures != plans.Figures{} },
	}, func(u recentUsage) recentUsage { return u })
}

func (a *api) getStatement(r *request) error {
	name, book, err := r.pathBook()
	if err != nil {
		return err
	}
	month, err := a.Counts.ParseMonth(r.query.Get("month"))
	if err != nil {
		return err
	}

	unreported := 0
	if a.Gateways.CountUnreported != nil { // first, so that the statement has all that a gateway has reported by then
		if unreported, err = a.Gateways.CountUnreported(r.ctx, r.tenant, plans.Month.End(month)); err != nil {
			return err
		}
	}
	statement, err := a.Counts.ReadStatement(r.ctx, counts.API{Tenant: r.tenant, Name: name}, book.GetApiCreatedAt(), month)
	if err != nil {
		return err
	}

	r.Response.Header.Set(headerUnreported, strconv.Itoa(unreported))
	r.Response.Header.Set(headerCreatedAt, strconv.FormatInt(book.GetApiCreatedAt(), 10))
	r.SetContentType("text/csv; charset=utf-8")
	r.Response.Header.Set("Cache-Control", "no-store")
	return statement.WriteCSV(r.RequestCtx)
}
