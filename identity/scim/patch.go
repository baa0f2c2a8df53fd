package scim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	parser "github.com/scim2/filter-parser/v2"
)

const (
	maxOperations = 1000
	maxPaths      = 200 // in the value of one operation
)

// verb is the op of a PATCH operation, in lower case.
type verb string

const (
	opAdd     verb = "add"
	opReplace verb = "replace"
	opRemove  verb = "remove"
)

// patch returns doc with the operations of body applied. It may modify doc, but not body.
func (k *Kind) patch(ctx context.Context, id string, doc, body Object) (Object, error) {
	if err := checkSchemas(body, messagePrefix+"PatchOp"); err != nil {
		return nil, err
	}
	operations, _ := memberOf(body, "Operations").([]any)
	if len(operations) == 0 || len(operations) > maxOperations {
		return nil, invalidSyntax.Withf("Operations must be a list of 1 to %d operations", maxOperations)
	}
	for _, operation := range operations {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if err := k.applyOperation(id, doc, objectOf(operation)); err != nil {
			return nil, err
		}
	}
	return k.normalize(doc)
}

func (k *Kind) applyOperation(id string, doc, operation Object) error {
	op := verb(strings.ToLower(textOf(memberOf(operation, "op"))))
	path, value := memberOf(operation, "path"), memberOf(operation, "value")
	_, hasValue := operation["value"] // null unassigns
	switch {
	case op != opAdd && op != opReplace && op != opRemove:
		return invalidSyntax.With("op must be add, replace or remove")
	case op != opRemove && value == nil && !hasValue:
		return invalidValue.With("add and replace need a value")
	case path != nil && path != "":
		return op.applyAt(k.root, doc, textOf(path), value)
	case op == opRemove:
		return noTarget.With("remove needs a path")
	case objectOf(value) == nil:
		return invalidValue.With("without a path, the value must be an object of attributes")
	}
	if sent := memberOf(objectOf(value), "id"); sent != nil && sent != id { // Okta repeats it
		return mutability.Withf("%s is read-only", "id")
	}
	return op.applyEach(k.root, doc, objectOf(value))
}

// applyEach applies the members of values to doc, which is a value of parent. Entra uses whole paths as their names.
func (op verb) applyEach(parent *attribute, doc, values Object) error {
	if len(values) > maxPaths {
		return tooMany.Withf("one operation may name at most %d attributes; send several", maxPaths)
	}
	for _, path := range slices.Sorted(maps.Keys(values)) {
		if a := parent.child(path); path == "schemas" || a != nil && a.isReadOnly() {
			continue
		}
		if err := op.applyAt(parent, doc, path, values[path]); err != nil {
			return err
		}
	}
	return nil
}

func (op verb) applyAt(parent *attribute, doc Object, path string, value any) error {
	// As in POST and PUT, a custom extension is ignored. It must not hold up a deactivation in the same request.
	lower := strings.ToLower(path)
	if strings.HasPrefix(lower, extensionPrefix) && !strings.HasPrefix(lower, strings.ToLower(enterpriseURN)) {
		return nil
	}
	chain, where, err := parent.parsePath(path)
	clears := op == opRemove || value == nil || value == ""
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(chain, (*attribute).isReadOnly):
		return mutability.Withf("%s is read-only", pathOf(chain))
	case op == opRemove && chain[0].Required(), clears && chain[0].name == "password":
		return mutability.Withf("%s cannot be removed; replace it instead", chain[0].name)
	case op != opRemove && clears && chain[0].name == "active": // the sender may take it for a deactivation
		return invalidValue.Withf("%s needs a value of the type %s", "active", "boolean")
	case chain[0].name == "members" && len(chain) > 1:
		return mutability.With("a member cannot be changed; remove it and add another")
	}
	return op.apply(doc, chain, where, value)
}

