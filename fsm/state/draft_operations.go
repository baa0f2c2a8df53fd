package state

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// freeOperations is the rule of feature level 1, by which its log is replayed.
// It returns the operations that are in force once the API's developer has written these. A change waits if it needs a
// scope that the API lacks, or if a request could become public by it. The path keeps its present rule meanwhile.
func (a *API) freeOperations(written []*Operation) []*Operation {
	scopes := a.AllScopes()
	before := indexOperations(a.GetOperations())
	guards := newPatternSet(a.GetOperations(), func(o *Operation) bool { return !o.GetPublic() })
	alreadyPublic := func(o *Operation) bool {
		wider := before.findNearest(o)
		addsWebSocket := wider.GetNoWebsocket() && !o.GetNoWebsocket()
		return wider.GetPublic() && !addsWebSocket && (wider.Key() == o.Key() || !guards.hasGuardOf(o, wider))
	}

	var free, added []*Operation
	for _, o := range written {
		movesSlash := o.GetWithoutSlash() != before.find(o.Key()).GetWithoutSlash() // to or from a rule that may be public
		becomesPublic := o.GetPublic() && !alreadyPublic(o) || movesSlash
		if !becomesPublic && !hasScopeBeyond(o.allScopes(), scopes) {
			free = append(free, o)
		} else if present := before.find(o.Key()); present != nil {
			free = append(free, present)
		} else if o.GetPath() != "" {
			added = append(added, o)
		}
	}

	// Her free changes must not hand such a path to another rule, such as that of a new /*.
	after := indexOperations(free)
	for _, o := range added {
		rule := before.ruleFor(o)
		if proto.Equal(rule, after.ruleFor(o)) || rule.GetPublic() && !alreadyPublic(o) {
			continue
		}
		rule.Method = o.GetMethod()
		rule.Path = o.GetPath()
		free = append(free, rule)
	}

	// An operation that she has removed stays if a public one could get its requests.
	public := newPatternSet(free, (*Operation).GetPublic)
	for _, guard := range guards.patterns {
		if after.find(guard.operation.Key()) == nil && public.hasGuardedBy(guard) {
			free = append(free, guard.operation)
		}
	}
	return free
}

var pathParameter = regexp.MustCompile(`\{[^}]*\}`)

// Key is the same for two operations that are for the same requests, whatever their parameters are called.
func (o *Operation) Key() string {
	switch {
	case o.GetTool() != "":
		return "mcp tools/call " + o.GetTool()
	case o.GetPath() == "":
		return "mcp " + o.GetMcpMethod() + " " + o.GetMcpName()
	}
	return pathParameter.ReplaceAllString(o.GetPath(), "{}") + " " + o.GetMethod()
}

type keyedOperation struct {
	key       string
	operation *Operation
}

// operationIndex holds operations in the order of their keys, which puts those with a path first.
type operationIndex []keyedOperation

func indexOperations(all []*Operation) (index operationIndex) {
	for _, o := range all {
		index = append(index, keyedOperation{o.Key(), o})
	}
	slices.SortStableFunc(index, func(a, b keyedOperation) int { return cmp.Compare(a.key, b.key) })
	return index
}

func (index operationIndex) find(key string) *Operation {
	i, found := slices.BinarySearchFunc(index, key, func(o keyedOperation, key string) int { return cmp.Compare(o.key, key) })
	if !found {
		return nil
	}
	return index[i].operation
}

// ruleFor returns who may call the method and path of o, as a new operation without these two.
func (index operationIndex) ruleFor(o *Operation) *Operation {
	if len(index) == 0 || index[0].operation.GetPath() == "" { // an API without paths allows all
		return &Operation{}
	}

	nearest := index.findNearest(o)
	if nearest == nil {
		return &Operation{Closed: true}
	}
	rule := proto.CloneOf(nearest)
	rule.Method = ""
	rule.Path = ""
	return rule
}

// findNearest returns the operation for the method and path of o, or else the nearest one above it that ends in *, or nil.
func (index operationIndex) findNearest(o *Operation) *Operation {
	rest := pathParameter.ReplaceAllString(o.GetPath(), "{}")
	paths := []string{rest}
	for end := len(rest); end >= 0; end = strings.LastIndexByte(rest, '/') {
		rest = rest[:end]
		paths = append(paths, rest+"/*")
	}

	for _, path := range paths {
		if found := cmp.Or(index.find(path+" "+o.GetMethod()), index.find(path+" ")); found != nil {
			return found
		}
	}
	return nil
}
