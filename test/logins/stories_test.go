package logins

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/test/testutil/testpeer"
)

// The stories begin on a Friday at nine. Five users sign in, and each of them exists once for every fate. An hour later the fates
// strike, and the provider may go down for four days.

const (
	pause      = 13*time.Minute + 59*time.Second // between two uses on that day
	fateAt     = time.Hour
	lunchUntil = 130 * time.Minute
	dayEnds    = 8 * time.Hour
	recoveryAt = 4 * day
	lastVisit  = 13 * day

	recheckAfter   = federation.DefaultRecheckAfter * time.Second
	maxUnconfirmed = federation.DefaultMaxUnconfirmed * time.Second
)

// resultsPage shows what the stories give, and the tests keep it true.
const resultsPage = "../../docs/reference/provider-logins.md"

func TestStoriesAtStandIns(t *testing.T) {
	t.Parallel()
	for _, habits := range []testpeer.Habits{
		testpeer.Keycloak, testpeer.OIDCProvider, testpeer.Entra, testpeer.Okta, testpeer.Google, testpeer.WSO2, testpeer.Dex,
	} {
		t.Run(habits.Name, func(t *testing.T) {
			t.Parallel()
			c, f := newClock(), newFront(t)
			tellStories(t, habits.Name, c, f, newStandIn(t, habits, c, f), 0)
		})
	}
}

func TestStoriesAtAnotherKeyraft(t *testing.T) {
	t.Parallel()
	for name, isSAML := range map[string]bool{"another Keyraft": false, "SAML": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, f := newClock(), newFront(t)
			tellStories(t, name, c, f, newOtherKeyraft(t, isSAML, c, f), 0)
		})
	}
}

func TestStoriesEndTheSameAtFeatureLevel2(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T, *clock, *front) provider{
		"Keycloak":      func(t *testing.T, c *clock, f *front) provider { return newStandIn(t, testpeer.Keycloak, c, f) },
		"oidc-provider": func(t *testing.T, c *clock, f *front) provider { return newStandIn(t, testpeer.OIDCProvider, c, f) },
		"SAML":          func(t *testing.T, c *clock, f *front) provider { return newOtherKeyraft(t, true, c, f) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, f := newClock(), newFront(t)
			tellStories(t, name, c, f, start(t, c, f), 2)
		})
	}
}

// tellStories runs all stories in each condition of a provider, and compares the results with its rows in the manual.
func tellStories(t *testing.T, name string, c *clock, f *front, p provider, level uint64) {
	page, err := os.ReadFile(resultsPage)
	require.NoError(t, err)
	expectRow := func(cells ...string) {
		t.Helper()
		row := "| " + name + " | " + strings.Join(cells, " | ") + " |"
		assert.True(t, strings.Contains(string(page), row+"\n"), "%s lacks this row:\n%s", resultsPage, row)
	}

	s := newSite(t, c, f, p, nodeOptions{level: level})
	for _, condition := range []condition{up, failing, silent} {
		w := &week{site: s, provider: p, condition: condition}
		w.run()

		for _, f := range []fate{disabled, deleted} {
			assert.LessOrEqual(t, w.lastAccess(f), maxUnconfirmed, "the last token of somebody who is %s, while it is %s", f, condition)
		}
		assert.Equal(t, "goes on", w.find(worker, stays).online, "no pause under 14 minutes signs her out, while it is %s", condition)
		assert.True(t, w.find(owner, stays).agentRuns(), "the agent of somebody who stays, while it is %s", condition)

		if condition != up {
			expectRow(w.describeOutage()...)
			continue
		}
		expectRow(w.describeStayers()...)
		expectRow(w.describeLeavers()...)
	}
}

type habit string

const (
	worker   habit = "worker"   // uses the web application all day
	returner habit = "returner" // has it and an offline one, and comes back after lunch and after the weekend
	weekly   habit = "weekly"   // uses her phone once a week
	juggler  habit = "juggler"  // has two applications on her laptop and one on her phone, and uses them every day
	owner    habit = "owner"    // works that day, and has an agent
)

// person is a user in a story, with what has happened to her.
type person struct {
	habit         habit
	fate          fate
	laptop, phone *browser
	web, app      *grant // an online grant, and an offline one
	agentRuns     func() bool

	online, offline                 string        // what has become of these grants
	lastAccess, lastRole, lastAgent time.Duration // when she last got a token, one with her role, and her agent one
	firstWait                       time.Duration // when a refresh first got 503
}

// week is one run of the stories.
type week struct {
	*site
	provider  provider
	condition condition
	people    []*person
	at        time.Duration
}

func (w *week) run() {
	for _, habit := range []habit{worker, returner, weekly, juggler, owner} {
		for _, fate := range []fate{stays, disabled, deleted, ungrouped} {
			w.people = append(w.people, w.arrive(habit, fate))
		}
	}

	for _, at := range listTimes() {
		w.clock.pass(at - w.at)
		switch w.at = at; at {
		case fateAt:
			for _, p := range w.people {
				w.provider.change(w.t, p.laptop.user, p.fate)
			}
			w.front.set(w.condition)
			continue
		case recoveryAt:
			w.front.set(up)
			continue
		}

		_ = w.RecheckOwners(w.t.Context()) // the leader's job, which fails while the provider does
		for _, p := range w.people {
			w.act(p)
		}
	}
}

// listTimes returns when something happens: all Friday, at noon on Saturday, and then each morning.
func listTimes() []time.Duration {
	times := []time.Duration{fateAt, 27 * time.Hour, recoveryAt}
	for at := pause; at < dayEnds; at += pause {
		times = append(times, at)
	}
	const nearlyADay = day - 10*time.Minute
	for at := nearlyADay; at <= lastVisit; at += nearlyADay {
		times = append(times, at)
	}
	slices.Sort(times)
	return times
}

