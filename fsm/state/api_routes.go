package state

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/internal/oauth"
)

// The longest context wins, and among equal ones the host (ADR 57). So no two APIs in force may have the same context and a host in
// common, or the same context and no host.

// apisByRoute finds the APIs that are in force by the results of API.routes.
const apisByRoute Lookup = "api route"

// Hosts returns the sorted hosts of the API's address, and of its audiences if it is an MCP server, in the form of oauth.HostOf.
func (a *API) Hosts() (hosts []string) {
	addresses := ifSet(a.GetAddress())
	if a.IsMCP() {
		addresses = append(addresses, a.GetAudience()...)
	}

	for _, address := range addresses {
		hosts = append(hosts, oauth.HostOf(address))
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// routes returns the API's context after each of its hosts, or alone if it has none.
func (a *API) routes() (routes []string) {
	if a.GetContext() == "" && !a.IsMCP() { // an MCP server without one is at the root
		return nil
	}

	context := cmp.Or(a.ExpandedContext(), "/")
	for _, host := range a.Hosts() {
		routes = append(routes, host+context)
	}
	if routes == nil {
		return []string{context}
	}
	return routes
}

// HasRoute reports whether a proxy would find the API, which may be nil, by a request's path.
func (a *API) HasRoute() bool { return len(a.routes()) > 0 && !a.GetUnconfirmed() }

// SharesRouteWith reports whether no gateway could tell which of the two APIs some request is for.
func (a *API) SharesRouteWith(other *API) bool {
	return slices.ContainsFunc(a.routes(), func(route string) bool { return slices.Contains(other.routes(), route) })
}

// RouteTakenError means that another API is served where an API would be.
type RouteTakenError struct {
	API   string
	Route string // the context, after the host if both have one
}

// Error says what to do next.
func (e *RouteTakenError) Error() string {
	return fmt.Sprintf("the API %.100s is served at %.300s already; choose another context, or an address on another host", e.API, e.Route)
}

// CheckRoute returns a *RouteTakenError if next would share a route with another API that is in force. A disabled API takes up no
// route, and one that old has is not checked again. old may be nil.
func (r Rules) CheckRoute(old, next *API) error {
	if next.GetDisabled() {
		return nil
	}

	for _, route := range next.routes() {
		if !old.GetDisabled() && slices.Contains(old.routes(), route) {
			continue
		}
		names, err := lookUp(r.scan, r.tenant, apisByRoute, 2, route)
		if err != nil {
			return err
		}
		for _, name := range names {
			if name != next.GetName() {
				return &RouteTakenError{API: name, Route: route}
			}
		}
	}
	return nil
}

// CheckWrittenRoute is CheckRoute for a write of an API, both for what comes into force and for what waits. It tells a developer at
// once what would stop the confirmation.
func (r Rules) CheckWrittenRoute(written *API, byDeveloper, confirms bool) error {
	stored, err := r.readAPI(written.GetName())
	if err != nil {
		return err
	}

	switch {
	case stored == nil, confirms:
		return r.CheckRoute(nil, written)
	case !byDeveloper, stored.GetUnconfirmed():
		return r.CheckRoute(stored, written)
	}
	if err := r.CheckRoute(stored, stored.WithDraft(written, r.v.Counters().DraftRule(false))); err != nil {
		return err
	}

	drafted := proto.CloneOf(stored.AsWritten())
	drafted.Disabled = false // enabling takes up only the route in force
	return r.CheckRoute(drafted, written)
}
