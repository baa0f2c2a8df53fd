package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/sdk/admin"
)

// Options says how far a plan may go.
type Options struct {
	// Prune deletes the objects that the folder owns and no longer describes.
	Prune bool
	// TakeOver makes the folder the owner of objects that another folder owns.
	TakeOver bool
	// UpdateSecrets sends every secret that the files refer to, even if its reference has not changed.
	UpdateSecrets bool
	// NewScopes is the query parameter that says whether approved subscribers get an API's new scopes, or "".
	NewScopes string
	// HasAccessToken says that the caller has an access token and not an admin token.
	HasAccessToken bool
}

// Action is what a step does with its object.
type Action string

// The actions of steps.
const (
	Create  Action = "create"
	Update  Action = "update"
	Delete  Action = "delete"
	Keep    Action = "keep"    // the object stays as it is; its ownership record may change
	Release Action = "release" // the folder stops owning the object, which stays if it still exists
	Skip    Action = "skip"    // the object cannot be created before a user is
)

// Step is the plan for one object.
type Step struct {
	Action  Action   `json:"action"`
	Kind    string   `json:"kind"`
	Name    string   `json:"name"`
	Tenant  string   `json:"tenant"`
	Changes []Change `json:"changes,omitempty"`
	Notes   []string `json:"notes,omitempty"` // Run may add more
	Done    bool     `json:"done"`

	target
	doc    *document  // nil if the files do not describe the object
	live   *stored    // nil if the object does not exist
	record *ownership // nil if no folder owns the object
	send   []*secretRef

	staying []string // the members that are not reset if the file leaves them out
	planned []Change // that the request is made of, if Changes shows their outcome
	differs bool     // the object does not match its file after the step, and a note says why

	hasOtherCallers bool // of an API: a note names subscribers that the files lack
	scopesMayMove   bool // of a subscription: an earlier step may change which scopes it has
	awaitsUser      bool // it lacks its owner, or an object that does

	// Of a key manager whose file has no endpoints.
	named      []string // the members that the file has itself
	discovers  bool     // the step takes the endpoints from its server
	discovered object   // otherwise: what that server publishes; nil if unknown
	published  object   // the values that its unnamed members must have, as far as they are known

	declinesOwner bool // it creates an application, which would otherwise belong to the administrator's access token

	leftOut []string // of a new version: the subscribers that Keep documents name, as in application/NAME

	result *stored // the object once the step has written it

	postponed string // a member that a second step sets, because it names an object that is created later
	first     *Step  // of such a second step: the step that has left the member out
}

// IsChange reports whether the step changes the configuration.
func (s *Step) IsChange() bool { return s.Action == Create || s.Action == Update || s.Action == Delete }

