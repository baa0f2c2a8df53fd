package model

import (
	"fmt"
	"math"
	"slices"
)

// This file is the model. It follows the manual, and must import nothing of the server. Times are Unix seconds.

const (
	minute = int64(60)
	hour   = 60 * minute
	day    = 24 * hour
	never  = math.MaxInt64 / 2

	// leeway is the time around an expiry in which clocks may disagree.
	leeway = 2 * minute
)

type tenant struct {
	name        string
	suspended   bool
	providerOff bool
	payClosed   bool   // the scope pay requires a role that nobody has
	hasReports  bool   // the scope reports exists
	staff       *group // an administrator's
	payers      *group // the SCIM source's

	joinBy          string // the key of the provider's SCIM source
	provisionedOnly bool
}

// A group may give the role payer, which the scope pay requires.
type group struct {
	name, id string
	pays     bool
}

func (g *group) givesRole() bool { return g != nil && g.pays }

// A party can keep an account, or the author of a disabling.
type party string

const (
	administrator  party = "an administrator"
	provider       party = "the provider"
	source         party = "the provider's SCIM source"
	passwordSource party = "a SCIM source with passwords"
	notJoined      party = "the disabling of unjoined accounts"
)

type user struct {
	name, id    string
	username    string
	subject     string // at the provider
	externalID  string
	nickname    string // her user name at the provider
	isRehired   bool   // the source has created her again, as another user
	tenant      *tenant
	keeper      party
	disabledBy  map[party]bool
	deleted     bool
	firstKeeper party
	isPayer     bool
	group       *group
	password    *credential
}

func (u *user) enabled() bool {
	hasNoWayIn := u.signsInAtProvider() && u.tenant.providerOff
	return !u.deleted && len(u.disabledBy) == 0 && !hasNoWayIn
}

func (u *user) hasRole() bool { return u.enabled() && (u.isPayer || u.group.givesRole()) }
func (u *user) pays() bool    { return u.hasRole() && !u.tenant.payClosed }
func (u *user) maySignIn() bool {
	isKeptOut := u.keeper == provider && u.tenant.provisionedOnly
	return u.enabled() && !isKeptOut
}

// isDisabledOnlyBy is also true if nobody has disabled her.
func (u *user) isDisabledOnlyBy(author party) bool {
	return len(u.disabledBy) == 0 || len(u.disabledBy) == 1 && u.disabledBy[author]
}

func (u *user) signsInAtProvider() bool { return u.keeper == provider || u.keeper == source }
func (u *user) isProvisioned() bool     { return u.keeper == source || u.keeper == passwordSource }

type application struct {
	name, id     string
	tenant       *tenant
	owner        *user
	hasGroup     bool
	sharedWith   *tenant
	wasShared    bool
	disabled     bool // since its undeletion
	wasSuspended bool // after the previous change
	deleted      bool
}

func (a *application) suspended() bool {
	exists := a != nil && !a.deleted
	return exists && (a.disabled || a.isOrphan())
}

func (a *application) isOrphan() bool { return !a.hasGroup && !a.owner.enabled() }

// isStopped also counts the suspension of the tenant that owns the application.
func (a *application) isStopped() bool { return a.suspended() || a != nil && a.tenant.suspended }

type client struct {
	name, id string
	tenant   *tenant  // nil for a key manager's client that no application has
	manager  *manager // nil for a client of Keyraft
	app      *application
	key      string // its ID in the application
	keyType  string
	mayPay   bool // it is registered for the scope pay
	mapped   bool // it was there before the application
	disabled bool
	deleted  bool
	secrets  []string // the current one is last
}

func (c *client) existsIn(t *tenant) bool {
	isShared := c.manager == nil && c.app != nil && c.app.sharedWith == t
	return !c.deleted && (c.tenant == t || isShared)
}

// wasMadeIn reports whether the client was made as a key of an application of t.
func (c *client) wasMadeIn(t *tenant) bool { return c.app != nil && !c.mapped && c.tenant == t }

