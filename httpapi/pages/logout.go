package pages

import (
	"bytes"
	"cmp"
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// handleLogout handles GET and POST /oauth2/logout (RP-Initiated Logout §2). It ends the browser's session at
// once if id_token_hint or the portal's ticket matches it. Otherwise it asks for confirmation, so a crafted
// link cannot sign users out. A request without the session cookie ends no session.
func (p *pages) handleLogout(x *pageRequest) error {
	s, err := x.sessionToEnd()
	if err != nil {
		return err
	}
	params, err := x.parseLogoutParams(s)
	if err != nil {
		return err
	}
	if err := x.applyPortalTicket(s, &params); err != nil {
		return err
	}

	if s == nil && x.isServerPost() {
		return x.redirectToLogout()
	}
	fromBackend := s == nil && params.returnURL == "" && x.isServerGet()
	if fromBackend && (params.hidesSession || x.hasSession(params.session)) {
		return errBackendLogout // the logged-out page would tell the caller that the session has ended
	}
	if s == nil && params.returnURL != "" && !params.approved {
		x.endUnfinishedLogins()
		// An automatic redirect would be an open redirector (RFC 9700 §4.11.2).
		return x.renderLoggedOut(&loggedOutPage{Label: "logged_out.back", Back: params.returnURL, Stay: true})
	}

	confirmed := x.IsPost() && x.form.Get("confirm") == "yes" &&
		x.readCookie(flowCookie) != "" && x.form.Get("browser") == browserOf(x.readCookie(flowCookie))
	if s != nil && !params.hinted && !confirmed {
		return x.renderPage(fasthttp.StatusOK, "logout", originOf(params.returnURL), &logoutPage{
			Action: x.tenantPath(LogoutPath), Browser: x.browserID(), Back: x.form.Get("post_logout_redirect_uri"),
			Hint: x.form.Get("id_token_hint"), ClientID: x.form.Get("client_id"), State: x.form.Get("state"),
			Ticket: x.form.Get(portalTicket), Stay: x.tenantPath(AccountPath),
		})
	}
	plan := logoutPlan{returnURL: params.returnURL, linkOnly: params.linkOnly}
	if client := x.view.Client(x.tenant, params.client); client.GetIdentityProvider() != "" {
		plan.isDirect = !x.isInFrame() && (!confirmed || params.returnURL != "") // the question's form may lead nowhere else
		if s == nil && params.hinted && !fromBackend {
			plan.atProvider = x.sessionAtProvider(client)
		}
	}
	return x.signOut(s, plan)
}

// isServerPost reports whether a logout request comes from a client's server rather than a browser: it is a
// small POST with id_token_hint, but without an Origin or Sec-Fetch-Site header.
func (x *pageRequest) isServerPost() bool {
	return x.IsPost() && x.form.Get("id_token_hint") != "" && len(x.PostBody()) <= maxRedirectBytes &&
		len(x.Request.Header.Peek(fasthttp.HeaderOrigin)) == 0 && len(x.Request.Header.Peek("Sec-Fetch-Site")) == 0
}

var errBackendLogout = oauth.InvalidRequest.With("the session has not ended, because this request did not come from the user's browser; redirect the browser to this URL instead of calling it from a server")

// isServerGet reports whether the request is a GET from a client's backend rather than from a browser. It
// assumes so if the request has no Sec-Fetch-Site header and its Accept header lacks text/html.
func (x *pageRequest) isServerGet() bool {
	return x.IsGet() && len(x.Request.Header.Peek("Sec-Fetch-Site")) == 0 &&
		!bytes.Contains(x.Request.Header.Peek(fasthttp.HeaderAccept), []byte("text/html"))
}

// hasSession reports whether the tenant has a session with this ID.
func (x *pageRequest) hasSession(id string) bool {
	session, _ := x.view.Session(x.tenant, id)
	return session != nil
}

// redirectToLogout handles a logout POST that came from a server instead of a browser. It redirects to a URL
// with the same parameters, which the user's browser must open.
func (x *pageRequest) redirectToLogout() error {
	issuer, err := x.p.Keys.Issuer(x.view, x.tenant)
	if err != nil {
		return err
	}
	x.redirectTo(oauth.EndpointURL(issuer, LogoutPath) + "?" + string(x.PostBody()))
	return nil
}

// logoutPlan records who started a logout and where the browser goes afterwards.
type logoutPlan struct {
	returnURL       string // redirect target; "" shows the logged-out page
	backIfConfirmed string // replaces back if all SAML applications confirm; optional
	by              string // entity ID of the SAML party that started the logout
	linkOnly        bool   // offer back as a link instead of redirecting

	isDirect   bool           // the client names its provider, so the browser goes on without a page if it can
	atProvider *state.Session // see sessionAtProvider
}

// signOut ends the session s, if not nil, and notifies its applications and its external identity provider. A
// failure to notify any of them does not prevent the logout.
func (x *pageRequest) signOut(s *state.Session, e logoutPlan) (err error) {
	m, isComplete := &loggedOutPage{Label: "logged_out.back"}, true
	if s != nil {
		if m.Frames, err = x.frontchannelURLs(s); err != nil {
			return err
		}
		m.LogoutMessages, isComplete = x.p.Federation.LogoutMessages(x.ctx, x.view, s, e.by)
		if err := x.p.Sessions.EndSession(x.ctx, x.tenant, s.GetId()); err != nil {
			return err
		}
	}

	x.deleteSessionCookie()
	x.endUnfinishedLogins()
	if x.isInFrame() { // our page cannot be shown in the initiator's frame
		isComplete = isComplete && len(m.LogoutMessages) == 0
		m.Frames = nil
		m.LogoutMessages = nil
	}

	switch {
	case e.backIfConfirmed != "" && isComplete && len(m.LogoutMessages) == 0:
		e.returnURL = e.backIfConfirmed
	case isComplete:
		m.Whole = e.backIfConfirmed
	}
	m.Back = e.returnURL
	m.Stay = e.linkOnly
	if e.linkOnly {
		e.returnURL = "" // the return from an external provider would redirect
	}

	provider, err := x.beginProviderLogout(cmp.Or(s, e.atProvider), e)
	switch {
	case err != nil:
		return err
	case provider != nil && provider.Form == nil && e.isDirect && len(m.Frames)+len(m.LogoutMessages) == 0:
		x.redirectTo(provider.URL)
		return nil
	case provider != nil:
		// Use a link: with a redirect, the form's CSP would have to allow all the provider's own redirects.
		m.Back = provider.URL
		m.Form = provider.Form
		m.Whole = ""
		m.Stay = false
		m.Label = "logged_out.provider"
	case m.Back != "" && !m.Stay && len(m.Frames)+len(m.LogoutMessages) == 0:
		x.redirectTo(m.Back)
		return nil
	case m.Back == "" && len(m.Frames)+len(m.LogoutMessages) == 0 && x.form.Has(stampField): // the same page, without a form behind it
		return x.redirectToPage(LogoutPath + "?" + url.Values{"client_id": {x.loggedOutFor}}.Encode())
	}
	return x.renderLoggedOut(m)
}

// endUnfinishedLogins keeps whoever comes next from going on with a login that was left half done. A frame may be loaded
// during that very login.
func (x *pageRequest) endUnfinishedLogins() {
	if !x.isInFrame() {
		for _, name := range append(x.cookiesWithPrefix(tabCookiePrefix), flowCookie) {
			x.setCookie(name, "")
		}
	}
}

// isInFrame reports whether the request comes from an iframe.
func (x *pageRequest) isInFrame() bool {
	return string(x.Request.Header.Peek("Sec-Fetch-Dest")) == "iframe"
}

// maxFrames limits the clients that get a front-channel logout.
const maxFrames = 50

// frontchannelURLs returns the logout URLs of the session's clients, which the logged-out page loads in
// frames (OpenID Connect Front-Channel Logout §3).
func (x *pageRequest) frontchannelURLs(s *state.Session) ([]string, error) {
	clients, err := x.view.ClientsOfSession(x.tenant, s.GetId(), "", maxFrames)
	if err != nil {
		return nil, err
	}
	issuer, err := x.p.Keys.Issuer(x.view, x.tenant)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, id := range clients {
		c := x.view.Client(x.tenant, id)
		u, err := url.Parse(c.GetFrontchannelLogoutUri())
		if err != nil || u.Host == "" { // the client has no front-channel URI
			continue
		}
		q := u.Query()
		q.Set("iss", issuer)
		q.Set("sid", s.GetId())
		u.RawQuery = q.Encode()
		out = append(out, u.String())
	}
	return out, nil
}

// renderLoggedOut shows the final logout page, whose iframes notify applications of the logout. The page
// sends the browser on when the iframes have loaded, or after a few seconds. Without JavaScript it shows a
// link instead.
func (x *pageRequest) renderLoggedOut(m *loggedOutPage) error {
	if m.Back == "" && !m.Confirmed {
		m.Home, m.HomeLabel = x.homeAfterLogout()
	}
	to := ""
	if m.Form != nil {
		to = originOf(m.Back)
	}
	for _, f := range m.LogoutMessages {
		if f.Form != nil {
			to = originOf(f.URL)
		}
	}
	if err := x.renderPage(fasthttp.StatusOK, "logged_out", to, m); err != nil {
		return err
	}
	if len(m.Frames)+len(m.LogoutMessages) > 0 {
		httpapi.AllowFrames(&x.Response.Header)
	}
	return nil
}

// logoutParams holds the validated parameters of a logout request.
type logoutParams struct {
	returnURL string // post_logout_redirect_uri with the state added, or ""
	session   string // the session ID in a verified id_token_hint, or ""
	client    string // its ID, or ""
	hinted    bool   // id_token_hint matches the session
	approved  bool   // an administrator has approved the client
	// linkOnly means that the request does not identify its client, so Keyraft must not redirect to back
	// (RP-Initiated Logout §3).
	linkOnly bool
	// hidesSession means that id_token_hint is valid, but its client gets no sid. The session may still exist.
	hidesSession bool
}

// parseLogoutParams validates id_token_hint and post_logout_redirect_uri for the session s. A hint that
// cannot be verified counts as no hint (RP-Initiated Logout §4). This is common, because a session can last
// longer than the key that signed its ID token.
func (x *pageRequest) parseLogoutParams(s *state.Session) (logoutParams, error) {
	hinted := false
	session := ""
	clientID, hint := x.form.Get("client_id"), x.form.Get("id_token_hint")
	if hint != "" {
		idHint, err := x.p.Keys.ParseHint(x.view, x.tenant, hint)
		if err != nil {
			return logoutParams{}, err
		}
		if idHint != nil && clientID != "" && idHint.ClientID != clientID {
			return logoutParams{}, oauth.InvalidRequest.With("id_token_hint is not an ID token that this server issued to this client")
		}
		if idHint != nil {
			clientID = idHint.ClientID
			session = idHint.Session
			hinted = s == nil || idHint.Session == s.GetId()
		}
	}

	uri := x.form.Get("post_logout_redirect_uri")
	if uri == "" {
		client := x.view.Client(x.tenant, clientID)
		x.loggedOutFor = clientID
		hidesSession := hinted && session == "" && client.GetIdTokenOmitSid()
		return logoutParams{client: clientID, hinted: hinted, session: session, hidesSession: hidesSession}, nil
	}

	linkOnly := hint != "" && clientID == ""
	if linkOnly {
		var err error
		if clientID, err = x.findSessionClient(s, uri); clientID == "" {
			return logoutParams{}, err
		}
	}
	client := x.view.Client(x.tenant, clientID)
	if client == nil || !clients.AllowsLogoutRedirect(x.view, client, uri) {
		return logoutParams{}, oauth.InvalidRequest.With("post_logout_redirect_uri is not registered for the client that client_id or id_token_hint names")
	}

	if state := x.form.Get("state"); state != "" {
		u, err := url.Parse(uri)
		if err != nil {
			return logoutParams{}, oauth.InvalidRequest.With("post_logout_redirect_uri is malformed")
		}
		q := u.Query()
		q.Set("state", state)
		u.RawQuery = q.Encode()
		uri = u.String()
	}
	return logoutParams{returnURL: uri, client: clientID, hinted: hinted, approved: client.IsApproved(), linkOnly: linkOnly}, nil
}

// findSessionClient returns the ID of a client that the user signed in to in the session s, and that has
// registered the post-logout redirect URI. It returns "" if there is no such client.
func (x *pageRequest) findSessionClient(s *state.Session, uri string) (string, error) {
	if s == nil {
		return "", nil
	}
	ids, err := x.view.ClientsOfSession(x.tenant, s.GetId(), "", maxFrames)
	if err != nil {
		return "", err
	}
	for _, id := range ids {
		if c := x.view.Client(x.tenant, id); clients.AllowsLogoutRedirect(x.view, c, uri) {
			return id, nil
		}
	}
	return "", nil
}