func (s *Step) addNote(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// addException notes a difference between the file and the object that the step leaves as it is.
func (s *Step) addException(format string, args ...any) {
	s.differs = true
	s.addNote(format, args...)
}

func newStep(action Action, t target) *Step {
	return &Step{Action: action, Kind: t.kind.name, Name: t.name, Tenant: t.tenant, target: t}
}

// Plan lists the steps that make the cluster equal to the files, in the order in which they run.
type Plan struct {
	Owner string  `json:"owner,omitempty"`
	Steps []*Step `json:"steps"`
	// AccessChanges says who loses or gains an API by all steps together, and what needs a yes. The caller sets it after Rehearse.
	AccessChanges admin.AccessChanges `json:"access_changes,omitzero"`

	cluster      *cluster
	options      Options
	records      map[identity]*ownership
	newTenants   map[string]bool
	described    map[identity]*Step
	kept         map[identity]bool    // by Keep documents
	pruned       map[identity]bool    // the objects that the plan deletes
	describedIDs map[identity]bool    // of the subscriptions in the files that exist
	subscribers  map[identity][]*Step // the steps of subscriptions, by the part of their name behind the API
	problems     Problems

	isTrial      bool // its requests go to a dry run
	needsOrder   bool // a dry run of several steps at once has failed
	runsTogether bool // such a dry run has passed
}

// NewPlan checks the documents of f and compares them with the cluster. It changes nothing and reads no secret.
// A folder can be planned only once.
//
// The error is of type Problems if the files have mistakes.
func NewPlan(ctx context.Context, call Caller, f *Folder, o Options) (*Plan, error) {
	switch {
	case f.owner == "" && (o.Prune || o.TakeOver):
		return nil, Problems{"--prune and --take-over need to know whose objects these are; add a document with 'kind: Owner' and a name to the folder"}
	case o.Prune && !f.hasFolder:
		return nil, Problems{"--prune needs the whole folder, because it deletes what the files do not describe; name the folder with -f"}
	}
	c, err := connect(ctx, askOnce(call))
	if err != nil {
		return nil, err
	}
	p := &Plan{
		Owner: f.owner, Steps: []*Step{}, cluster: c, options: o,
		records: map[identity]*ownership{}, newTenants: map[string]bool{}, described: map[identity]*Step{}, kept: f.kept,
	}
	stages := []func(context.Context, *Folder) error{
		p.checkDocuments, p.readTenants, p.checkRoom, p.readLists, p.planDocuments, p.planLeftovers, p.checkAliases,
		p.checkSubscriptions, p.planGainedScopes, p.checkSteps, p.noteOtherCallers,
	}
	for _, stage := range stages {
		if err := cmp.Or(stage(ctx, f), p.problems.orNil()); err != nil {
			return nil, err
		}
	}
	c.call, c.listings = call, nil
	return p, nil
}

func (p *Plan) checkDocuments(ctx context.Context, f *Folder) error {
	for _, d := range f.documents {
		s, err := p.cluster.schemaOf(ctx, d, &p.problems)
		if err != nil {
			return err
		}
		p.cluster.schemas.checkDocument(d, s, &p.problems)
		for _, secret := range d.secrets {
			if secret.version != "" && p.Owner == "" {
				p.problems.add(d.locate(secret.member()), "%s: the cluster remembers a version only for an owner; add a document with 'kind: Owner' and a name", secret.member())
			}
		}
	}
	return nil
}

// readTenants reads the ownership records of the tenants that the files mention. Other tenants are never pruned,
// so one folder can be applied to several tenants in turn.
func (p *Plan) readTenants(ctx context.Context, f *Folder) error {
	first := map[string]*document{} // the tenant's own document, if there is one
	for _, d := range f.documents {
		if first[d.tenant] == nil || d.kind.name == kindTenant {
			first[d.tenant] = d
		}
	}
	if len(first) == 0 {
		first[f.tenant] = nil
	}

	for _, tenant := range slices.Sorted(maps.Keys(first)) {
		records, err := listAll[*ownership](ctx, p.cluster, tenantPrefix(tenant)+ownershipsPath+longPages)
		if d := first[tenant]; d != nil && hasStatus(err, http.StatusNotFound) {
			err = p.addNewTenant(ctx, d)
		}
		if hasStatus(err, http.StatusForbidden) { // an application's developer
			if f.owner != "" {
				p.problems.add(f.ownerAt, "only administrators and API developers can own objects; remove the Owner")
			}
			continue
		}
		if err != nil {
			return fmt.Errorf("read tenant %s: %w", formatValue(tenant), err)
		}

		for _, record := range records {
			p.records[identity{tenant, record.Name}] = record
		}
	}
	return nil
}

// addNewTenant handles a tenant that the caller cannot see. d is a document of that tenant.
func (p *Plan) addNewTenant(ctx context.Context, d *document) error {
	err := p.cluster.get(ctx, findKind(kindTenant).path+"?limit=1", new(object))
	switch {
	case hasStatus(err, http.StatusForbidden, http.StatusNotFound):
		p.problems.add(d.locate(""), "there is no tenant %s, or your token is for another tenant; check tenant and --tenant", formatValue(d.tenant))
	case err != nil:
		return err
	case d.kind.name != kindTenant:
		p.problems.add(d.locate(""), "there is no tenant %s; correct the name, or add a document with 'kind: Tenant'", formatValue(d.tenant))
	}
	p.newTenants[d.tenant] = true
	return nil
}

// maxOwnerships is the server's limit for a tenant.
const maxOwnerships = 100_000

// checkRoom refuses a folder whose objects would not all get an ownership record. Deletions make no room, since they come last.
func (p *Plan) checkRoom(_ context.Context, f *Folder) error {
	if p.Owner == "" {
		return nil
	}
	count := map[string]int{}
	for id := range p.records {
		count[id.tenant]++
	}

	for _, d := range f.documents {
		if p.records[d.identify()] != nil {
			continue
		}
		if count[d.tenant]++; count[d.tenant] == maxOwnerships+1 {
			p.problems.add(d.locate(""), "%s is one too many, as the folders of a tenant can own %d objects; "+
				"prune some first, or use another tenant", d.target, maxOwnerships)
		}
	}
	return nil
}

func (p *Plan) planDocuments(ctx context.Context, f *Folder) error {
	leftOut := f.listLeftOut()
	for _, d := range f.documents {
		s := newStep(Create, d.target)
		s.doc = d
		s.leftOut = leftOut[d.identify()]
		s.record = p.records[d.identify()]
		p.described[d.identify()] = s
		p.Steps = append(p.Steps, s)
	}
	if err := p.inspect(p.Steps, func(p *Plan, s *Step) error { return p.planDocument(ctx, s) }); err != nil {
		return err
	}

	if err := p.awaitUsers(ctx); err != nil {
		return err
	}
	p.Steps = p.sortSteps(p.Steps)
	return nil
}

func (p *Plan) planDocument(ctx context.Context, s *Step) (err error) {
	if !p.newTenants[s.tenant] {
		if s.live, err = p.cluster.read(ctx, s.target); err != nil {
			return fmt.Errorf("%s: read %s: %w", s.doc.locate(""), s.target, err)
		}
	}

	p.skipDeletedOwner(ctx, s)
	if err := p.checkDeveloper(ctx, s); err != nil {
		return err
	}
	if err := p.checkHandover(ctx, s); err != nil {
		return err
	}
	if err := p.planDiscovery(ctx, s); err != nil {
		return err
	}
	if err := p.planLeftOut(ctx, s); err != nil {
		return err
	}
	if err := p.resetUnnamed(ctx, s); err != nil {
		return err
	}

	p.planChanges(s)
	p.checkOwner(s)
	p.checkGateway(s)
	p.checkShared(s)
	return nil
}

// planChanges decides the action of a described object.
func (p *Plan) planChanges(s *Step) {
	d := s.doc
	if s.live == nil {
		s.Changes = d.listMembers()
		s.send = d.secrets
	} else {
		if s.live.name != d.name { // the server ignores case, and --prune would take the two names for two objects
			p.problems.add(d.locate(""), "name: the cluster spells this name %s; use the same spelling", formatValue(s.live.name))
		}
		s.Changes = d.compare(s.live.members)
		p.chooseSecrets(s)
		if s.Action = Update; len(s.Changes)+len(s.send) == 0 {
			s.Action = Keep
			s.noteWaiting()
		}
	}
	if s.IsChange() {
		s.Notes = append(s.Notes, d.notes...)
	}
	if s.discovers && s.live != nil {
		s.addNote("its endpoints and keys become those of the new server")
	}
	for _, secret := range s.send {
		s.Changes = append(s.Changes, Change{Member: secret.member(), Secret: secret.source(), top: secret.path[0]})
	}
}

func (s *Step) hasMark(mark string) bool {
	return s.record != nil && !s.record.Lapsed && slices.Contains(s.record.Marks, mark)
}

func (p *Plan) owns(s *Step) bool { return s.record != nil && s.record.Owner == p.Owner }

// hasAdopted reports whether the folder has described this very object before, and its record still counts.
func (p *Plan) hasAdopted(s *Step) bool {
	return p.owns(s) && !s.record.Lapsed && s.record.CreatedAt == s.live.createdAt
}

// chooseSecrets decides which secrets of an existing object to send. The server does not show secrets, so only a
// changed reference says that somebody wants a new one.
func (p *Plan) chooseSecrets(s *Step) {
	for _, secret := range s.doc.secrets {
		wanted := p.options.UpdateSecrets || p.owns(s) && !s.hasMark(secret.mark())
		missing := s.kind.storedSecret != nil && s.live.secret == ""
		if slices.Contains([]string{"connection", "signals", "client_key", "private_key"}, secret.path[0]) { // these show a placeholder
			missing = valueAt(s.live.members, secret.member()) == nil
		}
		switch {
		case wanted || missing:
			s.send = append(s.send, secret)
		case !p.owns(s):
			s.addNote("%s stays as it is stored; --update-secrets would replace it", secret.member())
		}
	}

	const expiry = "client_secret_expires_at"
	if len(s.send) > 0 && s.live.members[expiry] != nil && s.doc.spec[expiry] == nil {
		s.addNote("the present secret expires, but a new one will not; %s gives it an end", expiry)
	}
}

// checkOwner refuses to touch an object of another folder.
func (p *Plan) checkOwner(s *Step) {
	switch {
	case p.owns(s), s.live != nil && s.live.isRequest:
	case s.record == nil:
		if s.live != nil && p.Owner != "" {
			s.addNote("%s becomes its owner", formatValue(p.Owner))
		}
	case p.Owner == "": // CheckOwners decides, once the plan knows whether the object changes
	case p.options.TakeOver:
		s.addNote("%s takes it over from %s", formatValue(p.Owner), formatValue(s.record.Owner))
	default:
		p.problems.add(s.doc.locate(""), belongsElsewhere, s.target, formatValue(s.record.Owner))
	}
}

const belongsElsewhere = "%s belongs to the folder %s; change it there, or give this folder an Owner and move it here with --take-over"

// CheckOwners refuses a plan without an owner that would change the object of a folder. Call it after Rehearse, which drops
// the updates that change nothing. The error is of type Problems.
func (p *Plan) CheckOwners() error {
	var problems Problems
	for _, s := range p.Steps {
		if p.Owner == "" && s.record != nil && s.IsChange() && (s.live == nil || !s.live.isRequest) {
			problems.add(s.doc.locate(""), belongsElsewhere, s.target, formatValue(s.record.Owner))
		}
	}
	return problems.orNil()
}

// planLeftovers plans the objects that the folder owns and no longer describes. They go last, and in the reverse
// order of creation, so that nothing refers to them any more.
func (p *Plan) planLeftovers(ctx context.Context, f *Folder) error {
	var steps []*Step
	for id, record := range p.records {
		kindName, name, _ := strings.Cut(record.Name, "/")
		t := target{findKind(kindName), id.tenant, name}
		if record.Owner != p.Owner || p.described[id] != nil || t.kind == nil || t.identify() != id {
			continue
		}

		s := newStep(Keep, t)
		s.record = record
		steps = append(steps, s)
	}
	if err := p.inspect(steps, func(p *Plan, s *Step) error { return p.planLeftover(ctx, f, s) }); err != nil {
		return err
	}

	steps = p.sortSteps(steps)
	slices.Reverse(steps)
	p.Steps = append(p.Steps, steps...)
	return nil
}

func (p *Plan) planLeftover(ctx context.Context, f *Folder, s *Step) error {
	if f.kept[s.identify()] {
		s.addNote("it stays as it is, because a Keep document names it")
		return nil
	}
	if !p.options.Prune {
		s.addNote("the files no longer describe it; --prune would remove it from this folder")
		return nil
	}

	var err error
	if s.live, err = p.cluster.readRecorded(ctx, s.target, s.record); err != nil {
		return fmt.Errorf("read %s: %w", s.target, err)
	}

	s.Action = Release
	switch {
	case s.live == nil:
		s.addNote("it is already deleted")
	case s.isPermanent():
		s.addNote("it stays as it is, because --prune never deletes a tenant or a built-in object")
	case s.live.createdAt != s.record.CreatedAt || s.live.id == "" && s.live.name != s.name:
		s.addNote("it stays, because somebody else has created it again")
	case s.record.Lapsed:
		s.Action = Keep
		s.addNote("it stays, because whoever recorded it for this folder is another developer or may not delete it; delete it by hand")
	default:
		s.Action = Delete
		if s.live.name != s.name {
			s.addNote("it is now named %s", formatValue(s.live.name))
		}
		if s.live.applicationOwner != "" {
			s.addNote("it has the owner %s, who loses it", formatValue(s.live.applicationOwner))
		}
	}
	return nil
}

// checkAliases finds the applications and subscriptions that two steps know by different names, and those whose name has
// passed to another object.
func (p *Plan) checkAliases(ctx context.Context, _ *Folder) error {
	described := map[string]*Step{} // by path; these steps come before the deletions
	for _, s := range p.Steps {
		if !s.kind.hasID() || s.live == nil {
			continue
		}
		switch other := described[s.live.path]; {
		case other != nil && s.doc != nil:
			p.problems.add(s.doc.locate(""), "%s is also described at %s; keep one of the two", s.target, other.doc.locate(""))
		case other != nil:
			s.Action = Release
			s.Notes = nil
			s.addNote("it stays, because the files describe it as %s", other.target)
		case s.doc != nil:
			described[s.live.path] = s
		}
	}

	for _, s := range p.Steps {
		recorded := s.doc != nil && p.owns(s) && s.record.ObjectID != ""
		if !recorded || s.live != nil && s.live.id == s.record.ObjectID {
			continue
		}

		former, err := p.cluster.readRecorded(ctx, s.target, s.record)
		if err != nil {
			return fmt.Errorf("read %s: %w", s.target, err)
		}
		if former != nil && described[former.path] == nil {
			s.addNote("the %s that had this name stays, and no longer belongs to this folder; its ID is %s", s.kind.noun, formatValue(former.id))
		}
	}
	return nil
}

// CountChanges returns the number of objects that the plan creates, changes or deletes.
func (p *Plan) CountChanges() int {
	n := 0
	for _, s := range p.Steps {
		if s.IsChange() {
			n++
		}
	}
	return n
}

// MayEndAccess reports whether the plan has a step by which a caller could lose an API.
func (p *Plan) MayEndAccess() bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool {
		return s.IsChange() && (s.Action != Create || s.kind.name == kindAPI)
	})
}

// ReadSecrets reads the secrets that the plan sends, and no others. Call it before Run. With onlyFiles, it leaves out
// those in environment variables, which the reviewer of a plan need not have. The error is of type Problems.
func (p *Plan) ReadSecrets(lookupEnv func(name string) (string, bool), onlyFiles bool) error {
	var problems Problems
	for _, s := range p.Steps {
		for _, secret := range s.send {
			if onlyFiles && secret.env != "" {
				continue
			}
			if err := secret.read(filepath.Dir(s.doc.file), lookupEnv); err != nil {
				problems.add(s.doc.locate(secret.member()), "%s: %v", secret.member(), err)
			}
		}
	}
	return problems.orNil()
}
