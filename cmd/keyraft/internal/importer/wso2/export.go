package wso2

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/oauth"
)

const (
	product    = "wso2"
	sandbox    = "SANDBOX"
	builtInKey = "Resident Key Manager"
)

// Files holds the paths of an export. Each may be empty.
type Files struct {
	Users, Clients, Applications, Subscriptions, Tiers, DenyPolicies string // tables
	APIs                                                             string // a folder with apictl's projects
}

// application holds the rows of AM_APPLICATION with one UUID.
type application struct {
	line                             int
	uuid, name, owner, about, status string
	tier                             string
	keys                             []key

	row        *importer.Row
	lacksOwner bool
}

// key is a row of AM_APPLICATION_KEY_MAPPING.
type key struct {
	line                         int
	client, kind, manager, state string
	wasMapped                    bool
}

// subscription is a row of AM_SUBSCRIPTION.
type subscription struct {
	line                           int
	application, api, status, tier string
}

// migration is one run of the import.
type migration struct {
	*importer.Importer
	*Converter
	files Files

	tiers         []*importer.Row
	projects      []*project
	applications  []*application
	byUUID        map[string]*application
	subscriptions []subscription
	denials       denials

	unfitUsers map[string]bool          // those of the export that are refused, or are another here
	clients    map[string]*importer.Row // by ID
	// knownOwners holds the name at WSO2 and the ID here of each user who has one of her applications already. She is the same
	// person, however her record has changed since.
	knownOwners map[[2]string]bool

	earlier        importer.Applications // those of earlier imports
	grants         map[string]bool       // of the clients
	hasScripts     bool                  // a client may be that of a script for the developer API
	hasSubscribers bool                  // a user has importer.SubscriberRole
}

// Import imports the files. It reads the small ones before it stores anything, and returns only errors that stop the whole import.
func (w *Converter) Import(ctx context.Context, run *importer.Importer, files Files) error {
	m := &migration{Importer: run, Converter: w, files: files, byUUID: map[string]*application{}, clients: map[string]*importer.Row{}}
	m.knownOwners = map[[2]string]bool{}
	m.grants = map[string]bool{}
	m.denials = denials{}
	if err := m.read(); err != nil {
		return err
	}
	steps := []func(context.Context) error{m.importUsers, m.importAPIs, m.importApplications, m.importClients, m.importKeys}
	for _, step := range append(steps, m.importSubscriptions, m.noteKeptAccess, m.noteGrants, m.notePortalAccess) {
		if err := step(ctx); err != nil {
			return err
		}
	}

	m.noteDenials()
	var covered []string
	if files.Users != "" {
		covered = append(covered, importer.KindUser)
	}
	if files.Clients != "" {
		covered = append(covered, importer.KindClient)
	}
	return m.NoteGone(ctx, product, covered...)
}

func (m *migration) read() (err error) {
	if err := m.ReadFile(m.files.DenyPolicies, []string{"TYPE", "ENABLED"}, m.readDenial); err != nil {
		return err
	}
	if m.projects, err = readProjects(m.files.APIs); err != nil {
		return err
	}
	for _, p := range m.projects {
		if context := p.inWSO2.ExpandedContext(); m.denials.covers(denyAPI, context) {
			p.Refuse("a deny policy blocks it", "take that policy out of the file if the API should work")
		}
	}

	if err := m.AnnounceFile(m.files.Clients, importer.KindClient, m.ReadClients); err != nil {
		return err
	}
	m.usersAreGrouped = areUsersGrouped(m.files.Users)
	if err := m.AnnounceFile(m.files.Users, importer.KindUser, m.ReadUsers); err != nil {
		return err
	}

	err = m.ReadFile(m.files.Tiers, []string{"NAME", "QUOTA_TYPE", "QUOTA", "UNIT_TIME", "TIME_UNIT"}, func(t *importer.Table) {
		m.tiers = append(m.tiers, convertTier(t))
	})
	if err != nil {
		return err
	}

	columns := strings.Fields("UUID NAME USER_ID APPLICATION_STATUS CONSUMER_KEY KEY_TYPE STATE")
	if err := m.ReadFile(m.files.Applications, columns, m.readApplication); err != nil {
		return err
	}

	columns = strings.Fields("APPLICATION_UUID API_NAME API_VERSION SUB_STATUS TIER_ID")
	return m.ReadFile(m.files.Subscriptions, columns, func(t *importer.Table) {
		m.subscriptions = append(m.subscriptions, subscription{
			t.Line, t.Get("APPLICATION_UUID"), t.Get("API_NAME") + ":" + t.Get("API_VERSION"), t.GetKeyword("SUB_STATUS"), t.Get("TIER_ID"),
		})
	})
}

