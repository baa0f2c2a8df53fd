package routes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/wording"
)

// otherMethod stands for the methods that no operation names.
const otherMethod = "OTHER"

// counterpart is the tenant's API that has the name of one of the file's. The gateways' own rules say what each of the two allows.
type counterpart struct {
	importer.API
	here, inFile   *match.API
	methods, paths []string // of the operations of both
}

// findCounterparts compares the APIs with those of the tenant, after they were stored.
func (g *Gateway) findCounterparts(ctx context.Context, m *importer.Migration, apis []*api) error {
	existing, err := m.ListAPIs(ctx)
	if err != nil {
		return err
	}
	byName, isServed := map[string]importer.API{}, map[string]bool{}
	for _, other := range existing {
		byName[other.Name], isServed[other.ExpandedContext()] = other, true
	}
	// The requests of a narrower route that has its own API never reach a wider one.
	unserved := slices.DeleteFunc(slices.Clone(g.Routes), func(r *Route) bool { return isServed[r.context()] })
	for _, a := range apis {
		if other, exists := byName[a.Name]; exists {
			if a.counterpart, err = newCounterpart(other, a.listOperations(unserved)); err != nil {
				return fmt.Errorf("compare the API %s: %w", a.Name, err)
			}
			if a.counterpart.isOnlyPublicHere() && other.ExpandedContext() == a.context {
				m.NoteServerGap(g.Product, fmt.Sprintf("the API %s keeps public operations that are not public in the export", a.Name),
					"to end that, change its operations with 'keyraft api update "+wording.ShellWord(a.Name)+"'")
			}
		}
	}
	return nil
}

func newCounterpart(here importer.API, inFile []match.Operation) (*counterpart, error) {
	const tenant = "any"
	table, err := match.New(nil, []match.API{
		{Tenant: tenant, Name: "here", Operations: here.Operations}, {Tenant: tenant, Name: "file", Operations: inFile},
	})
	if err != nil {
		return nil, err
	}
	methods, paths := []string{otherMethod}, []string{"/"}
	for _, r := range slices.Concat(here.Operations, inFile) {
		methods, paths = append(methods, cmp.Or(strings.Trim(r.Method, "*"), otherMethod)), append(paths, r.Path)
	}
	return &counterpart{
		API: here, here: table.API(tenant, "here"), inFile: table.API(tenant, "file"),
		methods: importer.SortedSet(methods), paths: importer.SortedSet(paths),
	}, nil
}

// isOnlyPublicHere reports whether some request needs no credentials here, but does by the file.
func (c *counterpart) isOnlyPublicHere() bool {
	for _, path := range c.paths {
		for _, method := range c.methods {
			if r := (match.Request{Method: method, URL: match.SamplePath(path)}); c.here.IsPublic(r) && !c.inFile.IsPublic(r) {
				return true
			}
		}
	}
	return false
}

// findExcess names some requests that a subscription with these scopes allows here, but that the file does not allow the consumer, as in
// "POST, PUT at /orders/*". It returns "" if there are none.
func (a *api) findExcess(c *Consumer, scopes ...string) string {
	allows := func(api *match.API, scopes []string, r match.Request) bool {
		_, verdict := api.CheckScopes(strings.Join(scopes, " "), r)
		return verdict == match.Allowed
	}

	other := a.counterpart
	for _, path := range slices.Backward(other.paths) { // the bare context is the least telling
		var methods []string
		for _, method := range other.methods {
			r := match.Request{Method: method, URL: match.SamplePath(path)}
			given := other.inFile.IsPublic(r) || a.admits(c) && allows(other.inFile, a.scopesOf(c), r)
			if !given && !other.here.IsPublic(r) && allows(other.here, scopes, r) {
				methods = append(methods, strings.Replace(method, otherMethod, "unlisted methods", 1))
			}
		}
		if len(methods) > 0 {
			return strings.Join(importer.SortedSet(methods), ", ") + " at " + other.ExpandedContext() + path
		}
	}
	return ""
}