// parsePath returns the attributes that a path passes, and its filter for the multi-valued one among them, or nil.
func (a *attribute) parsePath(text string) (chain []*attribute, where *condition, err error) {
	if chain = a.resolve(text); chain != nil {
		return chain, nil, nil
	}
	errPath := invalidPath.Withf("the path '%.100s' is malformed or names no attribute; see /Schemas", text)
	if len(text) > maxFilter {
		return nil, nil, errPath
	}
	path, err := parser.ParsePath(prepare(text))
	chain = a.resolve(path.AttributePath.String())
	if err != nil || len(chain) != 1 || !chain[0].MultiValued() {
		return nil, nil, errPath
	}
	if name := path.SubAttributeName(); name != "" {
		if chain = append(chain, chain[0].child(name)); chain[1] == nil {
			return nil, nil, errPath
		}
	}
	where, err = chain[0].compile(path.ValueExpression)
	return chain, where, err
}

func (op verb) apply(doc Object, chain []*attribute, where *condition, value any) (err error) {
	a, rest := chain[0], chain[1:]
	inner := Object{}
	maps.Copy(inner, objectOf(doc[a.name]))
	switch {
	case a.MultiValued() && (where != nil || len(rest) > 0):
		value, err = op.applyToItems(a, listOf(doc[a.name]), rest, where, value)
	case a.MultiValued():
		value, err = op.applyToList(a, listOf(doc[a.name]), value)
	case len(rest) > 0:
		err = op.apply(inner, rest, nil, value)
		value = orNil(inner)
	case op == opRemove:
		value = nil
	case a.children != nil && objectOf(value) != nil: // sub-attributes that are not named stay
		err = op.applyEach(a, inner, objectOf(value))
		value = orNil(inner)
	default:
		value, err = a.normalize(value)
	}
	assign(doc, a.name, value)
	return err
}

// applyToList returns the new value of a multi-valued attribute that the path names as a whole.
func (op verb) applyToList(a *attribute, items []any, value any) (any, error) {
	if op == opRemove && value == nil {
		return nil, nil
	}
	value, err := a.normalize(value)
	if err != nil || op == opReplace {
		return value, err
	}
	keyOf := func(item any) string {
		if id := textOf(objectOf(item)["value"]); id != "" && (op == opRemove || a.name == "members") {
			return id
		}
		return fmt.Sprint(item)
	}
	named := map[string]bool{}
	for _, item := range listOf(value) {
		named[keyOf(item)] = true
	}
	if op == opRemove { // Entra lists the members to remove
		return orNil(slices.DeleteFunc(items, func(item any) bool { return named[keyOf(item)] })), nil
	}
	for _, item := range items {
		delete(named, keyOf(item))
	}
	added := slices.DeleteFunc(listOf(value), func(item any) bool { return !named[keyOf(item)] })
	movePrimary(items, added)
	return orNil(append(items, added...)), nil
}

// applyToItems returns the new value of a multi-valued attribute of which the path names some items, or the
// sub-attribute in rest.
func (op verb) applyToItems(a *attribute, items []any, rest []*attribute, where *condition, value any) (any, error) {
	var chosen []any
	others := make([]any, 0, len(items))
	for _, item := range items {
		if where == nil || where.matches(objectOf(item)) {
			chosen = append(chosen, item)
		} else {
			others = append(others, item)
		}
	}
	if op == opRemove && len(rest) == 0 {
		return orNil(others), nil
	}
	if len(chosen) == 0 && op != opRemove {
		item := Object{}
		if where != nil { // Entra adds a first address at emails[type eq "work"].value
			if maps.Copy(item, where.equals); op == opReplace || !where.matches(item) {
				return nil, noTarget.Withf("no value of %s matches the filter of the path; use add for a new one", a.name)
			}
		}
		chosen, items = []any{item}, append(items, item)
	}
	for _, item := range chosen {
		if err := op.applyToItem(a, objectOf(item), rest, value); err != nil {
			return nil, err
		}
	}
	movePrimary(others, chosen)
	return orNil(items), nil
}

func (op verb) applyToItem(a *attribute, item Object, rest []*attribute, value any) error {
	if len(rest) > 0 {
		return op.apply(item, rest, nil, value)
	}
	value, err := a.normalizeOne(value)
	if op == opReplace {
		clear(item)
	}
	maps.Copy(item, objectOf(value))
	return err
}

// movePrimary takes the primary mark from the other items if a changed one has it (RFC 7644 §3.5.2).
func movePrimary(others, changed []any) {
	if i := slices.IndexFunc(others, isPrimary); i >= 0 && slices.ContainsFunc(changed, isPrimary) {
		objectOf(others[i])["primary"] = false
	}
}
