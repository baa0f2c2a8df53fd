package api

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/fsm/state"
)

// fillEveryLargeTable stores what a few typical users cause.
func fillEveryLargeTable(t *testing.T, s *fixture) {
	t.Helper()
	client := s.create("clients", map[string]any{
		"client_id": "orders-service", "client_name": "Orders", "access_token_format": "opaque", "scope": "read write",
	})
	service := s.AsClient("orders-service", client["client_secret"].(string))
	for i := range 3 {
		name := fmt.Sprintf("maria.schmidt%d", i)
		s.create("users", map[string]any{"username": name, "password": phrase, "name": "Maria Schmidt", "email": name + "@example.com"})
		b := s.newBrowser()
		consent := b.SubmitForm(t, b.Open(t, authorizePath()), "username", name, "password", phrase)
		tokens := s.redeem(200, callbackParams(t, b.SubmitForm(t, consent, "decision", "allow")).Get("code"))
		s.webToken(200, "grant_type", "refresh_token", "refresh_token", tokens["refresh_token"].(string))
		s.AsClient("web", s.secret).Await(200, "POST", "/oauth2/revoke", newForm("token", tokens["access_token"].(string)))
		service.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials")
		b = s.newBrowser()
		b.SubmitForm(t, b.Open(t, authorizePath()), "username", name, "password", "a wrong password")
	}
}

// TestRowSizesMatchTheDocs prints the bytes of each kind of row, and compares them with "What grows" in
// docs/reference/limits.md. That section must also give a bound for every table of the store.
func TestRowSizesMatchTheDocs(t *testing.T) {
	t.Parallel()

	s := newFixture(t)
	fillEveryLargeTable(t, s)
	v, err := s.node.View(t.Context(), state.Linearizable)
	require.NoError(t, err)

	undocumented := map[string]*state.Table{}
	for _, table := range state.Tables() {
		undocumented[table.Label()] = &table
	}

	page, err := os.ReadFile("../../docs/reference/limits.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n### Tables\n")
	section, _, _ = strings.Cut(section, "\n#")

	label := regexp.MustCompile("`([a-z_-]+)`")
	for line := range strings.Lines(section) {
		cells := strings.Split(line, " | ") // what, tables, bound, bytes each, ...
		if len(cells) < 5 {
			continue
		}

		things, bytes := 0, 0
		for i, name := range label.FindAllStringSubmatch(cells[1], -1) {
			table := undocumented[name[1]]
			if table == nil {
				t.Fatalf("the page names the table %s twice, or the store lacks it", name[1])
			}
			delete(undocumented, name[1])
			rows, size, err := v.MeasureTable(table)
			require.NoError(t, err)
			bytes += size
			if i == 0 {
				things = rows
			}
		}

		if want, err := strconv.Atoi(cells[3]); err == nil {
			got := bytes / max(things, 1)
			t.Logf("%5d bytes each: %s", got, strings.TrimPrefix(cells[0], "| "))
			assert.LessOrEqual(t, got, want*3/2, "%s: the page says %d bytes each", cells[0], want)
			assert.GreaterOrEqual(t, got, want*2/3, "%s: the page says %d bytes each", cells[0], want)
		}
	}

	for name := range undocumented {
		t.Errorf("give the table %s a bound in docs/reference/limits.md", name)
	}
}
