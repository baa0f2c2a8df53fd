package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/tenants/authz"
)

// Bin is a tenant's bin of deleted records, as one request sees it. Its errors are HTTP responses, or those of a failed write.
type Bin struct {
	View    *state.View
	Tenant  string
	Propose command.Propose
}

// BinLine is the JSON form of a deleted record. Times are Unix seconds.
type BinLine struct {
	Kind      string `json:"kind"`
	ID        string `json:"id"`
	Name      string `json:"name"`
	Owner     string `json:"owner,omitempty"`
	OwnerName string `json:"owner_name,omitempty"` // the owner's username, for display
	DeletedAt int64  `json:"deleted_at"`
	DeletedBy string `json:"deleted_by"`
	ExpiresAt int64  `json:"expires_at,omitempty"`
}

// List returns a page of the deleted records of these kinds that the caller in ctx may undelete. It reads the query parameters
// kind, search, limit and cursor.
func (b Bin) List(ctx context.Context, cursors Cursors, query httpapi.Values, kinds ...string) (Page[BinLine], error) {
	if kind := query.Get("kind"); kind != "" {
		if !slices.Contains(kinds, kind) {
			return Page[BinLine]{}, InvalidField("kind", "must be one of: %s", strings.Join(kinds, ", "))
		}
		kinds = []string{kind}
	}
	list := Listing[*state.BinEntry]{
		Read:   func(q state.Query) ([]*state.BinEntry, string, error) { return b.read(kinds, q) },
		Cursor: binCursor,
		Filter: func(e *state.BinEntry) bool { return authz.MayTakeFromBin(ctx, b.View, e) },
	}
	found, err := list.QueryPage(b.View, cursors, "bin/"+b.Tenant, query)
	p := Page[BinLine]{Items: []BinLine{}, Next: found.Next}
	for _, e := range found.Items {
		p.Items = append(p.Items, b.lineOf(e))
	}
	return p, err
}

func binCursor(e *state.BinEntry) string { return e.GetKind() + "/" + e.GetId() }

// read runs q on one kind after the other.
func (b Bin) read(kinds []string, q state.Query) (all []*state.BinEntry, next string, err error) {
	first, after, _ := strings.Cut(q.After, "/")
	for _, kind := range kinds[max(slices.Index(kinds, first), 0):] {
		found, next, err := b.View.FindInBin(b.Tenant, kind, state.Query{After: after, Limit: q.Limit - len(all), Search: q.Search})
		switch all, after = append(all, found...), ""; {
		case err != nil:
			return nil, "", err
		case next != "":
			return all, kind + "/" + next, nil
		case len(all) == q.Limit && len(all) > 0:
			return all, binCursor(all[len(all)-1]), nil
		}
	}
	return all, "", nil
}

// lineOf looks the names of people up, because the bin must not keep them when a person is erased.
func (b Bin) lineOf(e *state.BinEntry) BinLine {
	line := BinLine{
		Kind: e.GetKind(), ID: e.GetId(), Name: cmp.Or(e.GetName(), e.GetId()), Owner: e.GetOwner(),
		DeletedAt: e.GetDeletedAt() / 1000, DeletedBy: e.GetDeletedBy(), ExpiresAt: e.GetExpiresAt(),
	}
	if owner, _ := b.View.User(b.Tenant, e.GetOwner()); owner != nil {
		line.OwnerName = owner.GetUsername()
	}
	if user, _ := b.View.User(b.Tenant, e.GetDeletedBy()); user != nil {
		line.DeletedBy = "user " + user.GetUsername()
	}
	return line
}

func nounOf(kind string) string {
	return strings.NewReplacer("-", " ", state.BinAPI, "API").Replace(kind)
}

// find returns nil if the record is missing, but the request may be a retry, which gets the stored result of its command.
func (b Bin) find(ctx context.Context, kind, id string) (*state.BinEntry, error) {
	e, err := b.View.BinEntry(b.Tenant, kind, id)
	switch {
	case err != nil:
		return nil, err
	case e == nil && command.HasKey(ctx), e != nil && authz.MayTakeFromBin(ctx, b.View, e):
		return e, nil
	}
	return nil, notInBin(ctx, kind)
}

func notInBin(ctx context.Context, kind string) error {
	if p, _ := authz.PrincipalFrom(ctx); p.Power&(authz.Tenant|authz.Cluster) == 0 {
		return NotFound("the bin has no such %s that you have deleted; if somebody else has, ask her or an administrator", nounOf(kind))
	}
	return NotFound("the bin has no such %s; it was never deleted, or it is purged", nounOf(kind))
}

// Purge erases a deleted record. If the bin lacks it too, the error says that there is no such record.
func (b Bin) Purge(ctx context.Context, kind, id string) error {
	err := b.purge(ctx, kind, id)
	if problem, _ := httpapi.AsProblem(err); problem.Code == "not_found" || errors.Is(err, command.NotFound) {
		return NotFound("there is no such %s, and none in the bin", nounOf(kind))
	}
	return err
}

func (b Bin) purge(ctx context.Context, kind, id string) error {
	e, err := b.find(ctx, kind, id)
	if err != nil {
		return err
	}
	return b.Propose.Commit(ctx, &command.Purge{Tenant: b.Tenant, RecordKind: kind, Id: id, Expect: e.GetGeneration()})
}

