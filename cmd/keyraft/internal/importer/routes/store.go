package routes

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/match"
)

// Migrate stores the gateway's plans, APIs and consumers. It returns only errors that stop the whole import.
func (g *Gateway) Migrate(ctx context.Context, m *importer.Migration) error {
	apis := g.listAPIs()
	m.NoteServerGaps(g.Product, g.Gaps)
	m.NoteServerGap(g.Product, "backends get neither the API key nor headers such as X-Consumer-Username",
		"let them read X-Keyraft-Application, which has the ID that 'keyraft application list' shows; see docs/guides/apis/backend.md")

	if err := g.storeAPIs(ctx, m, apis); err != nil {
		return err
	}
	if err := g.findCounterparts(ctx, m, apis); err != nil {
		return err
	}

	apps, err := g.storeApplications(ctx, m, apis)
	if err != nil {
		return err
	}

	var subscriptions []*importer.Row
	byConsumer := map[*Consumer]map[string]*importer.Row{} // and then by the API's name
	for _, a := range apis {
		for _, c := range g.Consumers {
			if a.admits(c) {
				r := m.NewSubscriptionRow(apps[c], a.Name, a.describeSubscription(c))
				if a.Result == importer.ResultDiffers && a.counterpart != nil {
					a.fitSubscription(r, c)
				} else {
					r.RefuseWithout("API", a.Row)
				}
				subscriptions = append(subscriptions, r)
				if byConsumer[c] == nil {
					byConsumer[c] = map[string]*importer.Row{}
				}
				byConsumer[c][a.Name] = r
			}
		}
	}
	if err := m.ImportRows(ctx, importer.KindSubscription, subscriptions); err != nil {
		return err
	}
	return m.ImportRows(ctx, importer.KindAPIKey, g.listKeys(m, apps, byConsumer)) // a key can name only APIs that admit it
}

func (g *Gateway) storeAPIs(ctx context.Context, m *importer.Migration, apis []*api) error {
	existing, err := m.ListAPIs(ctx)
	if err != nil {
		return err
	}
	var contexts []string
	for _, a := range apis {
		contexts = append(contexts, a.context)
	}

	plans, needs := map[string]*importer.Row{}, map[*api][]*importer.Row{}
	var scopes []*importer.Row
	for _, a := range apis {
		if !slices.ContainsFunc(existing, func(other importer.API) bool { return other.Name == a.Name }) {
			a.RefuseTakeover(a.context, slices.DeleteFunc(slices.Clone(existing), a.isRival), contexts)
		}
		if !a.admitsAnybody() && a.shields == nil {
			a.NoteGap("it admits nobody, so it is not created", "create it by hand if you need it")
			a.Result = importer.ResultRefused
		}
		if a.Result != "" {
			continue
		}

		needs[a] = a.listScopes()
		scopes = append(scopes, needs[a]...)
		a.describe(g.Routes)
		for _, p := range a.choosePlans() {
			if plans[p.Name()] != nil {
				m.NoteServerGap(g.Product, "each API counts calls by itself, even if their routes shared a limit", "lower the plans if the sum matters")
			}
			plans[p.Name()] = cmp.Or(plans[p.Name()], p.NewRow(p.Name()))
			needs[a] = append(needs[a], plans[p.Name()])
		}
	}

	if err := m.ImportRows(ctx, importer.KindPlan, slices.Collect(maps.Values(plans))); err != nil {
		return err
	}
	if err := m.ImportRows(ctx, importer.KindScope, scopes); err != nil {
		return err
	}

	for a, needed := range needs {
		for _, r := range needed {
			a.RefuseWithout(r.Kind+" "+r.Name, r)
		}
	}
	return importInStages(ctx, m, apis)
}

// isRival reports whether an API of the tenant stands for one that the file has at the same context.
func (a *api) isRival(other importer.API) bool {
	return other.ExpandedContext() == a.context && slices.ContainsFunc(a.rivals, func(rival *api) bool { return rival.Name == other.Name })
}