// arrive creates a user, and signs her in.
func (w *week) arrive(habit habit, fate fate) *person {
	name := fmt.Sprint(habit, "-", fate, "-", w.condition)
	w.provider.addUser(w.t, name)
	p := &person{habit: habit, fate: fate, laptop: newBrowser(w.t, name), phone: newBrowser(w.t, name), online: "goes on", offline: "goes on"}
	if habit != weekly {
		p.web = w.newGrant(p.laptop, "web", online)
	}

	switch habit {
	case returner:
		p.app = w.newGrant(p.laptop, "phone", offline)
		require.Equal(w.t, 1, p.laptop.passwords, "single sign-on")
	case weekly, juggler:
		p.app = w.newGrant(p.phone, "phone", offline)
		require.Equal(w.t, 1, p.phone.passwords, "single sign-on")
	case owner:
		p.agentRuns = w.addAgent(name, p.web)
	case worker:
	}
	if cmp.Or(p.web, p.app).mayApprove() {
		p.lastRole = 1
	}
	return p
}

// act does what a user does at this time.
func (w *week) act(p *person) {
	isFriday, days := w.at < dayEnds, (w.at+3*time.Hour)/day
	switch {
	case p.habit == worker && isFriday:
		w.useWeb(p)
	case p.habit == returner && isFriday && (w.at < fateAt || w.at > lunchUntil):
		w.useWeb(p)
		w.useApp(p)
	case p.habit == returner && (days == 3 || days == 5):
		w.useApp(p)
	case p.habit == weekly && (days == 7 || days == 13):
		w.useApp(p)
	case p.habit == juggler:
		if isFriday {
			p.web.expires = w.clock.now() // her applications ask as often as they can
			w.useWeb(p)
		}
		w.note(p, w.tryGrant(p.laptop, "wiki", online))
		p.app.expires = w.clock.now()
		w.useApp(p)
	case p.habit == owner:
		if isFriday {
			w.useWeb(p)
		}
		if p.agentRuns() {
			p.lastAgent = w.at
		}
	}
}

// refreshIfDue refreshes a grant whose access token has expired, and reports whether the grant has ended.
func (w *week) refreshIfDue(p *person, g *grant) (hasEnded bool) {
	if w.clock.now().Before(g.expires) {
		return false
	}
	switch status := g.refresh(); status {
	case 200:
		w.note(p, g)
	case 503:
		require.False(w.t, w.front.is(up) && p.fate == stays, "%s gets 503 at %s", p.laptop.user, w.at)
		p.firstWait = cmp.Or(p.firstWait, w.at)
	default:
		require.Equal(w.t, 400, status)
		return true
	}
	return false
}

func (w *week) useWeb(p *person) {
	if !w.refreshIfDue(p, p.web) {
		return
	}
	p.online = "signs in again"
	if again := w.tryGrant(p.laptop, "web", online); again != nil {
		p.web = again
		w.note(p, again)
	}
}

func (w *week) useApp(p *person) {
	if p.offline != "ends" && w.refreshIfDue(p, p.app) {
		p.offline = "ends"
	}
}

// note records that a user has got tokens, unless g is nil.
func (w *week) note(p *person, g *grant) {
	if g == nil {
		return
	}
	if p.lastAccess = w.at; g.mayApprove() {
		p.lastRole = w.at
	}
}

func (w *week) find(habit habit, fate fate) *person {
	return w.people[slices.IndexFunc(w.people, func(p *person) bool { return p.habit == habit && p.fate == fate })]
}

// lastAccess returns how long after a fate any of its users has still got a token, or for ungrouped one with her role.
func (w *week) lastAccess(f fate) (after time.Duration) {
	for _, p := range w.people {
		switch {
		case p.fate != f:
		case f == ungrouped:
			after = max(after, p.lastRole-fateAt)
		default:
			after = max(after, p.lastAccess-fateAt)
		}
	}
	return after
}

// describeBound returns the setting within which an access has ended.
func describeBound(after time.Duration) string {
	switch {
	case after <= recheckAfter:
		return "15 minutes"
	case after <= maxUnconfirmed:
		return "24 hours"
	}
	return "goes on"
}

func (w *week) describeStayers() []string {
	both := w.find(juggler, stays)
	devices := both.offline
	if both.online != "goes on" {
		devices = "one ends the other"
	}
	return []string{
		w.find(worker, stays).online, w.find(returner, stays).online, w.find(returner, stays).offline, w.find(weekly, stays).offline, devices,
	}
}

func (w *week) describeLeavers() []string {
	group := describeBound(w.lastAccess(ungrouped))
	if w.find(worker, stays).lastRole == 0 {
		group = "has no groups"
	}
	return []string{
		describeBound(w.lastAccess(disabled)), describeBound(w.lastAccess(deleted)), group,
		describeBound(w.find(owner, disabled).lastAgent - fateAt), describeBound(w.find(owner, deleted).lastAgent - fateAt),
	}
}

func (w *week) describeOutage() []string {
	phone := w.find(juggler, stays)
	if phone.firstWait != 0 {
		assert.GreaterOrEqual(w.t, phone.firstWait, maxUnconfirmed, "her first 503")
	}
	daily := phone.offline
	if daily == "goes on" && phone.firstWait != 0 {
		daily = "waits after 24 hours, then goes on"
	}
	return []string{
		w.find(worker, stays).online, daily, w.find(weekly, stays).offline, describeBound(max(w.lastAccess(disabled), w.lastAccess(deleted))),
	}
}