// reach returns the tenants that a revocation by the client's own tenant reaches beyond what any tenant's would.
func (c *client) reach() []*tenant {
	switch {
	case c.manager == nil && c.app != nil && c.app.sharedWith != nil:
		return []*tenant{c.app.sharedWith}
	case c.manager != nil && c.manager.isGlobal() && c.wasMadeIn(c.tenant):
		return c.manager.tenants
	}
	return nil
}

func (c *client) worksIn(t *tenant) bool { return c.existsIn(t) && !c.disabled && !c.app.isStopped() }

// A manager is another authorization server.
type manager struct {
	name, id      string
	tenants       []*tenant // all of them if it is global
	opaque        bool
	hasTime       bool   // its tokens have iat
	hasSession    bool   // and sid
	subjectClaim  string // may be empty
	clientClaim   string
	declaresGaps  bool  // its record says so if subjectClaim is empty
	namesClientID bool  // its record looks only in client_id
	longest       int64 // lifetime of a token
	disabled      bool
	blocked       []string // the grounds that were revoked
}

func (k *manager) isGlobal() bool { return len(k.tenants) > 1 }

type kind string

const (
	accessToken  kind = "access token"
	refreshToken kind = "refresh token"
	foreignToken kind = "foreign token"
	apiKey       kind = "API key"
	session      kind = "session"
	clientSecret kind = "secret"
	password     kind = "password"
)

// A credential is anything that gives access in one tenant.
type credential struct {
	name     string
	kind     kind
	tenant   *tenant
	user     *user
	client   *client
	app      *application
	manager  *manager
	root     *client // whose token was exchanged for it
	audience *api
	pays     bool  // it has the scope pay
	payer    *user // whose role gives that

	isNarrowed, isSandbox bool // an API key that was made only for shop, and one of the type SANDBOX

	grounds []string // it ends with each of them
	unnamed []string // the grounds that a gateway cannot see in a foreign token
	perhaps []string // the manual leaves open whether it ends with these

	issuedAt, goodUntil, goneAt int64
	endedWith                   string // the first ground that has ended
	inDoubt                     bool

	held // what the model never looks at
}

// The grounds. Each is a phrase that a failure can print.

const trustAcross = "the trust of tenant b in tenant a"

func allOf(t *tenant) string               { return "all tokens of tenant " + t.name }
func signedIn(t *tenant) string            { return "the signing keys of tenant " + t.name }
func vouchedBy(t *tenant) string           { return "the ID-JAGs of tenant " + t.name }
func loginsAt(t *tenant) string            { return "the provider of tenant " + t.name }
func secretOf(c *client, n int) string     { return fmt.Sprint("the secret no. ", n, " of ", c.name) }
func loginsOf(u *user) string              { return "the logins of " + u.name }
func sessionsOf(u *user) string            { return "the sessions of " + u.name }
func roleOf(u *user) string                { return "the role of " + u.name }
func consentOf(u *user, c *client) string  { return "the consent of " + u.name + " to " + c.name }
func keysOf(a *application) string         { return "the API keys of " + a.name }
func issuedFor(a *application) string      { return "the tokens that mapped clients got for " + a.name }
func tokensOf(c *client, t *tenant) string { return "the tokens of " + c.name + " in tenant " + t.name }
func exchangedFrom(k *manager) string      { return "what was exchanged from " + k.name }

// gotWith is the ground of the tokens that a client has got with one of its secrets.
func gotWith(c *client, secret string) string {
	return fmt.Sprint("the tokens of ", secretOf(c, slices.Index(c.secrets, secret)+1))
}

// nameAt is a subject, session or token of a key manager, as one tenant sees it.
func nameAt(k *manager, t *tenant, name string) string {
	return name + " at " + k.name + " in tenant " + t.name
}

type model struct {
	now          func() int64
	tenants      []*tenant
	users        []*user
	applications []*application
	clients      []*client
	managers     []*manager
	apis         []*api
	credentials  []*credential

	// unmatched holds the foreign tokens that the last change has ended, although they do not show that they belong to it.
	unmatched map[*credential]string
	names     int
}

