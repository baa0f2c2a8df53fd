package federation

import (
	"sync/atomic"

	"github.com/keyraft/keyraft/fsm/state"
)

// loginCounts counts the logins at one provider. One that the user has cancelled there, or has never finished, is not counted.
type loginCounts struct{ accepted, failed atomic.Uint64 }

func (l *Broker) countsOf(p *state.IdentityProvider) *loginCounts {
	counts, _ := l.counts.LoadOrStore(p.GetId(), new(loginCounts))
	return counts
}

// LoginCounts returns how many answers of a provider this node has accepted, and how many logins have failed because the provider
// was out of reach or its answer was unusable.
func (l *Broker) LoginCounts(p *state.IdentityProvider) (accepted, failed uint64) {
	counts, isKnown := l.counts.Load(p.GetId())
	if !isKnown {
		return 0, 0
	}
	return counts.accepted.Load(), counts.failed.Load()
}

// reportFailedLogin is reportFailure for an error that ends a login.
func (l *Broker) reportFailedLogin(p *state.IdentityProvider, err error) {
	l.countsOf(p).failed.Add(1)
	l.reportFailure(p, err)
}
