package interop

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testpeer"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// TestBrowserMail follows an invitation and a forgotten password in Chromium, through a real mail server.
func TestBrowserMail(t *testing.T) {
	testsuite.Join(t, "mail")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	t.Parallel()
	runNode(t, "browser", startWithMail(t), "mail.mjs")
}

// TestAPartnerSeesOnlyTheCompanysBrand follows a partner in Chromium from her sign-up to her home page, and reads her mails.
func TestAPartnerSeesOnlyTheCompanysBrand(t *testing.T) {
	testsuite.Join(t, "mail")
	requirePrograms(t, "node", chromium())
	requireNodeModules(t, "browser")
	t.Parallel()
	runNode(t, "browser", append(startWithMail(t), "KEYRAFT_BIN="+testsuite.Keyraft(t)), "brand.mjs")
}

// startWithMail starts a node and a real mail server. In env, KEYRAFT_INBOX is a URL that lists the mails of an address.
func startWithMail(t *testing.T) (env []string) {
	smtp, inbox := startInbox(t)
	s := start(t, "--smtp-addr", smtp, "--smtp-security", "none", "--smtp-from", "Keyraft <login@id.example>")
	return append(s.env(), "KEYRAFT_INBOX="+inbox)
}

// startInbox starts a real mail server. It returns its address, and the URL for KEYRAFT_INBOX.
func startInbox(t *testing.T) (addr, url string) {
	smtp := testpeer.StartSMTP(t)
	inbox := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, json.NewEncoder(w).Encode(readMails(t, smtp, r.FormValue("to"))))
	}))
	t.Cleanup(inbox.Close)
	return smtp.Plain, inbox.URL
}

// readMails returns all mails that an address has got so far.
func readMails(t *testing.T, smtp *testpeer.MailServer, to string) []map[string]string {
	mails := []map[string]string{}
	for _, m := range smtp.Unread(t, to) {
		mails = append(mails, map[string]string{"from": m.Header.Get("From"), "subject": m.Subject, "body": m.Body, "html": m.HTML})
	}
	return mails
}
