package routes

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

// A gateway here chooses by context first, and then by host. So a context gets an API for each host whose routes reach it, and one for
// all other hosts. That one exists even if it admits nobody, because an API that is alone at its context answers at every host.

var plainHost = lazyregexp.New(`^[\w-]+(\.[\w-]+)*(:\d{1,5})?$`)

// listWildcards returns those of the route's hosts that an API's address cannot have.
func (r *Route) listWildcards() []string {
	return slices.DeleteFunc(importer.SortedSet(r.Hosts), plainHost.MatchString)
}

// HasPlainHosts reports whether the route names hosts, and none with a wildcard.
func (r *Route) HasPlainHosts() bool { return len(r.Hosts) > 0 && len(r.listWildcards()) == 0 }

func matchesHost(pattern, host string) bool {
	ok, _ := path.Match(oauth.NormalizeHost(pattern), host) // a malformed one matches nothing
	return ok
}

// serves reports whether the route surely gets the requests for a host. "" stands for the hosts that no route names.
func (r *Route) serves(host string) bool {
	return len(r.Hosts) == 0 || host != "" && slices.ContainsFunc(r.Hosts, func(pattern string) bool {
		return matchesHost(pattern, host) || matchesHost(pattern, oauth.WithoutPort(host))
	})
}

// mayServe reports whether a wildcard may give the route some of the requests for a host.
func (r *Route) mayServe(host string) bool {
	return slices.ContainsFunc(r.listWildcards(), func(pattern string) bool {
		return host == "" || matchesHost(oauth.WithoutPort(pattern), oauth.WithoutPort(host))
	})
}

// listRoutesByHost returns the routes that may get the requests for each host that the file names, and under "" for all others.
func (g *Gateway) listRoutesByHost() map[string][]*Route {
	if g.Host != "" {
		g.selectHost()
		return map[string][]*Route{"": g.Routes}
	}

	byHost := map[string][]*Route{"": nil}
	for _, r := range g.Routes {
		for _, host := range r.Hosts {
			if plainHost.MatchString(host) {
				byHost[oauth.NormalizeHost(host)] = nil
			}
		}
	}

	for host := range byHost {
		for _, r := range g.Routes {
			if r.serves(host) {
				byHost[host] = append(byHost[host], r)
			} else if r.mayServe(host) {
				doubtful := *r
				doubtful.Doubt = cmp.Or(r.Doubt, "its host has a wildcard, and --host names none")
				byHost[host] = append(byHost[host], &doubtful)
			}
		}
	}
	return byHost
}

// selectHost leaves out the routes of other hosts than the one that the operator has chosen.
func (g *Gateway) selectHost() {
	isChosen := func(pattern string) bool {
		return matchesHost(oauth.WithoutPort(pattern), oauth.WithoutPort(oauth.NormalizeHost(g.Host)))
	}
	g.Routes = slices.DeleteFunc(g.Routes, func(r *Route) bool {
		switch {
		case len(r.Hosts) == 0:
			return false
		case slices.ContainsFunc(r.Hosts, isChosen):
			g.NoteGap("with --host, the APIs answer at every host that leads to the gateway", "let only that host lead there")
			return false
		}
		g.NoteGap(fmt.Sprintf("the route %s is for other hosts", r.Name), "import without --host if you need it")
		return true
	})
}

// publicAddress returns the address of an API that is for one host. The file does not say whether callers use TLS.
func (a *api) publicAddress() string {
	if a.host == "localhost" || a.host != oauth.WithoutPort(a.host) {
		return "http://" + a.host + a.context
	}
	return "https://" + a.host + a.context
}

// linkRivals tells the APIs of one context of each other, and returns those that are worth a row. The first is for all other hosts.
func linkRivals(all []*api) []*api {
	open := slices.IndexFunc(all, (*api).admitsAnybody)
	var rivals []*api
	for i, a := range all {
		wouldLoseRequests := open == 0 || open > 0 && i == 0
		if wouldLoseRequests && !a.admitsAnybody() {
			a.shields = all[open]
		}
		if a.admitsAnybody() || a.shields != nil {
			rivals = append(rivals, a)
		}
	}

	for _, a := range rivals {
		a.rivals = rivals
	}
	return slices.DeleteFunc(all, func(a *api) bool { return a.rivals == nil && a.suffix != "" })
}

const stages = 3

// stage orders the APIs of a context, so that none is created before those that keep requests away from it.
func (a *api) stage() int {
	switch {
	case a.shields != nil:
		return 0
	case a.host != "":
		return 1
	}
	return 2
}
