package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// randomWrite is a command line, with the calls that it names.
type randomWrite struct {
	args          []string
	file          string // the text of the file that it reads
	grants, takes func(probedCall) bool
	neverAsks     bool
	blocks, lifts string // a caller and the first letters of a line of versions
}

func newRandomWrite(format string, values ...any) randomWrite {
	args := strings.Fields(fmt.Sprintf(format, values...))
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "|", " ")
	}
	none := func(probedCall) bool { return false }
	return randomWrite{args: args, grants: none, takes: none}
}

func (w *changingTenant) pick(from ...string) string { return from[w.random.IntN(len(from))] }

func (w *changingTenant) pickWrite() randomWrite {
	existing := w.listAPIs()
	absent := slices.DeleteFunc(slices.Clone(randomAPIs), func(name string) bool { return slices.Contains(existing, name) })
	kind := w.random.IntN(12)
	if len(existing) == 0 || kind == 0 && len(absent) > 0 {
		return w.pickNewAPI(w.pick(absent...), existing)
	}

	switch api := w.pick(existing...); kind {
	case 1, 2, 3:
		return w.pickSubscriptionChange(api)
	case 4:
		return w.pickScopeChange()
	case 5:
		return w.pickAnswer(api, w.pickFile(api))
	case 6:
		return w.pickAnswer(api, w.pickImport(api))
	case 7, 8:
		return w.pickSetting(api)
	default:
		return w.pickAnswer(api, w.pickOperation(api))
	}
}

// pickAnswer lets some writes of an API say whether its subscribers get the scopes that it has not had.
func (w *changingTenant) pickAnswer(api string, write randomWrite) randomWrite {
	switch w.random.IntN(4) {
	case 0:
		write.args = append(write.args, "--withhold-new-scopes")
	case 1:
		stored := w.Expect(200, "GET", "/admin/v1/apis/"+api, nil).Body
		isNew := func(scope string) bool {
			return !strings.Contains(stored, `"`+scope+`"`) && strings.Contains(write.file+strings.Join(write.args, " "), scope)
		}
		if slices.ContainsFunc(randomScopes, isNew) {
			write.args = append(write.args, "--grant-new-scopes")
			write.grants = func(c probedCall) bool { return c.caller != anybody }
		}
	}
	return write
}

func (w *changingTenant) pickNewAPI(name string, existing []string) randomWrite {
	write := newRandomWrite("api undelete %s", name)
	if earlier := slices.DeleteFunc(existing, func(api string) bool { return api >= name }); name != "wiki" && len(earlier) > 0 {
		write = newRandomWrite("api new-version %s %s --context /%[2]s", earlier[len(earlier)-1], name)
	} else if name == "wiki" && w.random.IntN(2) == 0 {
		write = newRandomWrite("api create %s --context /%[1]s --operation GET|/*=%s", name, w.pick(randomScopes...))
	}
	write.grants = func(c probedCall) bool { return c.api == name }
	return write
}

func (w *changingTenant) pickSubscriptionChange(api string) randomWrite {
	caller := w.pick(randomCallers...)
	verb := w.pick("create", "create", "create --scope read", "update --scope "+w.pick(randomScopes...), "block", "unblock", "delete")
	write := newRandomWrite("subscription %s %s %s", verb, api, subscriberFlag(caller))

	// A scope counts at every API that names it, and a token may be for several.
	isHers := func(c probedCall) bool { return c.caller == caller }
	switch verb {
	case "block":
		write.takes, write.neverAsks, write.blocks = isHers, true, caller+" "+api[:3]
	case "delete":
		write.grants = func(c probedCall) bool { return isHers(c) && isVersionOf(c.api, api) } // it lifts a block
		write.takes = func(c probedCall) bool { return isHers(c) && c.api == api }
	default:
		write.grants = isHers
	}
	if verb == "unblock" || verb == "delete" {
		write.lifts = caller + " " + api[:3]
	}
	return write
}

func isVersionOf(a, b string) bool { return a[:3] == b[:3] }

func (w *changingTenant) pickScopeChange() randomWrite {
	scope, client := w.pick(randomScopes...), w.pick("job", "svc")
	switch w.random.IntN(6) {
	case 0:
		return newRandomWrite("scope update %s --assigned-only=%s", scope, w.pick("true", "false"))
	case 1:
		return newRandomWrite("scope update admin --%s %s", w.pick("include", "remove-include"), w.pick("read", "write"))
	case 2:
		return newRandomWrite("scope %s admin", w.pick("delete", "create"))
	case 3:
		return newRandomWrite("client update %s --remove-scope %s", client, scope)
	}
	write := newRandomWrite("client update %s --scope %s", client, scope)
	write.grants = func(c probedCall) bool { return c.caller == client }
	return write
}