func (m *model) newName(what any) string {
	m.names++
	return fmt.Sprint(what, " ", m.names)
}

// issue adds a credential, which also rests on itself and on all that its parents rest on.
func (m *model) issue(c *credential, life int64, parents ...*credential) *credential {
	c.name = m.newName(c.kind)
	c.issuedAt = m.now()
	c.goodUntil = m.now() + life
	c.goneAt = m.now() + life
	c.grounds = append(c.grounds, c.name)
	if c.kind != clientSecret && c.kind != password {
		c.grounds = append(c.grounds, allOf(c.tenant))
	}
	if c.client != nil && c.kind != clientSecret {
		c.grounds = append(c.grounds, tokensOf(c.client, c.tenant))
	}
	for _, p := range parents {
		c.grounds = append(c.grounds, p.grounds...)
		c.unnamed = append(c.unnamed, p.unnamed...)
		c.perhaps = append(c.perhaps, p.perhaps...)
		c.inDoubt = c.inDoubt || p.inDoubt
	}
	m.credentials = append(m.credentials, c)
	return c
}

func (m *model) newSession(u *user) *credential {
	c := m.issue(&credential{kind: session, tenant: u.tenant, user: u, grounds: []string{loginsOf(u), sessionsOf(u)}}, 12*hour)
	c.goodUntil = m.now() + 2*hour // it may be idle
	if u.signsInAtProvider() {
		c.grounds = append(c.grounds, loginsAt(u.tenant))
	}
	return c
}

// newGrant returns the refresh token of a login. An offline one outlives the session.
func (m *model) newGrant(login *credential, to *client, offline, pays bool) *credential {
	u := login.user
	c := m.issue(&credential{kind: refreshToken, tenant: u.tenant, user: u, client: to, pays: pays}, 30*day, login)
	c.grounds = append(c.grounds, consentOf(u, to))
	if offline {
		c.grounds = slices.DeleteFunc(c.grounds, func(g string) bool { return g == login.name || g == sessionsOf(u) })
		c.goneAt = never // each use may renew it
	} else {
		c.goodUntil = login.goodUntil
		c.goneAt = login.goneAt
	}
	return c
}

// newAccessToken adds a token. If it has the scope pay, that is because of a role of payer, who may be nil.
func (m *model) newAccessToken(c *credential, life int64, payer *user, parents ...*credential) *credential {
	c.kind = accessToken
	c.payer = payer
	m.issue(c, life, parents...)
	if c.client.mapped { // it may leave the application, which its token still names
		c.perhaps = append(c.perhaps, issuedFor(c.client.app))
	}
	if payer != nil && c.pays {
		c.grounds = append(c.grounds, roleOf(payer))
	} else if payer != nil && slices.Contains(c.grounds, roleOf(payer)) { // it was narrowed by an exchange
		c.weaken(roleOf(payer))
	}
	return c
}

func (c *credential) weaken(ground string) {
	c.grounds = slices.DeleteFunc(c.grounds, func(g string) bool { return g == ground })
	c.perhaps = append(c.perhaps, ground)
}

// newForeignToken adds a key manager's token as one tenant sees it.
func (m *model) newForeignToken(t *tenant, of *client, subject, sid, id string, life int64) *credential {
	k := of.manager
	c := m.issue(&credential{kind: foreignToken, tenant: t, client: of, manager: k}, life)
	c.grounds = append(c.grounds, nameAt(k, t, "everybody"), nameAt(k, t, sid), nameAt(k, t, id))
	switch {
	case k.subjectClaim != "":
		c.grounds = append(c.grounds, nameAt(k, t, subject))
	case k.declaresGaps: // otherwise it is the client's own
		c.grounds = append(c.grounds, nameAt(k, t, subject))
		c.unnamed = append(c.unnamed, nameAt(k, t, subject))
	}
	if !k.hasSession { // nothing tells it from the subject's other sessions
		c.perhaps = append(c.perhaps, nameAt(k, t, "any session of "+subject))
	}
	if k.subjectClaim == "" && !k.hasSession {
		c.unnamed = append(c.unnamed, nameAt(k, t, sid))
	}
	isBlocked := func(g string) bool { return slices.Contains(k.blocked, g) }
	c.inDoubt = !k.hasTime && (slices.ContainsFunc(c.grounds, isBlocked) || slices.ContainsFunc(c.perhaps, isBlocked))
	return c
}

