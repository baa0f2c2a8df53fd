package importer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/sdk/admin"
)

const applicationsPath = "/devportal/v1/applications"

type record = map[string]any

// Applications holds the tenant's applications by the attribute that an import has given them, because their names are not unique.
type Applications map[string]record

// ListApplications returns the applications that earlier imports have created.
func (m *Importer) ListApplications(ctx context.Context) (Applications, error) {
	all, err := listAll[record](ctx, m, applicationsPath, url.Values{})
	found := Applications{}
	for _, app := range all {
		attributes, _ := app["attributes"].(record)
		if origin, _ := attributes[applications.OriginAttribute].(string); origin != "" && app["owner_tenant"] == nil {
			found[origin] = app
		}
	}
	return found, err
}

// NewRow returns the row of an application. origin identifies it at the other server.
func (a Applications) NewRow(name, origin string, fields map[string]any) *Row {
	r := &Row{Name: name, Body: fields, path: applicationsPath, origin: origin, isNotUnique: true}
	fields["attributes"] = record{applications.OriginAttribute: origin}
	r.find = func(context.Context) (record, error) {
		app := a[origin]
		if app != nil {
			app["attributes"] = fields["attributes"] // its developers may have added others
		}
		return app, nil
	}
	return r
}

// RefuseWithout refuses the row unless the one that it refers to is usable. It reports whether the row can go on.
func (r *Row) RefuseWithout(kind string, needed *Row) bool {
	if !needed.IsUsable() {
		r.Refuse("its "+kind+" is missing from the export, is refused or differs", "mend that, and import again")
	}
	return r.Result == ""
}

// findIn returns a function that looks for a record with this value in a list.
func (m *Importer) findIn(path string, query url.Values, field, value string) func(context.Context) (record, error) {
	return func(ctx context.Context) (record, error) {
		all, err := listAll[record](ctx, m, path, query)
		if i := slices.IndexFunc(all, func(item record) bool { return item[field] == value }); i >= 0 {
			return all[i], nil
		}
		return nil, err
	}
}

// NewKeyRow returns the row that makes a client a key of an application that has been imported.
func (m *Importer) NewKeyRow(app *Row, client string, fields map[string]any) *Row {
	r := &Row{Name: client, Body: fields}
	if fields["consumer_key"] = client; r.RefuseWithout(KindApplication, app) {
		r.path = applicationsPath + "/" + app.ID + "/map-keys"
		r.origin = app.ID + "/" + client
		r.isNotUnique = true
		r.find = m.findIn(applicationsPath+"/"+app.ID+"/keys", nil, "consumer_key", client)
	}
	return r
}

func (m *Importer) idOfAPIKey(key string) string {
	return match.HashImportedKey(m.Tenant, sha256.Sum256([]byte(key))).ID()
}

// NewAPIKeyRow returns the row that gives another gateway's API key to an application that has been imported. Only its hash is sent.
// The key works at these APIs, and at those to which the application is subscribed later, but not at the tenant's other open APIs.
func (m *Importer) NewAPIKeyRow(app *Row, name, key string, apis []string) *Row {
	sum := sha256.Sum256([]byte(key))
	r := &Row{Name: name, origin: hex.EncodeToString(sum[:])}
	if r.RefuseWithout(KindApplication, app) {
		r.path = applicationsPath + "/" + app.ID + "/api-keys"
		r.Body = record{"key_sha256": r.origin}
		r.find = m.findIn(r.path, nil, "id", m.idOfAPIKey(key))
		r.limitKeyTo(SortedSet(apis))
	}
	return r
}

// atSubscriptions is the member of an API key by which it works at more APIs than it names.
const atSubscriptions = "at_subscriptions"

func (r *Row) limitKeyTo(apis []string) {
	r.Initial = record{}
	r.SetIfSupported(atSubscriptions, true)
	if len(apis) <= state.MaxAPIKeyAPIs {
		r.Body["apis"] = apis
		return
	}
	r.SetIfSupported("apis", apis[:state.MaxAPIKeyAPIs])
}

// noteUnlimitedKey reports what an API key lacks at a feature level without atSubscriptions.
func (r *Row) noteUnlimitedKey() {
	if apis, _ := r.Body["apis"].([]string); len(apis) == 0 {
		const text = "it also works at the tenant's open APIs, because below feature level 3 a key names 1 to %d APIs, or is for all"
		r.NoteGap(fmt.Sprintf(text, state.MaxAPIKeyAPIs),
			"block its application at those, or give its owner keys from 'keyraft api-key create --api NAME'")
	}
}

// NewSubscriptionRow returns the row that subscribes an application that has been imported to an API.
func (m *Importer) NewSubscriptionRow(app *Row, api string, fields map[string]any) *Row {
	r := &Row{Name: api + "/" + app.Name, Body: fields}
	if r.RefuseWithout(KindApplication, app) {
		fields["api"], fields["application"], r.origin = api, app.ID, app.ID+"/"+api
		r.find = m.findIn(collectionOf(KindSubscription), url.Values{"api": {api}, "application": {app.ID}}, "api", api)
	}
	return r
}

// ListOtherAPIKeys returns the IDs of an application's API keys, apart from these keys.
func (m *Importer) ListOtherAPIKeys(ctx context.Context, application string, keys []string) (ids []string, err error) {
	held, err := listAll[struct{ ID string }](ctx, m, applicationsPath+"/"+application+"/api-keys", nil)
	for _, k := range held {
		if !slices.ContainsFunc(keys, func(key string) bool { return m.idOfAPIKey(key) == k.ID }) {
			ids = append(ids, k.ID)
		}
	}
	return ids, err
}