func (m *migration) readApplication(t *importer.Table) {
	app := &application{
		line: t.Line, uuid: t.Get("UUID"), name: t.Get("NAME"), owner: t.Get("USER_ID"), about: t.Get("DESCRIPTION"),
		status: t.GetKeyword("APPLICATION_STATUS"), tier: t.Get("APPLICATION_TIER"),
	}
	if m.byUUID[app.uuid] == nil {
		m.byUUID[app.uuid], m.applications = app, append(m.applications, app)
	}
	isMapped := t.GetKeyword("CREATE_MODE") == "MAPPED"
	k := key{t.Line, t.Get("CONSUMER_KEY"), t.GetKeyword("KEY_TYPE"), t.Get("KEY_MANAGER"), t.GetKeyword("STATE"), isMapped}
	if app = m.byUUID[app.uuid]; k.client != "" {
		app.keys = append(app.keys, k)
	}
}

func (m *migration) importUsers(ctx context.Context) error {
	if m.files.Users == "" {
		return nil
	}
	err := m.ImportFile(ctx, m.files.Users, importer.KindUser, func(t *importer.Table, emit func(*importer.Row)) {
		m.ReadUsers(t, func(r *importer.Row) {
			m.hasSubscribers = m.hasSubscribers || slices.Contains(r.Roles, importer.SubscriberRole)
			if r.Result == "" && m.denials.covers(denyUser, r.Name) {
				r.Body["enabled"] = false
				r.NoteChange("the account is disabled, because a deny policy blocks it")
			}
			emit(r)
		})
	}, HarmlessColumns())
	m.unfitUsers = map[string]bool{}
	for _, r := range m.Report().Rows {
		if r.Kind == importer.KindUser && !r.IsUsable() {
			m.unfitUsers[strings.ToLower(r.Name)] = true
		}
	}
	return err
}

func (m *migration) importAPIs(ctx context.Context) (err error) {
	if len(m.tiers) > 0 {
		if err := m.ImportRows(ctx, importer.KindPlan, m.tiers); err != nil {
			return err
		}
	}
	if len(m.projects) > 0 {
		if err := importAPIs(ctx, m.Importer, m.projects); err != nil {
			return err
		}
	}

	if m.Scope != "" || len(m.subscriptions) > 0 {
		m.TenantScopes, err = m.ListRecords(ctx, importer.KindScope)
	}
	return err
}

func (m *migration) importApplications(ctx context.Context) error {
	if len(m.applications) == 0 {
		return nil
	}
	existing, err := m.ListApplications(ctx)
	if err != nil {
		return err
	}
	m.earlier = existing
	for _, app := range m.applications {
		if owner, _ := existing[app.origin()]["owner"].(string); owner != "" {
			m.knownOwners[[2]string{m.localName(app.owner), owner}] = true
		}
	}
	var rows []*importer.Row
	for _, app := range m.applications {
		if err := m.convertApplication(ctx, app, existing); err != nil {
			return err
		}
		rows = append(rows, app.row)
	}
	return m.ImportRows(ctx, importer.KindApplication, rows)
}

