package access

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/accesschange"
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
	Entry     string `json:"entry"`
	Kind      string `json:"kind"`
	ID        string `json:"id"`
	Name      string `json:"name"`
	Owner     string `json:"owner,omitempty"`
	OwnerName string `json:"owner_name,omitempty"` // the owner's username, for display
	CreatedAt int64  `json:"created_at,omitempty"` // of the record, which tells it from others with its ID
	DeletedAt int64  `json:"deleted_at"`
	DeletedBy string `json:"deleted_by"`
	ExpiresAt int64  `json:"expires_at,omitempty"`
	// Earlier says that another record with this ID was deleted later.
	Earlier bool `json:"earlier,omitempty"`
	// Opens names the APIs that get requests for a deleted API once that has left the bin.
	Opens []string `json:"opens,omitempty"`
}

// entryID returns the ID of an entry, which no record in use and no other entry has.
func entryID(e *state.BinEntry) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%s %d %s", e.GetKind(), e.GetGeneration(), e.GetId()))
}

// binTarget names an entry. Without a generation, it is the last deleted record with this ID.
type binTarget struct {
	kind, id   string
	generation uint64
}

// parseEntryID reverses entryID, for an entry of one of these kinds.
func parseEntryID(text string, kinds ...string) (binTarget, error) {
	raw, err := base64.RawURLEncoding.DecodeString(text)
	kind, rest, _ := strings.Cut(string(raw), " ")
	number, id, _ := strings.Cut(rest, " ")
	generation, _ := strconv.ParseUint(number, 10, 64)
	if err != nil || generation == 0 || !slices.Contains(kinds, kind) || len(id) > maxBinID || !utf8.ValidString(id) {
		return binTarget{}, errNoEntry
	}
	return binTarget{kind, id, generation}, nil
}

// maxBinID is more bytes than the ID of any record has.
const maxBinID = 1024

var errNoEntry = NotFound("the bin has no such entry of yours; it may have been undeleted or purged, so list the bin again")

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
	if err != nil {
		return Page[BinLine]{}, err
	}

	p := Page[BinLine]{Items: []BinLine{}, Next: found.Next}
	routes := accesschange.NewHeldRoutes(b.View, b.Tenant)
	for _, e := range found.Items {
		line := b.lineOf(e)
		last, err := b.View.BinEntry(b.Tenant, e.GetKind(), e.GetId())
		if err != nil {
			return Page[BinLine]{}, err
		}
		line.Earlier = last.GetGeneration() > e.GetGeneration()

		if line.Opens, err = routes.ListOpenedBy(e); err != nil {
			return Page[BinLine]{}, err
		}
		if line.Opens != nil && b.View.KeepsRoutesClosed() {
			line.ExpiresAt = 0
		}
		p.Items = append(p.Items, line)
	}
	return p, nil
}

func binCursor(e *state.BinEntry) string { return e.GetKind() + "/" + e.KeyInBin() }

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
		Entry: entryID(e), Kind: e.GetKind(), ID: e.GetId(), Name: cmp.Or(e.GetName(), e.GetId()), Owner: e.GetOwner(),
		DeletedAt: e.GetDeletedAt() / 1000, DeletedBy: e.GetDeletedBy(), ExpiresAt: e.GetExpiresAt(),
	}
	if record, ok := e.Record().(interface{ GetCreatedAt() int64 }); ok {
		line.CreatedAt = record.GetCreatedAt() / 1000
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

// find returns nil if the entry is missing, but the request may be a retry, which gets the stored result of its command.
func (b Bin) find(ctx context.Context, t binTarget) (*state.BinEntry, error) {
	e, err := b.View.BinEntryOf(b.Tenant, t.kind, t.id, t.generation)
	if t.generation != 0 && e.GetGeneration() != t.generation {
		e = nil
	}

	switch {
	case err != nil:
		return nil, err
	case e == nil && command.HasKey(ctx), e != nil && authz.MayTakeFromBin(ctx, b.View, e):
		return e, nil
	case t.generation != 0:
		return nil, errNoEntry
	}
	return nil, notInBin(ctx, t.kind)
}

func notInBin(ctx context.Context, kind string) error {
	if p, _ := authz.PrincipalFrom(ctx); p.Power&(authz.Tenant|authz.Cluster) == 0 {
		return NotFound("the bin has no such %s that you have deleted; if somebody else has, ask her or an administrator", nounOf(kind))
	}
	return NotFound("the bin has no such %s; it was never deleted, or it is purged", nounOf(kind))
}

// Purge erases the deleted record with this ID. If the bin lacks it too, the error says that there is no such record.
func (b Bin) Purge(ctx context.Context, kind, id string) error {
	all, err := b.View.BinEntries(b.Tenant, kind, id)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(e *state.BinEntry) bool { return !authz.MayTakeFromBin(ctx, b.View, e) })
	if len(all) > 1 {
		return ConflictError("conflict", "", "the bin has %d deleted %ss with this ID; list the bin, and purge each by its entry",
			len(all), nounOf(kind))
	}

	err = b.purge(ctx, binTarget{kind, id, cmp.Or(all...).GetGeneration()})
	if problem, _ := httpapi.AsProblem(err); problem.Code == "not_found" || errors.Is(err, command.NotFound) {
		return NotFound("there is no such %s, and none in the bin", nounOf(kind))
	}
	return err
}

// PurgeEntry erases one entry of these kinds, and never a record in use.
func (b Bin) PurgeEntry(ctx context.Context, entry string, kinds ...string) error {
	t, err := parseEntryID(entry, kinds...)
	if err != nil {
		return err
	}
	err = b.purge(ctx, t)
	if errors.Is(err, command.NotFound) || errors.Is(err, command.Stale) {
		return errNoEntry
	}
	return err
}

func (b Bin) purge(ctx context.Context, t binTarget) error {
	e, err := b.find(ctx, t)
	if err != nil {
		return err
	}
	expect := cmp.Or(e.GetGeneration(), t.generation)
	return b.Propose.Commit(ctx, &command.Purge{Tenant: b.Tenant, RecordKind: t.kind, Id: t.id, Expect: expect})
}

// FindDeleted returns the entry that Undelete would bring back. It is nil if that is missing, but the request may be a retry.
func (b Bin) FindDeleted(ctx context.Context, kind, id, entry string) (*state.BinEntry, error) {
	if entry == "" {
		return b.find(ctx, binTarget{kind: kind, id: id})
	}
	t, err := parseEntryID(entry, kind)
	if err != nil {
		return nil, err
	}
	if t.id != id {
		return nil, errNoEntry
	}
	return b.find(ctx, t)
}

// Undelete brings a deleted record back, disabled: that of an entry or, if that is "", the last with this ID. It fails with status 409
// if another record is in the way.
func (b Bin) Undelete(ctx context.Context, kind, id, entry string) error {
	e, err := b.FindDeleted(ctx, kind, id, entry)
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
	case errors.Is(err, command.Stale) && entry != "":
		return errNoEntry
	case errors.Is(err, command.Exists) && kind == state.BinUser:
		return ConflictError("exists", "", "the user has signed in again and has a new account; give that one her roles")
	case errors.Is(err, command.Exists):
		return ConflictError("exists", "", "another %s has this name now; delete that one, then undelete this one", noun)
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
	state.BinKeyManager:  "another key manager has its issuer now; delete that one, then undelete this one",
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
