package fsm

import "github.com/keyraft/keyraft/fsm/state"

// raiseToLevel2 notes the time of the rise, and fills the indexes that level 2 has added.
func raiseToLevel2(s step, from uint64) {
	if cluster := s.Cluster(); cluster != nil && from < 2 {
		cluster = cloneOf(cluster)
		cluster.Level2At = s.now
		s.PutCluster(cluster)
	}

	for _, t := range s.Tenants() {
		s.reviewPartners(t.GetId())
		s.IndexBroughtAudiences(t.GetId())
		if s.isLive(t.GetId()) {
			s.startReview(t.GetId())
		}
	}
	s.openUsageBooks()
}

// Level 3 writes the former defaults into their records. Each means what it meant, so it keeps its generation.

func writeOutAPI(s step, old *state.API) {
	next := cloneOf(old)
	if old.GetDeleting() {
		return
	}
	next.ListsGrants = true
	concernsGateways := s.WriteOutAPI(next)
	s.PutAPI(old, next)
	if concernsGateways {
		s.emitChanged(next.GetTenant(), eventAPI, next.GetName())
	}
}

func writeOutGrant(s step, old *state.Subscription) {
	next := cloneOf(old)
	if s.listGrant(s.API(old.GetTenant(), old.GetApi()), next) {
		s.PutSubscription(old, next)
		s.emitChanged(next.GetTenant(), state.KindSubscription, next.Name())
	}
}

func writeOutProvider(s step, p *state.IdentityProvider) {
	p.WriteOutRolesByName()
	p.EndsAtIssuers = true
	s.PutIdentityProvider(p)
}

func writeOutIssuer(s step, i *state.TrustedIssuer) {
	if i.WriteOutRolesByName() {
		s.PutTrustedIssuer(i)
	}
}

func writeOutBinEntry(s step, e *state.BinEntry) {
	p := e.GetIdentityProvider()
	if p != nil {
		p.WriteOutRolesByName()
		p.EndsAtIssuers = true
	}
	api := e.GetApi()
	if api != nil {
		api.ListsGrants = true // its grants are listed when they return
		s.WriteOutAPI(api)
	}
	if api != nil || p != nil {
		s.RewriteInBin(e)
	}
}