func (app *application) origin() string { return product + "/" + app.uuid }

// localName returns a user's name here. WSO2 adds the tenant's domain to the names of its users, but not always in carbon.super.
func (m *migration) localName(inWSO2 string) string {
	name := strings.TrimPrefix(inWSO2, "PRIMARY/")
	if short, hasDomain := strings.CutSuffix(name, "@carbon.super"); hasDomain {
		return short
	}
	return strings.TrimSuffix(name, "@"+m.Tenant)
}

func (m *migration) convertApplication(ctx context.Context, app *application, existing importer.Applications) error {
	name := m.localName(app.owner)
	user, err := m.FindUser(ctx, name)
	owner, _ := user["id"].(string)

	enabled := slices.Contains([]string{"APPROVED", "UPDATE_PENDING", "DELETE_PENDING"}, app.status)
	isDenied := m.denials.covers(denyApplication, name+":"+app.name) || m.denials.namesUser(name)
	r := existing.NewRow(name+"/"+app.name, app.origin(), map[string]any{"name": app.name, "enabled": enabled && !isDenied})
	r.SetTexts(map[string]string{"description": app.about})
	r.Line = app.line
	app.row = r

	// The owner's roles decide about the keys' scopes, so she must be the same person.
	mayBeAnother := user["signed_up"] == true || m.unfitUsers[strings.ToLower(name)]
	switch app.lacksOwner = owner == "" || mayBeAnother && !m.knownOwners[[2]string{name, owner}]; {
	case app.uuid == "":
		r.Refuse("it has no UUID", importer.FixSource)
	case app.lacksOwner:
		r.NoteGap("its owner is no user here, or another one, so it has no owner and no scope that needs a role",
			"run 'keyraft application update --owner', then 'keyraft subscription update --all-scopes'")
	case user["enabled"] == false:
		r.NoteGap("it is suspended, because its owner is disabled", "give it another owner if it should work")
		fallthrough
	default:
		r.Body["owner"] = owner
	}

	if !enabled {
		r.NoteGap(fmt.Sprintf("it is disabled, because its status is %.32s", app.status), "enable it if it should work")
	}
	if isDenied {
		r.NoteGap("it is disabled, because a deny policy blocks it or its owner", "enable it if it should work")
	}
	if app.tier != "" && app.tier != unlimited {
		r.NoteGap(fmt.Sprintf("its own tier %.100s is left out, because only subscriptions have plans", app.tier), "choose lower plans for them")
	}
	return err
}

func (m *migration) importClients(ctx context.Context) error {
	if m.files.Clients == "" {
		return nil
	}

	holders, states := map[string]*application{}, map[string]string{}
	for _, app := range m.applications {
		for _, k := range app.keys {
			holders[k.client], states[k.client] = app, k.state
		}
	}
	m.isKey = func(client string) bool { return holders[client] != nil }

	return m.ImportFile(ctx, m.files.Clients, importer.KindClient, func(t *importer.Table, emit func(*importer.Row)) {
		m.ReadClients(t, func(r *importer.Row) {
			// Without its application, a client would count as a production key, and have every role.
			name, _ := r.Body["client_name"].(string)
			switch app := holders[r.Name]; {
			case r.Result != "":
			case app == nil && strings.HasSuffix(name, "_"+sandbox):
				r.MarkRefused("it is a sandbox key, and would count as a production key: import it with its application, by --applications")
			case app != nil && !app.row.IsUsable():
				r.MarkRefused("its application is refused or differs: mend that, and import again")
			case app != nil && !isFinished(states[r.Name]):
				r.MarkRefused("it is a key in the state %.32s: finish that at WSO2, and export again", states[r.Name])
			}

			if holders[r.Name] != nil && m.clients[r.Name] == nil {
				m.clients[r.Name] = r
			}
			if r.Result == "" {
				m.rememberGrants(r, holders[r.Name] != nil || strings.HasSuffix(name, "_PRODUCTION"))
			}
			emit(r)
		})
	}, HarmlessColumns())
}

