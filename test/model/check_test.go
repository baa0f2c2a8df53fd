package model

import (
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testbrowser"
)

// held is what the holder of a credential has in her hands.
type held struct {
	text    string // the token, key, secret or password
	id      string // of an API key or a session
	idToken string
	browser *testbrowser.Browser

	hasOpenID    bool
	exchangeable bool
	subject, sid string // at another server
}

// check ends a step. It gets a complete receipt, and then compares the server with the model.
func (w *world) check() {
	receipt := w.receipt
	if receipt == nil {
		receipt = w.askForReceipt(w.in, receiptTimeout)
	}

	complete := receipt["complete"] == true
	w.settle(complete && w.receipt != nil)
	w.learnIDs()
	if !complete {
		if !w.explains(receipt) {
			w.fail("the receipt is incomplete without a reason", "%s", apitest.ToJSON(receipt))
		}
		w.catchUp()
	}

	if w.changed {
		w.tried = 0
	}
	for _, turn := range []verdict{refused, works} { // first what the receipt has promised, before more time passes
		for _, c := range w.credentials[w.tried:] {
			if want, why := w.expect(c); want == turn {
				w.tryEverywhere(c, want, why)
			}
		}
	}

	if w.silent != nil {
		w.catchUp()
	}

	w.changed = false
	w.receipt = nil
	w.tried = len(w.credentials)
}

func (w *world) askForReceipt(t *tenant, timeout string) object {
	got := w.sites[t].operator.Send("GET", "/admin/v1/receipt?"+timeout, nil)
	if got.Status != 200 {
		w.fail("there is no receipt", "%s", got.Body)
	}
	return got.JSON
}

// explains reports whether an incomplete receipt names the silent follower, or a key manager whose tokens lack a name.
func (w *world) explains(receipt object) bool {
	text := apitest.ToJSON(receipt)
	return w.silent != nil && strings.Contains(text, w.silent.name) || slices.ContainsFunc(w.managers, func(k *manager) bool {
		hasGap := k.declaresGaps && k.subjectClaim == ""
		return hasGap && strings.Contains(apitest.ToJSON(receipt["not_ended"]), k.id)
	})
}

// catchUpTimeout allows for a poll that meets a restore: it is refused, and its sender pauses before the next.
const catchUpTimeout = "timeout=5s"

// catchUp lets the silent follower return, after which every gateway must confirm in every tenant.
func (w *world) catchUp() {
	if w.silent != nil {
		w.note("\t%s returns.", w.silent.name)
		w.silent.follow()
		w.silent = nil
	}
	for _, t := range w.tenants {
		receipt := w.askForReceipt(t, catchUpTimeout)
		onlyHasGap := w.explains(receipt) && !strings.Contains(apitest.ToJSON(receipt), `"ok":false`)
		if receipt["complete"] != true && !onlyHasGap {
			w.fail("the receipt stays incomplete", "%s", apitest.ToJSON(receipt))
		}
	}
}

// tryEverywhere shows a credential at each place that takes its kind.
func (w *world) tryEverywhere(c *credential, want verdict, why string) {
	s := w.sites[c.tenant]
	compare := func(place string, accepted bool, answer any) {
		if w.stage.tries++; accepted != (want == works) {
			w.fail(fmt.Sprintf("%s must %s at %s of tenant %s, as %s", c.name, want, place, c.tenant.name, why), "%v", answer)
		}
	}

	comparePay := func(place string, pays bool, answer any) {
		if want == works && pays != c.mayPay() {
			w.fail(fmt.Sprintf("%s gives the scope pay at %s: %t, want %t", c.name, place, pays, !pays), "%v", answer)
		}
	}

	askForToken := func(place string, as *apitest.Client, pairs ...string) apitest.Response {
		got := as.Send("POST", "/oauth2/token", form(pairs...))
		compare(place, got.Status == 200, got.Body)
		return got
	}

	if c.kind == accessToken || c.kind == foreignToken || c.kind == apiKey {
		path := "/read"
		if c.kind == apiKey && !c.isNarrowed { // it may have no scope
			path = "/"
		}
		err := w.askGateway(c, "shop", path)
		compare("the gateway", err == nil, err)
		err = w.askGateway(c, "shop", "/pay")
		comparePay("the gateway", err == nil, err)
	}

	if want == works {
		w.trySubscriptions(c)
	}

	if c.exchangeable {
		got := s.as("prober").Send("POST", "/oauth2/token", form(exchangeOf(c, "read")...))
		switch {
		case want == refused: // a token that has ended must not get as far as its scope
			compare("an exchange", got.Status == 200 || got.Field("error") == "invalid_scope", got.Body)
		case w.losesReadInExchange(c):
			compare("an exchange, up to the check of its scope", got.Field("error") == "invalid_scope", got.Body)
		default:
			compare("an exchange", got.Status == 200, got.Body)
			w.checkExchangedAudiences(c, got.Field("access_token"))
		}
	}

	switch c.kind {
	case accessToken:
		if readJWT(c.text).Kid != "" && (s.follower != w.silent || want == refused) {
			refusal := s.follower.refusal(c.text, w.now())
			compare("the follower", refusal == "", refusal)
		}
		got := s.as("prober").Send("POST", "/oauth2/introspect", form("token", c.text))
		compare("introspection", got.JSON["active"] == true, got.Body)
		if c.hasOpenID {
			got = s.anybody.As("Bearer "+c.text).Send("GET", "/oauth2/userinfo", nil)
			compare("userinfo", got.Status == 200, got.Body)
		}
	case refreshToken:
		got := askForToken("a refresh", w.as(c.client, c.tenant), "grant_type", "refresh_token", "refresh_token", c.text)
		comparePay("a refresh", c.noteRefresh(got), got.Field("scope"))
	case clientSecret:
		askForToken("the token endpoint", s.anybody.AsClient(c.client.id, c.text), "grant_type", "client_credentials", "scope", "read")
	case password:
		askForToken("the token endpoint", s.as("prober"), passwordGrant(c.user, c.text, "read")...)
	case session:
		page := c.browser.Open(w.tb(), s.authorizePath("console", "openid")+"&prompt=none")
		compare("the authorization endpoint", codeOf(page) != "", page.ExternalURL)
	}
}

func (w *world) askGateway(c *credential, api, path string) error {
	request := core.Request{Token: c.text, Tenant: w.sites[c.tenant].id, API: api, Method: "GET", URL: path}
	_, err := w.edge.Validate(w.stage.t.Context(), request)
	return err
}

// noteRefresh keeps the next refresh token, and reports whether the answer has the scope pay. A refresh may drop that
// scope for good.
func (c *credential) noteRefresh(got apitest.Response) (pays bool) {
	if next := got.Field("refresh_token"); next != "" {
		c.text = next
	}
	return hasPay(got)
}

func hasPay(got apitest.Response) bool {
	return slices.Contains(strings.Fields(got.Field("scope")), "pay")
}

func exchangeOf(c *credential, scope string) []string {
	subjectType := tokenType + "access_token"
	if c.kind == foreignToken {
		subjectType = tokenType + "jwt"
	}
	return []string{"grant_type", exchangeGrant, "subject_token", c.text, "subject_token_type", subjectType, "scope", scope}
}

func (u *user) loginName() string {
	if u.firstKeeper == provider {
		return "corp/" + u.username
	}
	return u.username
}

func passwordGrant(u *user, text, scope string) []string {
	return []string{"grant_type", "password", "username", u.loginName(), "password", text, "scope", scope}
}
