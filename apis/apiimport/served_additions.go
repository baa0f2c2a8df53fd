package apiimport

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
)

const undescribed = `{"responses":{"default":{"description":""}}}`

// addUndescribed adds the operations that gateways serve and that the document lacks, such as those added by hand. OpenAPI has no way
// to say "any method" or "any path below".
func (f *pathFilter) addUndescribed(document jsonObject, operations []match.Operation) jsonObject {
	paths := splitObject(document.get("paths"))
	described, positions := map[string]bool{}, map[string]int{}
	for i, path := range slices.Concat(paths, splitObject(document.get("x-ms-paths"))) {
		plain := f.convertPath(path.name)
		if i < len(paths) && plain == path.name {
			positions[keyOf("", plain)] = i
		}
		for _, m := range splitObject(path.value) {
			described[keyOf(strings.ToUpper(m.name), plain)] = true
		}
	}

	known := methods
	switch version := string(document.get("openapi")); {
	case version == "":
		known = methods[:slices.Index(methods, "trace")]
	case !strings.Contains(version, "3.2"):
		known = methods[:slices.Index(methods, "query")]
	}

	for _, o := range operations {
		method := strings.ToLower(o.Method)
		if o.Closed || described[keyOf(o.Method, o.Path)] || !slices.Contains(known, method) || strings.Contains(o.Path, "*") {
			continue
		}
		i, hasItem := positions[keyOf("", o.Path)]
		if !hasItem {
			i = len(paths)
			positions[keyOf("", o.Path)] = i
			paths = append(paths, jsonMember{name: o.Path})
		}
		operation := f.declareParameters(paths[i].name, splitObject(jsontext.Value(undescribed)))
		paths[i].value = append(splitObject(paths[i].value), jsonMember{method, operation.join()}).join()
	}
	return document.set("paths", paths.join())
}

// declareParameters adds the parameters of a path that its item, or an operation, does not list.
func (f *pathFilter) declareParameters(path string, owner jsonObject) jsonObject {
	var list []jsontext.Value
	_ = json.Unmarshal(owner.get("parameters"), &list) // anything else lists none
	isListed := map[string]bool{}
	for _, text := range list {
		var parameter struct {
			Ref  string `json:"$ref"`
			Name string `json:"name"`
			In   string `json:"in"`
		}
		_ = json.Unmarshal(text, &parameter) // as above
		if parameter.Ref != "" {
			return owner // it may be any of them, and a second one would be invalid
		}
		if parameter.In == "path" {
			isListed[parameter.Name] = true
		}
	}

	for _, variable := range serverVariable.FindAllString(path, -1) {
		name := strings.Trim(variable, "{}")
		if isListed[name] {
			continue
		}
		kind := newMember("schema", map[string]string{"type": "string"})
		if f.isSwagger {
			kind = newMember("type", "string")
		}
		isListed[name] = true
		list = append(list, jsonObject{newMember("name", name), newMember("in", "path"), newMember("required", true), kind}.join())
	}

	if len(list) == 0 {
		return owner
	}
	return owner.set("parameters", newMember("", list).value)
}
