package scim

import (
	"cmp"
	"context"
	"errors"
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

// change is one operation on one path.
type change struct {
	op    verb
	path  string
	value any
}

// patch returns doc with the operations of body applied. It may modify doc, but not body. lossOfAccess is the part of the operations
// that ends access, or nil. It is also valid beside an error.
func (k *Kind) patch(ctx context.Context, id string, doc, body Object) (_ Object, lossOfAccess edit, refusal error) {
	operations := listOf(memberOf(body, "Operations"))
	if len(operations) == 0 || len(operations) > maxOperations {
		return nil, nil, invalidSyntax.Withf("Operations must be a list of 1 to %d operations", maxOperations)
	}

	deactivates := false
	for _, operation := range operations {
		if err := ctx.Err(); err != nil {
			return nil, nil, err
		}
		changes, err := k.parseOperation(objectOf(operation))
		refusal = cmp.Or(refusal, err)
		for _, c := range changes {
			name, namesID := k.root.trimURN(c.path), c.value != nil && c.value != ""
			switch {
			case name == "id" && namesID && c.value != id:
				return nil, nil, errOtherID
			case name == "id" && c.op != opRemove: // Okta and authentik repeat it
				continue
			}
			err := c.op.applyAt(k.root, doc, c.path, c.value)
			if refusal = cmp.Or(refusal, err); name == "active" && err == nil {
				deactivates = doc["active"] == false
			}
		}
	}

	if k == Groups {
		lossOfAccess = keepOnly(doc["members"])
	} else if deactivates {
		lossOfAccess = deactivate
	}
	if refusal != nil {
		return nil, lossOfAccess, refusal
	}
	doc, err := k.normalize(doc)
	return doc, lossOfAccess, err
}

// errOtherID is for a request that may mean another resource than its URL does.
var errOtherID = mutability.With("id is read-only, and differs from the one in the URL")

// parseOperation returns the changes of an operation. Without a path, there is one for each member of its value, whose
// names Entra writes as whole paths.
func (k *Kind) parseOperation(operation Object) ([]change, error) {
	op := verb(strings.ToLower(textOf(memberOf(operation, "op"))))
	path, isText := cmp.Or(memberOf(operation, "path"), "").(string)
	path = strings.TrimPrefix(strings.TrimSpace(path), "/")
	value := memberOf(operation, "value")
	hasValue := slices.ContainsFunc(slices.Collect(maps.Keys(operation)), func(name string) bool { return strings.EqualFold(name, "value") })
	switch {
	case op != opAdd && op != opReplace && op != opRemove:
		return nil, invalidSyntax.With("op must be add, replace or remove")
	case !isText:
		return nil, invalidPath.With("path must be a text")
	case op != opRemove && !hasValue: // null unassigns
		return nil, invalidValue.With("add and replace need a value")
	case path != "" && !strings.EqualFold(path, k.core.urn):
		return []change{{op, path, value}}, nil
	}

	if text, isText := value.(string); isText { // some clients encode the attributes twice
		value, _ = Decode([]byte(text)) // any other text is refused below
	}
	switch {
	case op == opRemove && len(objectOf(value)) == 0:
		return nil, noTarget.With("remove needs a path")
	case objectOf(value) == nil:
		return nil, invalidValue.With("without a path, the value must be an object of attributes")
	}

	values, err := k.flatten(objectOf(value))
	if err != nil {
		return nil, err
	}
	paths, err := k.root.listPaths(values)
	var changes []change
	for _, path := range paths {
		changes = append(changes, change{op, path, values[path]})
	}
	return changes, err
}

// listPaths returns the names in a value of a, in order. It leaves out read-only ones, which a whole resource repeats, but
// not id.
func (a *attribute) listPaths(values Object) ([]string, error) {
	if len(values) > maxPaths {
		return nil, tooMany.Withf("one operation may name at most %d attributes; send several", maxPaths)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(path string) bool {
		c := a.child(path)
		return c != nil && c.isReadOnly() && c.name != "id"
	}), nil
}

// applyEach applies the members of values to doc, which is a value of parent. As POST and PUT do, it ignores unknown ones.
func (op verb) applyEach(parent *attribute, doc, values Object) error {
	paths, err := parent.listPaths(values)
	for _, path := range paths {
		if err := op.applyAt(parent, doc, path, values[path]); err != nil && !errors.As(err, new(unknownError)) {
			return err
		}
	}
	return err
}

func (op verb) applyAt(parent *attribute, doc Object, path string, value any) error {
	chain, where, err := parent.parsePath(path)
	lower := strings.ToLower(path)
	inExtension := strings.HasPrefix(lower, "urn:") && !strings.Contains(lower, ":core:")
	clears := op == opRemove || value == nil || value == ""
	switch {
	case parent.misplacesDeactivation(path, value):
		return errMisplacedActive
	case inExtension && errors.As(err, new(unknownError)): // as in POST and PUT
		return nil
	case err != nil:
		return err
	case chain[0].isReadOnly():
		return mutability.Withf("%s is read-only", pathOf(chain))
	case op == opRemove && chain[0].required, clears && chain[0].name == "password":
		return mutability.Withf("%s cannot be removed; replace it instead", chain[0].name)
	case op != opRemove && chain[0].name == "active" && chain[0].undoVendorForm(value) == nil: // it may be meant as a deactivation
		return errActive
	case chain[0].name == "members" && len(chain) > 1:
		return mutability.With("a member cannot be changed; remove it and add another")
	case slices.ContainsFunc(chain, (*attribute).isReadOnly): // such as the manager's name, which POST and PUT ignore too
		return nil
	}
	return op.apply(doc, chain, where, value)
}

// unknownError is for a path that names no attribute.
type unknownError struct{ error }

func (e unknownError) Unwrap() error { return e.error }

// parsePath returns the attributes that a path passes, and its filter for the complex one among them, or nil.
func (a *attribute) parsePath(text string) (chain []*attribute, where *condition, err error) {
	errPath := invalidPath.Withf("the path '%.100s' is malformed or names no attribute; see /Schemas", text)
	name, rest, hasFilter := strings.Cut(text, "[")
	if chain = a.resolve(name); chain == nil {
		return nil, nil, unknownError{errPath}
	}
	if !hasFilter {
		return chain, nil, nil
	}
	filtered, end := chain[len(chain)-1], strings.LastIndex(rest, "]")
	if end < 0 || len(text) > maxFilter || !filtered.takesFilter() {
		return nil, nil, errPath
	}
	e, err := parser.ParseFilter(prepare(rest[:end]))
	subName, hasSub := strings.CutPrefix(rest[end+1:], ".")
	if err != nil || !hasSub && subName != "" {
		return nil, nil, errPath
	}
	if hasSub {
		if chain = append(chain, filtered.child(subName)); filtered.child(subName) == nil {
			return nil, nil, unknownError{errPath}
		}
	}
	where, err = filtered.compile(e)
	return chain, where, err
}

// takesFilter reports whether a path may have a filter after a. Entra removes a manager at manager[value eq "ID"].
func (a *attribute) takesFilter() bool { return a.multiValued || a.name == "manager" }

func (op verb) apply(doc Object, chain []*attribute, where *condition, value any) (err error) {
	a, rest := chain[0], chain[1:]
	inner := Object{}
	maps.Copy(inner, objectOf(doc[a.name]))
	passedOver := where != nil && a.takesFilter() && !where.matches(inner)

	switch {
	case a.multiValued && (where != nil || len(rest) > 0):
		value, err = op.applyToItems(a, listOf(doc[a.name]), rest, where, value)
	case a.multiValued:
		valid, _ := a.normalize(value)
		if value, err = op.applyToList(a, listOf(doc[a.name]), value); err != nil && valid != nil {
			assign(doc, a.name, value) // the valid members decide who is removed all the same
		}
	case op == opRemove && passedOver:
		return nil
	case len(rest) > 0:
		err = op.apply(inner, rest, where, value)
		value = orNil(inner)
	case op == opRemove:
		value = nil
	case a.children != nil && objectOf(value) != nil: // sub-attributes that are not named stay
		err = op.applyEach(a, inner, objectOf(value))
		value = orNil(inner)
	default:
		value, err = a.normalize(value)
	}
	if err != nil {
		return err // doc keeps its value, because the other operations go on
	}

	assign(doc, a.name, value)
	return nil
}

// applyToList returns the new value of a multi-valued attribute that the path names as a whole.
func (op verb) applyToList(a *attribute, items []any, value any) (any, error) {
	if op == opRemove && value == nil {
		return nil, nil
	}
	value, err := a.normalize(value)
	if err != nil && value == nil || op == opReplace {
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
		return orNil(slices.DeleteFunc(items, func(item any) bool { return named[keyOf(item)] })), err
	}

	for _, item := range items {
		delete(named, keyOf(item))
	}
	added := slices.DeleteFunc(listOf(value), func(item any) bool { return !named[keyOf(item)] })
	movePrimary(items, added)
	return orNil(append(items, added...)), err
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
		if value == nil || value == "" {
			return orNil(items), nil
		}
		item := Object{}
		if where != nil { // Entra adds a first address at emails[type eq "work"].value, also with replace
			if maps.Copy(item, where.equals); !where.matches(item) || op == opReplace && a.name == "members" {
				return nil, noTarget.Withf("no value of %s matches the filter of the path; add a new one at the path %s", a.name, a.name)
			}
		}
		op, chosen, items = opAdd, []any{item}, append(items, item)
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
	if op == opReplace && err == nil {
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
