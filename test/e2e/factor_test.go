package e2e

import (
	"maps"
	"regexp"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testbrowser"
	"github.com/keyraft/keyraft/test/testutil/testfactor"
)

const issuer = "https://keyraft.test" // passkeys need a domain name

// newBrowser returns a browser that sends its requests to the nodes in turn.
func (w *testEnv) newBrowser(nodes ...*node) *testbrowser.Browser {
	turn := 0
	return testbrowser.New(w.http, issuer, func() string {
		turn++
		return nodes[turn%len(nodes)].Base
	})
}

// login signs alice in with her password at the account page.
func login(t *testing.T, b *testbrowser.Browser) *testbrowser.Page {
	t.Helper()
	return b.SubmitForm(t, b.Open(t, "/account"), "username", "alice", "password", testPassword)
}

// hasSession reports whether a browser has a session cookie.
func hasSession(b *testbrowser.Browser) bool { return b.Cookies["__Host-keyraft-session"] != "" }

// countConcurrentLogins runs try for all browsers concurrently and returns how many then have a session.
func countConcurrentLogins(browsers []*testbrowser.Browser, try func(i int, b *testbrowser.Browser)) int {
	var wg sync.WaitGroup
	for i, b := range browsers {
		wg.Go(func() { try(i, b) })
	}
	wg.Wait()
	n := 0
	for _, b := range browsers {
		if hasSession(b) {
			n++
		}
	}
	return n
}

// TestSecondFactorsOnThreeNodes checks that a code or passkey response is accepted once per cluster, and that
// ending a session applies to all nodes.
func TestSecondFactorsOnThreeNodes(t *testing.T) {
	t.Parallel()
	w, nodes := newTestEnv(t).startCluster(func(name string) []string {
		if name == "n1" {
			return []string{"--issuer", issuer}
		}
		return nil
	})
	v := newLoginClient(t, w, nodes)
	mine := v.Browser
	login(t, mine)
	p := mine.Open(t, "/account/authenticator")
	found := regexp.MustCompile(`<code>([A-Z2-7]{32})</code>`).FindStringSubmatch(p.Text)
	if found == nil {
		t.Fatalf("%d at %s shows no secret", p.Status, p.URL)
	}
	secret := found[1]
	mine.SubmitTo(t, p, "/account/authenticator", "code", testfactor.CodeAt(t, secret, time.Now()))
	key := &testfactor.Authenticator{Origin: issuer}
	p = mine.Open(t, "/account/passkey")
	mine.SubmitTo(t, p, "/account/passkey", "answer", key.Create(t, p.FormTo(t, "/account/passkey").Data["options"]))

	var browsers []*testbrowser.Browser
	var pages []*testbrowser.Page
	for _, n := range nodes {
		b := w.newBrowser(n)
		p := login(t, b)
		if p.FormTo(t, "/factor"); hasSession(b) {
			t.Fatalf("a password alone signs in at %s", n.name)
		}
		browsers, pages = append(browsers, b), append(pages, p)
	}
	code := testfactor.CodeAt(t, secret, time.Now().Add(30*time.Second))
	won := countConcurrentLogins(browsers, func(i int, b *testbrowser.Browser) { b.SubmitTo(t, pages[i], "/factor", "code", code) })
	assert.Equal(t, 1, won, "one code signs in %d browsers at three nodes", won)

	cost := v.newWriteChecker(t)
	one := w.newBrowser(nodes...)
	p = login(t, one)
	cost("the first of two proofs", nil)
	p = one.SubmitTo(t, p, "/factor", "code", code)
	cost("a wrong code", map[string]int{"RecordAttempt": 1})
	factorForm := *p.FormTo(t, "/factor")
	for _, f := range p.Forms {
		if f.Data["options"] != "" {
			factorForm = f
		}
	}
	factorPage := &testbrowser.Page{URL: p.URL, Forms: []testbrowser.Form{factorForm}}
	one.SubmitTo(t, factorPage, "/factor", "answer", key.Get(t, factorForm.Data["options"]))
	cost("the second proof", map[string]int{"UseCredential": 1, "PutSession": 1})
	assert.True(t, hasSession(one), "two proofs sign nobody in")

	one = w.newBrowser(nodes...)
	p = one.Open(t, "/account")
	answer := key.Get(t, p.FormTo(t, "/passkey").Data["options"])
	copies := make([]*testbrowser.Browser, len(nodes))
	for i, n := range nodes {
		copies[i] = w.newBrowser(n)
		copies[i].Cookies = maps.Clone(one.Cookies)
	}
	// With the form's stamp, the copies would be one browser that repeats itself, and share the first answer.
	won = countConcurrentLogins(copies, func(_ int, b *testbrowser.Browser) { b.SubmitTo(t, p, "/passkey", "answer", answer, "once", "") })
	assert.Equal(t, 1, won, "one answer of a passkey signs in %d times at three nodes", won)

	mine.SubmitTo(t, mine.Open(t, "/account"), "/account/sessions", "others", "yes")
	for _, b := range append(browsers, copies...) {
		b.Open(t, "/account").FormTo(t, "/login") // fails the test if the browser is still logged in
	}
	w.equalChecksums(nodes...)
}
