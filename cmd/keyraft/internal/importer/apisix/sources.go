package apisix

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
)

const guide = "docs/guides/migrate/from-apisix.md"

// adminLists names the lists of the Admin API that say who may call what.
var adminLists = strings.Fields("routes services upstreams plugin_configs global_rules consumers consumer_groups ssls")

// unwrapLists replaces the answers of the Admin API with their items, as apisix.yaml has them. The member credentials holds the answers
// for each consumer's credentials.
func (f *file) unwrapLists(root importer.Members) {
	if !isAnswer(root, "routes") {
		return
	}
	if root["global_rules"] == nil {
		f.Fail("it lacks global_rules, which may guard every route; export all lists as in %s", guide)
	}

	lists := map[string][]map[string]any{}
	for _, name := range adminLists {
		if isAnswer(root, name) {
			lists[name] = f.listValues(f.Object(root, name), name)
		}
	}
	for _, answer := range f.Objects(root, "credentials") {
		lists["consumers"] = append(lists["consumers"], f.listValues(answer, "credentials")...)
	}

	for name, values := range lists {
		text, _ := json.Marshal(values) // it was JSON before
		root.Set(name, string(text))
	}
}

// isAnswer reports whether a member is an object, where apisix.yaml has a list.
func isAnswer(root importer.Members, name string) bool {
	return len(importer.Read[importer.Members](root, name)) > 0
}

// listValues returns the records in an answer of the Admin API.
func (f *file) listValues(answer importer.Members, name string) []map[string]any {
	items := f.Objects(answer, "list")
	total, err := strconv.Atoi(answer.Text("total"))
	if err != nil || total != len(items) {
		f.Fail("%s is no whole list of the Admin API of APISIX 3; export it as in %s", name, guide)
	}

	values := []map[string]any{}
	for _, item := range items {
		value := importer.Read[map[string]any](item, "value")
		if value == nil {
			f.Fail("an item of %s has no value; export it as in %s", name, guide)
			return nil
		}
		if _, id, _ := strings.Cut(item.Text("key"), "/consumers/"); strings.Contains(id, "/credentials/") {
			value["id"] = id
		}
		values = append(values, value)
	}
	return values
}

// checkForADC recognizes a dump by ADC, which has the routes inside their services. Its early releases wrote a name and a version instead.
func (f *file) checkForADC(root importer.Members) {
	nestsRoutes := slices.ContainsFunc(f.Objects(root, "services"), func(service importer.Members) bool { return service["routes"] != nil })
	f.isFromADC = nestsRoutes || root["name"] != nil && root["version"] != nil
	if f.isFromADC {
		f.NoteGap("a dump by ADC lacks routes without a service, some plugins and upstreams, and whether a route is disabled",
			"import the Admin API's lists instead; see "+guide)
	}
}