// livesTooLong reports whether a foreign token lives longer than its key manager's record allows.
func (c *credential) livesTooLong() bool {
	return c.manager != nil && c.goneAt-c.issuedAt > c.manager.longest
}

// isAccessTokenOf is false for the key manager's other tokens, which never work.
func (c *credential) isAccessTokenOf(k *manager) bool { return c.manager == k && c.client != nil }

func (c *credential) namesSuspendedClient() bool {
	return !c.client.deleted && c.client.app.isStopped() && c.client.holderIn(c.tenant).app != nil
}

// isHiddenFrom reports whether the token rests on a ground that may be unable to reach it. If it has no iat and
// lives too long, no revocation with an end is sure to outlive it.
func (c *credential) isHiddenFrom(ground string) bool {
	mayOutlive := c.livesTooLong() && !c.manager.hasTime
	return slices.Contains(c.unnamed, ground) || mayOutlive && slices.Contains(c.grounds, ground)
}

// end ends all that rests on one of the grounds by now. What is issued later is spared.
func (m *model) end(grounds ...string) {
	for _, g := range grounds {
		for _, c := range m.credentials {
			switch {
			case c.endedWith != "":
			case c.isHiddenFrom(g):
				m.unmatched[c] = g
			case slices.Contains(c.grounds, g):
				c.endedWith = g
			case slices.Contains(c.perhaps, g):
				c.inDoubt = true
			}
		}
		m.block(g)
	}
}

// doubt is for a ground of which the manual does not say whether it ends.
func (m *model) doubt(ground string) {
	for _, c := range m.credentials {
		c.inDoubt = c.inDoubt || slices.Contains(c.grounds, ground) || slices.Contains(c.perhaps, ground)
	}
	m.block(ground)
}

func (m *model) block(ground string) {
	for _, k := range m.managers {
		k.blocked = append(k.blocked, ground)
	}
}

// settle draws the conclusions of a change. vouched means that the change came with a complete receipt of its own,
// which promises even the end of tokens that are hard to recognize.
func (m *model) settle(vouched bool) {
	for _, u := range m.users {
		if !u.pays() {
			m.end(roleOf(u))
		}
	}
	for _, a := range m.applications {
		if a.suspended() && !a.wasSuspended {
			m.endTokensOfApplication(a, a.tenant)
		}
	}
	m.settleSubscriptions()
	m.settleUnmatched(vouched)
	for _, a := range m.applications {
		if a.wasSuspended && !a.suspended() { // other key managers have gone on issuing
			for _, c := range where(m.clientsOf(a), func(c *client) bool { return c.manager != nil }) {
				m.endClient(c, a.tenant)
			}
		}
		a.wasSuspended = a.suspended()
	}
	m.settleUnmatched(false) // the receipt of an enabling promises no more than that of the suspension did
}

func (m *model) settleUnmatched(vouched bool) {
	for c, ground := range m.unmatched {
		if c.inDoubt = true; vouched {
			c.endedWith = ground
		}
	}
	clear(m.unmatched)
}

// suspend pauses a tenant's own credentials. What other tenants accept cannot pause with it, so it ends.
func (m *model) suspend(t *tenant) {
	t.suspended = true
	m.end(vouchedBy(t))
	for _, c := range where(m.clients, func(c *client) bool { return c.tenant == t && c.app != nil && !c.deleted }) {
		for _, other := range c.reach() {
			m.end(tokensOf(c, other))
		}
	}
}

