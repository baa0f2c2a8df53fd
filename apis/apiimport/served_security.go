package apiimport

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
)

// requirements is a value of security: a request must satisfy all schemes of any one item.
type requirements []map[string][]string

// securityWriter makes a document's operations ask for what gateways do, whose rules can change after the import.
type securityWriter struct {
	*pathFilter
	operations []match.Operation
	numbered   *match.API // each operation needs its index as a scope, so that a refusal tells which one decides

	kinds    map[string]schemeKind
	general  jsontext.Value  // the document's own security
	scheme   string          // the one that new requirements name
	scopes   map[string]bool // that they name; nil: there are none
	hasUsers bool            // one of them is for users only
}

// alignSecurity replaces the security of each operation for which gateways apply another rule.
func (f *pathFilter) alignSecurity(document jsonObject, operations []match.Operation) (jsonObject, error) {
	api := match.API{Name: "document"}
	for i, o := range operations {
		api.Operations = append(api.Operations, match.Operation{Method: o.Method, Path: o.Path, Scopes: []string{strconv.Itoa(i)}})
	}
	table, err := match.New(nil, []match.API{api})
	if err != nil {
		return nil, fmt.Errorf("read the API's operations: %w", err)
	}
	w := &securityWriter{pathFilter: f, operations: operations, numbered: table.API("", api.Name), general: document.get("security")}

	components := splitObject(document.get("components"))
	schemes := splitObject(components.get("securitySchemes"))
	if f.isSwagger {
		schemes = splitObject(document.get("securityDefinitions"))
	}
	w.chooseScheme(schemes)

	document = document.edit("paths", w.alignPaths).edit("x-ms-paths", w.alignPaths)
	if w.scopes == nil {
		return document, nil
	}

	declared := schemes.set(w.scheme, w.declareScopes(splitObject(schemes.get(w.scheme))).join()).join()
	if f.isSwagger {
		return document.set("securityDefinitions", declared), nil
	}
	return document.set("components", components.set("securitySchemes", declared).join()), nil
}

// chooseScheme takes the document's first scheme of OAuth, or else a free name.
func (w *securityWriter) chooseScheme(schemes jsonObject) {
	w.kinds = map[string]schemeKind{}
	for _, m := range schemes {
		w.kinds[m.name] = kindOf(newReader(string(m.value)).root)
		if w.scheme == "" && w.kinds[m.name] == oauthScheme {
			w.scheme = m.name
		}
	}

	for name := "oauth"; w.scheme == ""; name += "_" {
		if _, isTaken := w.kinds[name]; !isTaken {
			w.scheme = name
		}
	}
}

func (w *securityWriter) alignPaths(paths jsonObject) jsonObject {
	for i, path := range paths {
		alignOthers := func(others jsonObject) jsonObject {
			for j, m := range others {
				others[j].value = w.alignOperation(path.name, m)
			}
			return others
		}

		item := splitObject(path.value).edit("additionalOperations", alignOthers)
		for j, m := range item {
			if slices.Contains(methods, m.name) {
				item[j].value = w.alignOperation(path.name, m)
			}
		}
		paths[i].value = item.join()
	}
	return paths
}

func (w *securityWriter) alignOperation(path string, m jsonMember) jsontext.Value {
	needs, _ := w.numbered.CheckScopes("", match.Request{Method: strings.ToUpper(m.name), URL: match.SamplePath(w.convertPath(path))})
	if len(needs) == 0 { // the API lists no operations
		return m.value
	}
	index, _ := strconv.Atoi(needs[0]) // see numbered
	rule, operation := w.operations[index], splitObject(m.value)

	text := operation.get("security")
	if text == nil {
		text = w.general
	}
	var stated requirements
	_ = json.Unmarshal(text, &stated) // anything else states none
	if w.agrees(stated, rule) {
		return m.value
	}
	return operation.set("security", newMember("", w.require(rule)).value).join()
}

// agrees reports whether a document's requirements need no change.
func (w *securityWriter) agrees(stated requirements, rule match.Operation) bool {
	if rule.Public {
		return len(stated) == 0 || slices.ContainsFunc(stated, func(schemes map[string][]string) bool { return len(schemes) == 0 })
	}
	if len(stated) == 0 {
		return len(rule.Scopes)+len(rule.ScopeSets) == 0 && len(w.kinds) == 0 // a document that is silent about tokens
	}

	var sets [][]string
	for _, schemes := range stated {
		if len(schemes) == 0 {
			return false
		}
		for name := range schemes {
			if w.kinds[name] == otherScheme {
				return false
			}
		}
		sets = append(sets, slices.Concat(slices.Collect(maps.Values(schemes))...))
	}
	return maps.Equal(indexSets(sets), indexSets(listScopeSets(rule)))
}

// require returns the requirements for a rule, and notes what their scheme has to offer.
func (w *securityWriter) require(rule match.Operation) requirements {
	all := requirements{}
	if rule.Public {
		return all
	}

	if w.scopes == nil {
		w.scopes = map[string]bool{}
	}
	w.hasUsers = w.hasUsers || rule.UsersOnly
	for _, set := range listScopeSets(rule) {
		all = append(all, map[string][]string{w.scheme: set})
		for _, scope := range set {
			w.scopes[scope] = true
		}
	}
	return all
}

// declareScopes adds the scopes of the new requirements to their scheme, which it makes if it is nil. redirectSchemes fills in the URLs.
func (w *securityWriter) declareScopes(scheme jsonObject) jsonObject {
	if scheme == nil {
		scheme = splitObject(jsontext.Value(w.describeScheme()))
	}
	declare := func(flow jsonObject) jsonObject {
		scopes, missing := splitObject(flow.get("scopes")), maps.Clone(w.scopes)
		for _, m := range scopes {
			delete(missing, m.name)
		}
		for _, scope := range slices.Sorted(maps.Keys(missing)) {
			scopes = append(scopes, newMember(scope, ""))
		}
		return flow.set("scopes", scopes.join())
	}

	if w.isSwagger {
		return declare(scheme)
	}
	return scheme.edit("flows", func(flows jsonObject) jsonObject {
		for i, flow := range flows {
			flows[i].value = declare(splitObject(flow.value)).join()
		}
		return flows
	})
}

func (w *securityWriter) describeScheme() string {
	switch {
	case w.isSwagger && w.hasUsers:
		return `{"type":"oauth2","flow":"accessCode","authorizationUrl":"","tokenUrl":""}`
	case w.isSwagger:
		return `{"type":"oauth2","flow":"application","tokenUrl":""}`
	case w.hasUsers:
		return `{"type":"oauth2","flows":{"clientCredentials":{"tokenUrl":""},"authorizationCode":{"authorizationUrl":"","tokenUrl":""}}}`
	}
	return `{"type":"oauth2","flows":{"clientCredentials":{"tokenUrl":""}}}`
}

// listScopeSets returns the alternatives of a rule that needs a token.
func listScopeSets(rule match.Operation) [][]string {
	sets := slices.Clone(rule.ScopeSets)
	for _, scope := range rule.Scopes {
		sets = append(sets, []string{scope})
	}
	if len(sets) == 0 {
		return [][]string{{}}
	}
	return sets
}

func indexSets(sets [][]string) map[string]bool {
	index := map[string]bool{}
	for _, set := range sets {
		index[strings.Join(slices.Compact(slices.Sorted(slices.Values(set))), " ")] = true
	}
	return index
}