func (w *changingTenant) pickSetting(api string) randomWrite {
	isThere := func(c probedCall) bool { return c.api == api }
	switch w.random.IntN(8) {
	case 0:
		write := newRandomWrite("api disable %s", api)
		write.takes, write.neverAsks = func(probedCall) bool { return true }, true // also the calls for which it has given the scope
		return write
	case 1, 2:
		write := newRandomWrite("api enable %s", api)
		write.grants = isThere
		return write
	case 3:
		return newRandomWrite("api deprecate %s --sunset %s", api, w.now().AddDate(0, 0, 10+30*w.random.IntN(3)).Format(time.DateOnly))
	case 4:
		return newRandomWrite("api delete %s", api)
	}
	return newRandomWrite("api update %s %s", api, w.pick("--deprecated=false", "--subscription open", "--subscription approval",
		"--subscription self_service", "--api-keys=false", "--api-keys", "--replace-audience urn:"+api))
}

// grantsReading names the reading operations that a write lists, which a grant covers if they are new.
func (w *changingTenant) grantsReading(api string, requests ...string) func(probedCall) bool {
	stored := w.Expect(200, "GET", "/admin/v1/apis/"+api, nil).Body
	return func(c probedCall) bool {
		path, reads := strings.CutPrefix(c.request, "GET ")
		isNew := !strings.Contains(stored, `"method":"GET","path":"`+path+`"`) && !strings.Contains(stored, `"method":"GET","path":"/*"`)
		return c.api == api && c.caller != anybody && reads && isNew && slices.Contains(requests, c.request)
	}
}

func (w *changingTenant) pickOperation(api string) randomWrite {
	request := w.pick(append([]string{"GET /*", "DELETE /*"}, randomRequests...)...)
	rule := w.pick("--operation %s=read", "--operation %s=write", "--operation %s=admin", "--operation %s", "--public %s", "--closed %s",
		"--remove-operation %s")
	write := newRandomWrite("api update %s "+rule, api, strings.ReplaceAll(request, " ", "|"))
	write.grants = w.grantsReading(api, request)
	return write
}

// pickRules returns some requests, each with a scope, or with "public".
func (w *changingTenant) pickRules() (requests, needs []string) {
	for _, request := range randomRequests {
		if request == "GET /a" || w.random.IntN(2) == 0 {
			requests, needs = append(requests, request), append(needs, w.pick("read", "read", "write", "admin", "public"))
		}
	}
	return requests, needs
}

// withFile returns the write that reads a file, whose path takes the place of the verb in format.
func (w *changingTenant) withFile(format, text, api string, requests []string) randomWrite {
	path := filepath.Join(w.t.TempDir(), "api.yaml")
	writeTestFile(w.t, path, text)

	write := newRandomWrite(format, path)
	write.file, write.grants = text, w.grantsReading(api, requests...)
	return write
}

func (w *changingTenant) pickFile(api string) randomWrite {
	requests, needs := w.pickRules()
	var operations []string
	for i, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		need := strings.Replace("scopes: ["+needs[i]+"]", "scopes: [public]", "public: true", 1)
		operations = append(operations, fmt.Sprintf("{method: %s, path: %s, %s}", method, path, need))
	}

	const document = "{kind: API, name: %s, spec: {context: /%[1]s, %s operations: [%s]}}"
	more := w.pick("", "subscription: open,", "audience: 'urn:pay',")
	if earlier := w.Expect(200, "GET", "/admin/v1/apis/"+api, nil).Field("succeeds"); earlier != "" {
		more += " succeeds: " + earlier + ","
	}
	return w.withFile("apply -f %s", fmt.Sprintf(document, api, more, strings.Join(operations, ", ")), api, requests)
}

func (w *changingTenant) pickImport(api string) randomWrite {
	requests, needs := w.pickRules()
	methods := map[string][]string{}
	for i, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		need := strings.Replace("{o: ["+needs[i]+"]}", "{o: [public]}", "{}", 1)
		methods[path] = append(methods[path], fmt.Sprintf("%s: {security: [%s]}", strings.ToLower(method), need))
	}

	const document = `{openapi: 3.0.0, info: {title: %s, version: "1"}, paths: {/a: {%s}, /b: {%s}}, components: {securitySchemes: ` +
		`{o: {type: oauth2, flows: {clientCredentials: {tokenUrl: /token, scopes: {read: r, write: w, admin: a}}}}}}}`
	text := fmt.Sprintf(document, api, strings.Join(methods["/a"], ", "), strings.Join(methods["/b"], ", "))
	return w.withFile("api import %s --name "+api+" --context /"+api+w.pick("", " --overwrite"), text, api, requests)
}
