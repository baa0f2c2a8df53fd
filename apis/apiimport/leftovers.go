package apiimport

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
)

// swaggerSections are the members in which a document of Swagger 2 has its components.
var swaggerSections = []string{"definitions", "parameters", "responses"}

// componentRef matches the start of a reference to a component, or to a part of it. A discriminator's mapping has such strings too.
var componentRef = lazyregexp.New(`"#/(components/[^/"]+|definitions|parameters|responses)/([^/"]+)`)

// discriminatorMapping matches a mapping, whose values may be the bare names of schemas.
var discriminatorMapping = lazyregexp.New(`"mapping":(\{[^{}]*\})`)

type component struct{ section, name string }

// dropLeftovers removes from served the components and tags that only the operations use which it lacks of whole. A component to which no
// operation refers stays, since it may be a subtype that a discriminator selects.
func dropLeftovers(whole, served jsonObject) jsonObject {
	components := listComponents(whole)
	usedBefore := findUsed(components, listUsers(whole))

	users := listUsers(served)
	for c, text := range components {
		if !usedBefore[c] {
			users = append(users, text)
		}
	}
	used := findUsed(components, users)

	keepUsed := func(section string) func(jsonObject) jsonObject {
		return func(all jsonObject) jsonObject {
			return slices.DeleteFunc(all, func(m jsonMember) bool {
				return usedBefore[component{section, m.name}] && !used[component{section, m.name}]
			})
		}
	}
	for _, section := range swaggerSections {
		served.edit(section, keepUsed(section))
	}
	served.edit("components", func(sections jsonObject) jsonObject {
		for _, section := range sections {
			sections.edit(section.name, keepUsed("components/"+section.name))
		}
		return sections
	})

	return dropTags(served, listTags(whole), listTags(served))
}

func listComponents(document jsonObject) map[component]jsontext.Value {
	all := map[component]jsontext.Value{}
	add := func(section string, text jsontext.Value) {
		for _, m := range splitObject(text) {
			all[component{section, m.name}] = m.value
		}
	}

	for _, section := range swaggerSections {
		add(section, document.get(section))
	}
	for _, section := range splitObject(document.get("components")) {
		add("components/"+section.name, section.value)
	}
	return all
}

// listUsers returns the parts of a document that are no components.
func listUsers(document jsonObject) (texts []jsontext.Value) {
	for _, m := range document {
		if m.name != "components" && !slices.Contains(swaggerSections, m.name) {
			texts = append(texts, m.value)
		}
	}
	return texts
}

// findUsed returns the components to which texts refer, also through other components.
func findUsed(components map[component]jsontext.Value, texts []jsontext.Value) map[component]bool {
	used := map[component]bool{}
	use := func(c component) {
		if !used[c] {
			used[c] = true
			texts = append(texts, components[c])
		}
	}

	for i := 0; i < len(texts); i++ {
		for _, ref := range componentRef.FindAllSubmatch(texts[i], -1) {
			name, _ := url.PathUnescape(string(ref[2])) // "" is found nowhere
			use(component{string(ref[1]), pointerEscapes.Replace(name)})
		}
		for _, mapping := range discriminatorMapping.FindAllSubmatch(texts[i], -1) {
			for _, m := range splitObject(mapping[1]) {
				use(component{"components/schemas", strings.Trim(string(m.value), `"`)})
			}
		}
	}
	return used
}

// listTags returns the tags of a document's operations.
func listTags(document jsonObject) map[string]bool {
	all := map[string]bool{}
	for _, path := range slices.Concat(splitObject(document.get("paths")), splitObject(document.get("webhooks"))) {
		for _, operation := range splitObject(path.value) {
			var tags []string
			_ = json.Unmarshal(splitObject(operation.value).get("tags"), &tags) // anything else names no tags
			for _, tag := range tags {
				all[tag] = true
			}
		}
	}
	return all
}

// dropTags removes the descriptions of the tags that are in before, but not in after.
func dropTags(document jsonObject, before, after map[string]bool) jsonObject {
	var tags []jsontext.Value
	if maps.Equal(before, after) || json.Unmarshal(document.get("tags"), &tags) != nil {
		return document
	}

	tags = slices.DeleteFunc(tags, func(tag jsontext.Value) bool {
		var name string
		_ = json.Unmarshal(splitObject(tag).get("name"), &name) // a tag without a name stays
		return before[name] && !after[name]
	})
	i := slices.IndexFunc(document, func(m jsonMember) bool { return m.name == "tags" })
	document[i] = newMember("tags", tags)
	return document
}