// keepGiven returns the scopes that allow the consumer nothing here that the file does not.
func (a *api) keepGiven(c *Consumer, scopes []string) []string {
	return slices.DeleteFunc(importer.SortedSet(scopes), func(scope string) bool { return a.findExcess(c, scope) != "" })
}

// fitSubscription gives the row of a subscription the scopes and the plan of an API that differs from the file's.
func (a *api) fitSubscription(r *importer.Row, c *Consumer) {
	here := a.counterpart.API
	if !r.RefuseWithoutAPI(a.Row, here, importer.API{Context: a.context, Backend: a.address}) {
		return
	}
	if excess := a.findExcess(c); excess != "" {
		r.Refuse("here its API would also allow it "+excess, "give the API the file's operations with 'keyraft api update', and import again")
		return
	}
	var scopes []string
	for _, operation := range here.Operations {
		scopes = append(scopes, operation.Scopes...)
	}
	if delete(r.Body, "scopes"); len(scopes) > 0 {
		r.Body["scopes"] = a.keepGiven(c, scopes)
	}
	if plan, _ := r.Body["plan"].(string); plan != "" && !slices.Contains(here.Plans, plan) {
		delete(r.Body, "plan")
		r.NoteGap("it has its API's default limit, because that does not offer the plan "+plan,
			fmt.Sprintf("run 'keyraft api update API --plan %s', then 'keyraft subscription update API --application NAME --plan %[1]s'", plan))
	}
}

// importedConsumer is a consumer whose application an earlier import has created.
type importedConsumer struct {
	*Consumer
	row *importer.Row
	id  string // of the application
}

// reviewAccess reports what a consumer may do here, but not by the file. If that is a whole API key or subscription, it refuses the
// application. It may stand for a consumer of another gateway, and neither's keys may open the other's APIs.
func (g *Gateway) reviewAccess(ctx context.Context, m *importer.Migration, c importedConsumer, apis []*api) error {
	otherKeys, err := m.ListOtherAPIKeys(ctx, c.id, c.Keys)
	if err != nil {
		return err
	}
	caller, isOther := "the consumer "+c.Name, len(otherKeys) > 0
	for _, key := range otherKeys {
		m.NoteKeptAccess(g.Product, caller, "the API key "+key, "keyraft api-key revoke "+c.id+" "+key)
	}

	subscriptions, err := m.ListSubscriptions(ctx, c.id)
	for _, s := range subscriptions {
		i := slices.IndexFunc(apis, func(a *api) bool { return a.Name == s.API && a.counterpart != nil })
		if i >= 0 && apis[i].findExcess(c.Consumer, s.Scopes...) == "" {
			continue
		}
		if i >= 0 && apis[i].admits(c.Consumer) {
			g.noteExcess(m, apis[i], c, s)
		} else {
			isOther = true
			m.NoteKeptSubscription(g.Product, caller, s)
		}
	}

	if isOther {
		c.row.Refuse("it has API keys or subscriptions that the file does not give it, and they still work, so it gets nothing new",
			"end them and import again, or add what it lacks by hand; if it is another gateway's consumer, rename it in the file")
	}
	return err
}

func (a *api) admits(c *Consumer) bool {
	_, mayCall := a.limits[c]
	return mayCall
}

// noteExcess reports a subscription that the file gives too, but for fewer requests.
func (g *Gateway) noteExcess(m *importer.Migration, a *api, c importedConsumer, s importer.Subscription) {
	if s.State != "active" {
		return
	}
	scopes := `""`
	if given := a.keepGiven(c.Consumer, s.Scopes); len(given) > 0 {
		scopes = wording.ShellWord(strings.Join(given, ","))
	}
	command := fmt.Sprintf("keyraft subscription update %s --application %s --scope %s", wording.ShellWord(s.API), c.id, scopes)
	if a.findExcess(c.Consumer) != "" { // it needs no scope for that
		command = "keyraft api update " + wording.ShellWord(s.API) + " --operation \"METHOD PATH=SCOPE\""
	}
	m.NoteKeptAccess(g.Product, "the consumer "+c.Name, a.findExcess(c.Consumer, s.Scopes...), command)
}