func (m *model) disable(u *user, author party) {
	u.disabledBy[author] = true
	m.end(loginsOf(u))
}

// enable lifts the author's own disabling. An administrator lifts everybody's.
func (m *model) enable(u *user, author party) {
	delete(u.disabledBy, author)
	if author == administrator {
		clear(u.disabledBy)
	}
}

func (m *model) deleteUser(u *user, author party) {
	m.disable(u, author)
	u.deleted = true
}

// setPassword returns the new password. Who signs in at the provider cannot have one, so nothing changes for her.
func (m *model) setPassword(u *user) *credential {
	c := m.issue(&credential{kind: password, tenant: u.tenant, user: u}, never)
	if u.signsInAtProvider() {
		c.endedWith = "its birth, as " + u.name + " signs in at the provider"
		return c
	}
	if u.password != nil {
		m.end(u.password.name, loginsOf(u))
	}
	u.password = c
	return c
}

// adopt makes the provider's source the keeper of an account.
func (m *model) adopt(u *user) {
	if u.password != nil {
		m.end(u.password.name, loginsOf(u))
	}
	u.keeper = source
	u.password = nil
	delete(u.disabledBy, notJoined)
}

// disableUnjoined disables the accounts that logins at the tenant's provider have created, and that its source has not adopted.
func (m *model) disableUnjoined(t *tenant) {
	t.provisionedOnly = true
	for _, u := range m.users {
		if u.tenant == t && u.keeper == provider && !u.deleted {
			m.disable(u, notJoined)
		}
	}
}

// endProvider ends the logins at the tenant's provider.
func (m *model) endProvider(t *tenant) { m.end(loginsAt(t)) }

// endClient ends a client's tokens in the tenant t. Its own tenant also reaches the copy of a shared client, and all tenants if
// the client was made for it at a global key manager.
func (m *model) endClient(c *client, t *tenant) {
	m.end(tokensOf(c, t))
	for _, other := range c.reach() {
		if c.tenant == t {
			m.end(tokensOf(c, other))
		}
	}
}

// endForeignClient is an administrator's revocation of a key manager's client, whether or not an application has it.
func (m *model) endForeignClient(c *client, t *tenant) {
	m.end(tokensOf(c, t))
	if c.manager.isGlobal() && !c.deleted {
		m.endClient(c, t)
	}
}

func (m *model) endSubject(k *manager, t *tenant, subject string) {
	m.end(nameAt(k, t, subject))
}

func (m *model) endForeignSession(k *manager, t *tenant, subject, sid string) {
	m.end(nameAt(k, t, sid), nameAt(k, t, "any session of "+subject))
}

// forget is for a key manager that was purged and added again. The new record has none of the old one's revocations.
func (m *model) forget(k *manager) {
	k.disabled = false
	k.namesClientID = false
	k.blocked = nil
	for _, c := range where(m.credentials, func(c *credential) bool { return c.isAccessTokenOf(k) && c.endedWith != "" }) {
		c.endedWith = ""
		c.inDoubt = true
	}
	m.forgetSubscriptions(k)
}

// setLongest changes a key manager's longest lifetime. A token that lived too long for the former one may outlast its revocation.
func (m *model) setLongest(k *manager, longest int64) {
	for _, c := range m.credentials {
		if c.isAccessTokenOf(k) && c.livesTooLong() {
			c.endedWith = ""
			c.inDoubt = true
		}
	}
	k.longest = longest
}

// retireSecrets makes room for a client's next secret. At most the current one stays, for a week.
func (m *model) retireSecrets(c *client, keepCurrent bool) {
	m.end(secretOf(c, len(c.secrets)-1))
	if !keepCurrent {
		m.end(secretOf(c, len(c.secrets)))
	}
	for _, secret := range m.credentials {
		if secret.kind == clientSecret && secret.client == c {
			secret.goneAt = min(secret.goneAt, m.now()+7*day)
			secret.goodUntil = secret.goneAt
		}
	}
}