// importInStages stores the APIs. One whose rival is refused is refused too, because it would get the requests for that one's host.
func importInStages(ctx context.Context, m *importer.Migration, apis []*api) error {
	for stage := range stages {
		var rows []*importer.Row
		for _, a := range apis {
			if a.stage() != stage {
				continue
			}
			if i := slices.IndexFunc(a.rivals, (*api).isRefused); i >= 0 && a.Result == "" {
				a.RefuseWithout("API "+a.rivals[i].Name, a.rivals[i].Row)
			}
			rows = append(rows, a.Row)
		}

		if err := m.ImportRows(ctx, importer.KindAPI, rows); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) isRefused() bool { return a.Result == importer.ResultRefused }

// listScopes gives a scope to each rule that admits only some of the API's callers, and returns the rows of these scopes.
func (a *api) listScopes() (rows []*importer.Row) {
	for i := range a.rules {
		r := &a.rules[i]
		if len(r.callers) == 0 || len(r.callers) == len(a.limits) {
			continue
		}
		if j := slices.IndexFunc(a.rules[:i], r.admitsSame); j >= 0 {
			r.scope = a.rules[j].scope
			continue
		}
		r.scope = a.Name + ":" + strings.ToLower(cmp.Or(r.method, "other"))
		if r.path == "/" {
			r.scope += "-root"
		}
		if slices.ContainsFunc(rows, func(other *importer.Row) bool { return other.Name == r.scope }) {
			r.scope += fmt.Sprint("-", len(rows)+1)
		}
		rows = append(rows, &importer.Row{Name: r.scope, Body: map[string]any{"name": r.scope, "api": a.Name, "assigned_only": true}})
	}
	return rows
}

// listOperations returns the API's operations. Those for the paths of narrower routes among all are closed.
func (a *api) listOperations(all []*Route) (operations []match.Operation) {
	for _, r := range a.rules {
		operations = append(operations, match.Operation{
			Method: r.method, Path: r.path, Scopes: strings.Fields(r.scope), Public: r.isPublic, Closed: r.isClosed(),
			WithoutSlash: r.withoutSlash,
		})
	}
	if len(operations) == 0 { // an API without operations allows every path
		operations = append(operations, match.Operation{Path: "/*", Closed: true})
	}
	for _, path := range a.listNarrower(all) {
		operations = append(operations, match.Operation{Path: path, Closed: true})
	}
	return operations
}

// describe sets the fields of the API's record, apart from its plans.
func (a *api) describe(all []*Route) {
	var operations []map[string]any
	for i, r := range a.listOperations(all) {
		operation := map[string]any{"path": r.Path, "scopes": importer.SortedSet(r.Scopes)}
		if r.Method != "" {
			operation["method"] = r.Method
		}
		switch {
		case r.Public:
			operation["public"] = true
		case r.Closed:
			operation["closed"] = true
		}
		if r.Public && a.rules[i].rate.Calls > 0 { // the operations begin with the rules
			operation["rate_per_address"] = a.rules[i].rate.AsLimit()
		}
		if r.Public && a.rules[i].takesWebSockets {
			operation["websocket"] = true
		}
		if r.WithoutSlash {
			operation["without_slash"] = true
		}
		operations = append(operations, operation)
	}

	a.address = cmp.Or(a.shields, a).backendAddress()
	a.Body = map[string]any{
		"name": a.Name, "context": cmp.Or(a.context, "/"), "backend": a.address, "operations": operations, "subscription": "approval",
		"access_tokens": false, "pass_token": true, // the source has left Authorization to the backend
	}
	if a.host != "" {
		a.Body["address"] = a.publicAddress()
	}
	if a.shields != nil {
		a.NoteGap(fmt.Sprintf("it admits nobody, and keeps the API %s from answering at %s", a.shields.Name, cmp.Or(a.host, "other hosts")),
			"keep it as long as that API exists")
		return
	}

	a.describeForwarding()
	a.describeCORS()

	headers, queries := listKeyPlaces(all) // clients send their key to public routes too, and no backend must get it
	if a.keyed != nil {
		headers, queries = a.keyed.KeyHeaders, a.keyed.KeyQueries
	}
	a.SetTexts(map[string]string{"api_key_header": strings.Join(headers, ","), "api_key_query": strings.Join(queries, ",")})
}

// backendAddress returns the backend as the API's record has it. A request for the bare context goes where it went before, or else where
// the one with a final slash did.
func (a *api) backendAddress() string {
	forSlash := slices.ContainsFunc(a.open, func(r *Route) bool { return r.Path == a.context+"/" && r.template == "" })
	for _, r := range a.open {
		if r.Doubt != "" || forSlash && !a.owns(r) {
			continue
		}
		if r.matchesPath(a.context) && r.Rewrite(a.context) == a.backend {
			return a.lead.Origin + cmp.Or(a.backend, "/")
		}
	}
	return a.lead.Origin + a.backend + "/"
}

// listKeyPlaces returns the headers and query parameters from which the routes read keys. If there are more than an API can name, it
// returns the most common ones.
func listKeyPlaces(all []*Route) (headers, queries []string) {
	for _, r := range all {
		headers, queries = append(headers, r.KeyHeaders...), append(queries, r.KeyQueries...)
	}
	return listMostCommon(headers, match.IsKeyHeader), listMostCommon(queries, match.IsKeyQuery)
}

func listMostCommon(names []string, isFit func(string) bool) []string {
	uses := map[string]int{}
	for _, name := range names {
		if isFit(name) {
			uses[name]++
		}
	}
	sorted := slices.SortedFunc(maps.Keys(uses), func(x, y string) int { return cmp.Or(uses[y]-uses[x], strings.Compare(x, y)) })
	return sorted[:min(len(sorted), match.MaxKeyPlaces)]
}

// listNarrower returns the operations for the paths of narrower routes. They stay closed here, even if their own API is refused.
func (a *api) listNarrower(all []*Route) (paths []string) {
	for _, r := range all {
		rest, isBelow := strings.CutPrefix(r.context(), a.context+"/")
		if isBelow {
			paths = append(paths, "/"+rest+"/*")
		}
		if isBelow && !r.IsExact && !strings.HasSuffix(r.Path, "/") { // /admin also gets /admin-tools
			paths = append(paths, "/"+rest+"{rest}/*")
		}
	}
	return importer.SortedSet(paths)
}

// choosePlans returns the plans of the API's callers, and offers them. The most common one is the default.
func (a *api) choosePlans() []importer.Plan {
	callers, inexact := map[importer.Plan]int{}, map[importer.Plan]bool{}
	for _, limits := range a.limits {
		p, isExact := importer.FitPlan(limits)
		callers[p]++
		inexact[p] = inexact[p] || !isExact
	}
	if callers[importer.Plan{}] == len(a.limits) {
		return nil
	}
	plans := slices.SortedFunc(maps.Keys(callers), func(x, y importer.Plan) int {
		return cmp.Or(callers[y]-callers[x], strings.Compare(x.Name(), y.Name()))
	})
	var names []string
	for _, p := range plans {
		if names = append(names, p.Name()); inexact[p] {
			a.NoteInexactPlan(p)
		}
	}
	a.Body["plans"], a.hasPlans = names, true
	return plans
}

func (a *api) describeSubscription(c *Consumer) map[string]any {
	fields := map[string]any{"state": "active"}
	if p, _ := importer.FitPlan(a.limits[c]); a.hasPlans {
		fields["plan"] = p.Name()
	}
	// An empty list too, so that a later import sees the scopes that the consumer has lost.
	if slices.ContainsFunc(a.rules, func(r rule) bool { return r.scope != "" }) {
		fields["scopes"] = a.scopesOf(c)
	}
	return fields
}

func (a *api) scopesOf(c *Consumer) []string {
	var scopes []string
	for _, r := range a.rules {
		if r.scope != "" && r.callers[c] {
			scopes = append(scopes, r.scope)
		}
	}
	return importer.SortedSet(scopes)
}

func (g *Gateway) storeApplications(ctx context.Context, m *importer.Migration, apis []*api) (map[*Consumer]*importer.Row, error) {
	existing, err := m.ListApplications(ctx)
	if err != nil {
		return nil, err
	}
	apps, inFile := map[*Consumer]*importer.Row{}, map[string]bool{}
	var rows []*importer.Row
	for _, c := range g.Consumers {
		inFile[c.Name] = true
		r := existing.NewRow(c.Name, g.Product+"/"+c.Name, map[string]any{"name": c.Name})
		r.Gaps = c.Gaps
		if id, _ := existing[g.Product+"/"+c.Name]["id"].(string); id != "" {
			if err := g.reviewAccess(ctx, m, importedConsumer{c, r, id}, apis); err != nil {
				return nil, err
			}
		}
		apps[c], rows = r, append(rows, r)
	}
	for _, origin := range slices.Sorted(maps.Keys(existing)) {
		if name, isOurs := strings.CutPrefix(origin, g.Product+"/"); isOurs && !inFile[name] {
			m.NoteServerGap(g.Product, fmt.Sprintf("the consumer %.100s of an earlier import is not in this file, but keeps its access", name),
				fmt.Sprintf("if it has left, run 'keyraft application delete %s'", existing[origin]["id"]))
		}
	}
	return apps, m.ImportRows(ctx, importer.KindApplication, rows)
}

// placeholder matches what a script or the gateway replaces with the real key.
var placeholder = lazyregexp.New(`^\$[A-Z_][A-Z0-9_]*$|\$\{|\{\{|(?i:^\{vault://|^\$(env|secret)://)|^\*+$`)

// isWeak reports whether a key is short or monotonous enough to be guessed.
func isWeak(key string) bool {
	const minLength, minDistinct = 20, 8
	return len(key) < minLength || len(importer.SortedSet(strings.Split(key, ""))) < minDistinct
}

func (g *Gateway) listKeys(
	m *importer.Migration, apps map[*Consumer]*importer.Row, subscriptions map[*Consumer]map[string]*importer.Row,
) (rows []*importer.Row) {
	uses := map[string]int{}
	for _, c := range g.Consumers {
		for _, key := range c.Keys {
			uses[key]++
		}
	}
	for _, c := range g.Consumers {
		var apis []string
		for name, r := range subscriptions[c] {
			if r.Result != importer.ResultRefused {
				apis = append(apis, name)
			}
		}

		for i, key := range c.Keys {
			r := m.NewAPIKeyRow(apps[c], fmt.Sprintf("%s#%d", c.Name, i+1), key, apis)
			switch {
			case key == "" || placeholder.MatchString(key):
				r.Refuse("the file has a placeholder or nothing in place of the key", "fill in the key, and import again")
			case match.LooksLikeAPIKey(key):
				r.Refuse("it begins like one of this server's own keys", "create a new one with 'keyraft api-key create'")
			case uses[key] > 1:
				r.Refuse("the file has this key more than once", "leave it to one consumer, and import again")
			case isWeak(key):
				r.NoteGap("the key works, but is weak: it has fewer than 20 characters, or few different ones",
					"give its owner a new one from 'keyraft api-key create', then revoke it")
			}
			rows = append(rows, r)
		}
	}
	return rows
}