// Undelete brings a deleted record back, disabled. It fails with status 409 if another record is in the way.
func (b Bin) Undelete(ctx context.Context, kind, id string) error {
	e, err := b.find(ctx, kind, id)
	if err != nil {
		return err
	}
	if e != nil {
		if err := b.checkPlaceFree(e); err != nil {
			return err
		}
	}

	c := &command.Undelete{Tenant: b.Tenant, RecordKind: kind, Id: id, Expect: e.GetGeneration()}
	owner, err := b.View.User(b.Tenant, e.GetApplication().GetOwner())
	if err != nil {
		return err
	}
	if owner != nil {
		c.Limit = applications.MaxPerOwner(b.View, owner)
	}

	err = b.Propose.Commit(ctx, c)
	switch noun := nounOf(kind); {
	case errors.Is(err, command.NotFound):
		return notInBin(ctx, kind)
	case errors.Is(err, command.Exists) && kind == state.BinUser:
		return ConflictError("exists", "", "the user has signed in again and has a new account; give that one her roles")
	case errors.Is(err, command.Exists):
		return ConflictError("exists", "", "another %s has this name now; purge that one, then undelete this one", noun)
	case errors.Is(err, command.Conflict):
		return ConflictError("exists", "", "%s", takenInBin[kind])
	case errors.Is(err, command.Disabled):
		return ConflictError("conflict", "", "the client was a key of the application %s; undelete that application if it is deleted, "+
			"or generate a new key", e.GetClient().GetApplication())
	case errors.Is(err, command.NotReady):
		return ConflictError("limit_reached", "", "there is no room for another %s; delete one first", noun)
	case errors.Is(err, command.Invalid) && e != nil:
		if err := b.explainMissing(e); err != nil {
			return err
		}
	}
	return err
}

// takenInBin explains command.Conflict for each kind of record.
var takenInBin = map[string]string{
	state.BinApplication: "another client has the ID of one of the application's keys now; delete that client first",
	state.BinClient:      "a user has this client's ID as her subject now; create the client under another ID",
	state.BinUser:        "another user has her username now; rename or delete that one first",
	state.BinKeyManager:  "another key manager has its issuer now; purge that one, then undelete this one",
}

// explainMissing names the roles and scopes that a deleted record needs, and that are gone.
func (b Bin) explainMissing(e *state.BinEntry) error {
	err := b.checkReferences(e)
	if missing, ok := errors.AsType[*state.MissingError](err); ok {
		return ConflictError("conflict", "", "it needs what was deleted meanwhile: %s; create that again first", listRefs(missing.Missing))
	}
	return err
}

// checkReferences checks that the entry's record, and the clients that were deleted with it, could be written again.
func (b Bin) checkReferences(e *state.BinEntry) error {
	parts, err := b.View.BinParts(e)
	if err != nil {
		return err
	}

	rules := b.View.Rules(b.Tenant)
	if err := rules.CheckWrite(e.Record()); err != nil {
		return err
	}
	for _, part := range parts {
		if part.GetClient() == nil {
			continue
		}
		if err := rules.CheckWrite(part.GetClient()); err != nil {
			return err
		}
	}
	return nil
}

// checkPlaceFree refuses a record whose name, address or context a newer one has. The state machine allows two of these, but
// people, files and gateways could not tell them apart.
func (b Bin) checkPlaceFree(e *state.BinEntry) error {
	find := map[string]func(*state.BinEntry) (string, error){
		state.BinApplication: b.findApplicationWithName, state.BinUser: b.findUserWithAddress, state.BinAPI: b.findAPIAtRoute,
		state.BinIdentityProvider: b.findStoreWithName,
	}[e.GetKind()]
	if find == nil {
		return nil
	}
	rival, err := find(e)
	if rival != "" {
		return ConflictError("exists", "", "%s now; change or delete that one first", rival)
	}
	return err
}

func (b Bin) findApplicationWithName(e *state.BinEntry) (string, error) {
	q := state.Query{Limit: math.MaxInt32, Search: state.NewSearch(e.GetName())}
	all, _, err := b.View.FindApplications(b.Tenant, q)
	for _, app := range all {
		if app.GetName() == e.GetName() && app.GetOwner() == e.GetOwner() && app.GetCreatedAt() >= e.GetDeletedAt() {
			return fmt.Sprintf("its owner's application %s has the name %q", app.GetId(), app.GetName()), nil
		}
	}
	return "", err
}

func (b Bin) findUserWithAddress(e *state.BinEntry) (string, error) {
	const most = 100
	ids, err := b.View.UsersByAddress(b.Tenant, e.GetUser().GetEmailKey(), most)
	for _, id := range ids {
		u, err := b.View.User(b.Tenant, id)
		if err != nil {
			return "", err
		}
		if id != e.GetId() && u.GetCreatedAt() >= e.GetDeletedAt() {
			return fmt.Sprintf("the user %s has her email address", u.GetUsername()), nil
		}
	}
	return "", err
}

// findAPIAtRoute looks for an API that would keep the deleted one from being enabled.
func (b Bin) findAPIAtRoute(e *state.BinEntry) (string, error) {
	enabled := proto.CloneOf(e.GetApi())
	enabled.Disabled = false

	err := b.View.Rules(b.Tenant).CheckRoute(nil, enabled)
	if taken, ok := errors.AsType[*state.RouteTakenError](err); ok {
		return fmt.Sprintf("the API %s is served at %s", taken.API, taken.Route), nil
	}
	return "", err
}

func (b Bin) findStoreWithName(e *state.BinEntry) (string, error) {
	if b.View.UserStore(b.Tenant, e.GetId()) != nil {
		return "a user store has its name", nil
	}
	return "", nil
}
