package api

import (
	"flag"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const permissionsFile = "testdata/permissions.txt"

var updatePermissions = flag.Bool("update-permissions", false, "write the table of docs/reference/permissions.md anew")

// The cells of the table of permissions.
const (
	mayAlways     = "yes"
	mayAfterLogin = "login"
	mayOwn        = "own"
	mayOwnLogin   = "own+login"
	mayNot        = "-"
)

// permission is one line of testdata/permissions.txt: one request, and who may make it.
type permission struct {
	line    int
	section string
	method  string
	path    string // as in the routing table
	query   string // with its question mark
	body    string
	status  int // alternative status for a permitted request; 0: none
	cells   map[string]string
}

func (p *permission) route() string { return p.method + " " + p.path }

// permissionSection is a part of the table, as docs/reference/permissions.md shows it.
type permissionSection struct{ title, about string }

// readPermissions reads the table of permissions. The file explains its own form.
func readPermissions(t *testing.T) (principals []string, sections []permissionSection, rows []permission) {
	t.Helper()

	text, err := os.ReadFile(permissionsFile)
	require.NoError(t, err)

	for i, line := range strings.Split(string(text), "\n") {
		request, body, _ := strings.Cut(line, " | ")
		fields := strings.Fields(request)
		title, isSection := strings.CutPrefix(line, "## ")
		about, isComment := strings.CutPrefix(line, "#")

		switch {
		case len(fields) == 0:
		case isSection:
			sections = append(sections, permissionSection{title: title})
		case isComment && len(sections) > 0:
			last := &sections[len(sections)-1]
			last.about = strings.TrimSpace(last.about + about)
		case isComment:
		case fields[0] == "route":
			principals = fields[1:]
		case len(sections) == 0 || len(fields) != len(principals)+2:
			t.Fatalf("%s:%d: a row has a method, a path and %d cells, and stands below a heading", permissionsFile, i+1, len(principals))
		default:
			path, query, params := strings.Cut(fields[1], "?")
			row := permission{line: i + 1, section: sections[len(sections)-1].title, method: fields[0], path: path, cells: map[string]string{}}
			if params {
				row.query = "?" + strings.ReplaceAll(query, "{month}", time.Now().UTC().Format("2006-01"))
			}
			body, status, _ := strings.Cut(" "+body, " => ")
			row.body = strings.TrimSpace(body)
			row.status, _ = strconv.Atoi(strings.TrimSpace(status))
			for n, cell := range fields[2:] {
				require.Contains(t, []string{mayAlways, mayAfterLogin, mayOwn, mayOwnLogin, mayNot}, cell, "%s:%d", permissionsFile, i+1)
				row.cells[principals[n]] = cell
			}
			rows = append(rows, row)
		}
	}

	return principals, sections, rows
}

// permissionsTable is the table of docs/reference/permissions.md: a summary of each section.
func permissionsTable(principals []string, sections []permissionSection, rows []permission) string {
	var out strings.Builder
	out.WriteString("| | " + strings.Join(principals, " | ") + " |\n|---" + strings.Repeat("|---", len(principals)) + "|\n")
	for _, s := range sections {
		out.WriteString("| " + s.title)
		for _, who := range principals {
			out.WriteString(" | " + summaryOf(s.title, who, rows))
		}
		out.WriteString(" |\n")
	}
	return out.String()
}

// summaryOf says in a word or two what a principal may do in a section.
func summaryOf(section, who string, rows []permission) string {
	all, may, reads := 0, 0, 0
	own, login := false, false
	for i := range rows {
		if rows[i].section != section {
			continue
		}
		all++
		cell := rows[i].cells[who]
		if cell == mayNot {
			continue
		}
		may++
		if rows[i].method == "GET" {
			reads++
		}
		own = own || cell == mayOwn || cell == mayOwnLogin
		login = login || cell == mayAfterLogin || cell == mayOwnLogin
	}

	text := "part"
	switch {
	case may == 0:
		return "–"
	case own:
		text = "own"
	case may == all:
		text = "all"
	case may == reads:
		text = "read"
	}

	if login {
		text += " ¹"
	}
	return text
}

// TestPermissionsPage checks that docs/reference/permissions.md matches testdata/permissions.txt.
func TestPermissionsPage(t *testing.T) {
	t.Parallel()
	const page, begin, end = "../../docs/reference/permissions.md", "<!-- permissions -->\n", "<!-- /permissions -->"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), begin)
	table, after, closed := strings.Cut(rest, end)
	require.True(t, found, "%s lacks %s", page, begin)
	require.True(t, closed, "%s lacks %s", page, end)
	want := permissionsTable(readPermissions(t))
	if table == want {
		return
	}
	require.True(t, *updatePermissions, "%s does not say what %s says; run: go test ./test/api -run TestPermissionsPage -update-permissions\nIt should be:\n%s", page, permissionsFile, want)
	require.NoError(t, os.WriteFile(page, []byte(before+begin+want+end+after), 0o600))
}