// Subscription holds the fields of a tenant's subscription that an import looks at.
type Subscription struct {
	API, Application, State string
	Scopes                  []string
}

// ListSubscriptions returns the subscriptions of the application with this ID.
func (m *Importer) ListSubscriptions(ctx context.Context, application string) ([]Subscription, error) {
	return listAll[Subscription](ctx, m, collectionOf(KindSubscription), url.Values{"application": {application}})
}

// NoteKeptAccess reports what a caller may do here, although the export does not let it. server names the export, and command ends that
// access.
func (m *Importer) NoteKeptAccess(server, caller, access, command string) {
	m.NoteServerGap(server, fmt.Sprintf("%.200s keeps %s, which the export does not give it", caller, access), "to end that, run '"+command+"'")
}

// NoteKeptSubscription calls NoteKeptAccess for a subscription, if that is active.
func (m *Importer) NoteKeptSubscription(server, caller string, s Subscription) {
	if s.State == "active" {
		m.NoteKeptAccess(server, caller, "its subscription to "+s.API,
			"keyraft subscription delete "+wording.ShellWord(s.API)+" --application "+wording.ShellWord(s.Application))
	}
}

// API holds the fields of a tenant's API that an import looks at.
type API struct {
	Name, Version, Context string
	Backend                string
	Plans                  []string
	Sandbox                bool
	Operations             []match.Operation
}

// ExpandedContext returns the context with its version, and without a slash at its end.
func (a API) ExpandedContext() string {
	return strings.TrimSuffix(strings.ReplaceAll(a.Context, "{version}", a.Version), "/")
}

// RefuseWithoutAPI is RefuseWithout for a subscription. An API that differs will do if it has the export's context and backend.
// Otherwise it may be another service of the same name.
func (r *Row) RefuseWithoutAPI(api *Row, here, inExport API) bool {
	if api == nil || api.Result != ResultDiffers {
		return r.RefuseWithout("API", api)
	}
	if here.ExpandedContext() != inExport.ExpandedContext() || here.Backend != inExport.Backend {
		r.Refuse("its API has another context or backend here, and may be another service",
			"if it is the same, set those with 'keyraft api update', and import again")
	}
	return r.Result == ""
}

// ListAPIs returns the tenant's APIs.
func (m *Importer) ListAPIs(ctx context.Context) ([]API, error) {
	type listedAPI struct {
		API
		Operations []struct {
			match.Operation
			WithoutSlash bool `json:"without_slash"`
			BeyondBudget bool `json:"beyond_budget"`
		}
	}
	listed, err := listAll[listedAPI](ctx, m, collectionOf(KindAPI), url.Values{})

	var apis []API
	for _, api := range listed {
		for _, o := range api.Operations {
			o.Operation.WithoutSlash = o.WithoutSlash
			o.Operation.BeyondBudget = o.BeyondBudget
			api.API.Operations = append(api.API.Operations, o.Operation)
		}
		apis = append(apis, api.API)
	}
	return apis, err
}

// RefuseTakeover refuses the row of a new API that would get requests of one of the tenant's. own lists the contexts of all APIs of
// the export, among which a wider one expects that.
func (r *Row) RefuseTakeover(context string, existing []API, own []string) {
	for _, api := range existing {
		base := api.ExpandedContext()
		if api.Context != "" && (base == context || match.IsBelow(context, base) && !slices.Contains(own, base)) {
			r.Refuse(fmt.Sprintf("it would take requests from the API %s at %s", api.Name, cmp.Or(base, "/")),
				"give one of them another context, or import into another tenant")
		}
	}
}

// ImportDocument imports an API from a document, unless the tenant has it. Before it creates one, it calls check with the notes of
// the conversion. It returns the name that the API has here.
func (m *Importer) ImportDocument(ctx context.Context, r *Row, document string, check func(notes []string)) (name string, err error) {
	r.path = "/admin/v1/api-imports"
	r.Body = record{"document": document}
	r.isNotUnique = true

	var changes []admin.APIChange
	r.find = func(ctx context.Context) (record, error) {
		answer, err := m.Send(ctx, admin.ImportAPI(admin.APIImport{Document: document, DryRun: new(true)}))
		if err != nil {
			return nil, err
		}

		var report admin.APIImportReport
		if err := json.Unmarshal(answer, &report); err != nil {
			return nil, fmt.Errorf("read the report of %s: %w", r.Name, err)
		}

		var notes []string
		for _, note := range report.Notes {
			notes = append(notes, note.Detail)
		}
		switch name, changes = report.Name, report.Changes; report.Result {
		case "created":
			check(notes)
			return nil, nil
		case "unchanged":
			return record{"document": document}, nil
		}
		return record{}, nil
	}

	if err = m.ImportRows(ctx, KindAPI, []*Row{r}); r.Result == ResultDiffers {
		const fix = "if the export is right, unzip the project and run 'keyraft api import FOLDER'"
		r.Gaps = nil
		for _, c := range changes {
			r.NoteGap(describeValues(c.Kind+" "+c.Name, c.Before, c.After), fix)
		}
		if len(changes) == 0 {
			r.NoteGap("it already exists, and differs from its project", fix)
		}
	}
	return name, err
}

// FindUser returns the tenant's user of this name, or nil.
func (m *Importer) FindUser(ctx context.Context, name string) (map[string]any, error) {
	user, err := m.findRecord(ctx, &Row{Kind: KindUser, Name: name})
	if isRowError(err) { // nobody can have such a name
		return nil, nil
	}
	return user, err
}