func isFinished(state string) bool { return state == "COMPLETED" || state == "APPROVED" }

func (m *migration) importKeys(ctx context.Context) error {
	var rows []*importer.Row
	for _, app := range m.applications {
		for _, k := range app.keys {
			r := m.NewKeyRow(app.row, k.client, map[string]any{"key_type": k.kind})
			// The table of clients may be that of an Identity Server, under any name.
			if client := m.clients[k.client]; client != nil || cmp.Or(k.manager, builtInKey) == builtInKey {
				r.Body["managed"] = !k.wasMapped
				r.RefuseWithout(importer.KindClient, client)
			} else {
				r.Body["key_manager"] = k.manager
			}
			if r.Line = k.line; !isFinished(k.state) {
				r.Refuse(fmt.Sprintf("its state is %.32s", k.state), "finish that at WSO2, and export again")
			}
			rows = append(rows, r)
		}
	}
	if len(rows) == 0 {
		return nil
	}
	return m.ImportRows(ctx, importer.KindKey, rows)
}

func (m *migration) importSubscriptions(ctx context.Context) error {
	projects := map[string]*project{}
	for _, p := range slices.Backward(m.projects) {
		projects[p.Name] = p
	}
	var rows []*importer.Row
	for _, s := range m.subscriptions {
		if s.status == "REJECTED" {
			continue
		}
		app := cmp.Or(m.byUUID[s.application], &application{row: &importer.Row{Name: s.application}})
		p := cmp.Or(projects[s.api], &project{})
		r := m.NewSubscriptionRow(app.row, cmp.Or(p.here.Name, s.api), map[string]any{})
		if r.Line = s.line; r.RefuseWithoutAPI(p.Row, p.here, p.inWSO2) {
			m.convertSubscription(r, s, p.here, app.lacksOwner)
		}
		rows = append(rows, r)
	}
	if len(rows) == 0 {
		return nil
	}
	return m.ImportRows(ctx, importer.KindSubscription, rows)
}

func (m *migration) convertSubscription(r *importer.Row, s subscription, api importer.API, lacksOwner bool) {
	r.Body["state"] = "active"
	r.Body["key_type"] = "PRODUCTION"
	switch {
	case s.status == "PROD_ONLY_BLOCKED" && api.Sandbox:
		r.Body["key_type"] = "SANDBOX"
	case s.status == "PROD_ONLY_BLOCKED", s.status == "BLOCKED":
		r.Body["state"] = "blocked"
	case s.status == "ON_HOLD":
		r.Body["state"] = "requested"
	case !slices.Contains([]string{"UNBLOCKED", "TIER_UPDATE_PENDING", "DELETE_PENDING"}, s.status):
		r.Refuse(fmt.Sprintf("its status %.32s is not known", s.status), importer.FixSource)
	}

	if slices.Contains(api.Plans, s.tier) {
		r.Body["plan"] = s.tier
	} else if exact := s.tier == unlimited && len(api.Plans) == 0; !exact && r.Body["state"] != "blocked" {
		r.Refuse(fmt.Sprintf("its API does not offer the tier %.100s as a plan, so it would get another limit", s.tier),
			"import with --tiers, or offer that plan with 'keyraft api update --plan', and import again")
	}

	var all []string
	for _, operation := range api.Operations {
		all = slices.Concat(all, operation.Scopes, slices.Concat(operation.ScopeSets...))
	}
	all = slices.DeleteFunc(importer.SortedSet(all), oauth.IsStandardScope)
	// An application without an owner has all roles here.
	free := slices.DeleteFunc(slices.Clone(all), func(scope string) bool { return m.needsRole(scope, map[string]bool{}) })
	if lacksOwner && len(free) < len(all) {
		r.Body["scopes"] = free
	}
}