func (m *model) empty(g *group) {
	for _, u := range m.users {
		if u.group == g {
			u.group = nil
		}
	}
}

// changeOwner hands an application over. The manual leaves open what becomes of tokens that rest on the former owner.
func (m *model) changeOwner(a *application, u *user) {
	for _, c := range m.credentials {
		isOfApplication := func(key *client) bool { return slices.Contains(c.grounds, tokensOf(key, a.tenant)) }
		if c.payer == a.owner && slices.ContainsFunc(m.clientsOf(a), isOfApplication) {
			c.inDoubt = c.inDoubt || c.pays || slices.Contains(c.perhaps, roleOf(a.owner))
			c.weaken(roleOf(a.owner))
		}
	}
	a.owner = u
}

func (m *model) clientsOf(a *application) []*client {
	return where(m.clients, func(c *client) bool { return c.app == a && !c.deleted })
}

func (m *model) revokeApplication(a *application, t *tenant) {
	if t == a.tenant {
		m.end(keysOf(a))
	}
	m.endTokensOfApplication(a, t)
}

func (m *model) endTokensOfApplication(a *application, t *tenant) {
	m.end(issuedFor(a))
	for _, c := range m.clientsOf(a) {
		if c.manager == nil || t == a.tenant {
			m.endClient(c, t)
		}
	}
}

// deleteKey deletes a client that was made for an application. A linked one only leaves the application.
func (m *model) deleteKey(c *client) {
	if c.mapped {
		m.passBlocksOn(c, c.app.tenant)
		c.app = nil
		c.key = ""
		c.mapped = false
		return
	}
	m.endClient(c, c.tenant)
	for _, t := range m.tenants { // the client is gone at its key manager, too
		m.end(tokensOf(c, t))
	}
	c.deleted = true
}

func (m *model) deleteApplication(a *application, byDeveloper bool) {
	m.end(keysOf(a))
	if !byDeveloper {
		m.end(issuedFor(a))
	}
	for _, c := range m.clientsOf(a) {
		if c.mapped && !byDeveloper {
			m.endClient(c, a.tenant)
		}
		m.deleteKey(c)
	}
	a.deleted = true
}

func (m *model) unshare(a *application) {
	for _, c := range m.clientsOf(a) {
		if c.manager == nil {
			m.end(tokensOf(c, a.sharedWith))
		}
	}
	a.sharedWith = nil
}

// A verdict is what the model expects of a credential.
type verdict string

const (
	works   verdict = "work"
	refused verdict = "be refused"
	either  verdict = "do either"
)

func (m *model) expect(c *credential) (v verdict, why string) {
	switch now := m.now(); {
	case c.endedWith != "":
		return refused, "it has ended with " + c.endedWith
	case now > c.goneAt+leeway:
		return refused, "it has expired"
	case c.tenant.suspended:
		return refused, "its tenant is suspended"
	case c.kind == password && !c.user.enabled():
		return refused, "its user is disabled"
	case c.kind == clientSecret && !c.client.worksIn(c.tenant):
		return refused, "its client is disabled, suspended or not there"
	case c.kind == apiKey && c.app.suspended():
		return refused, "its application is suspended"
	case c.kind == foreignToken && c.manager.disabled:
		return refused, "its key manager is disabled"
	case c.kind == foreignToken && c.namesSuspendedClient():
		return refused, "its application is suspended"
	case c.livesTooLong() && (c.manager.hasTime || c.goneAt > now+c.manager.longest+leeway):
		return refused, "it lives longer than its key manager allows"
	case c.inDoubt || c.livesTooLong() || now > c.goodUntil-leeway:
		return either, ""
	}
	return works, "nothing has ended it"
}

// mayPay reports whether a credential that works also gives the scope pay.
func (c *credential) mayPay() bool {
	switch c.kind {
	case refreshToken:
		return c.pays && c.user.pays()
	case apiKey:
		return c.pays && c.app.owner.pays()
	}
	return c.pays
}

func where[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}
