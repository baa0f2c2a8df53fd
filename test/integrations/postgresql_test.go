package integrations

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

// signInToPostgreSQL runs a SASL OAUTHBEARER login in PostgreSQL's protocol and reports whether the server
// accepts the token for the role. psql has no option for a given token.
func signInToPostgreSQL(t *testing.T, addr, role, token string) bool {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	number := func(n int) string { return string(binary.BigEndian.AppendUint32(nil, uint32(n))) }
	call := func(kind, body string) string {
		_, err := io.WriteString(conn, kind+number(len(body)+4)+body)
		require.NoError(t, err)
		head := make([]byte, 5)
		_, err = io.ReadFull(conn, head)
		require.NoError(t, err)
		rest := make([]byte, binary.BigEndian.Uint32(head[1:])-4)
		_, err = io.ReadFull(conn, rest)
		require.NoError(t, err)
		return string(head[:1]) + string(rest)
	}
	const protocolVersion = 3 << 16
	offer := call("", number(protocolVersion)+"user\x00"+role+"\x00database\x00postgres\x00\x00")
	require.Contains(t, offer, "OAUTHBEARER")
	message := "n,,\x01auth=Bearer " + token + "\x01\x01"
	return call("p", "OAUTHBEARER\x00"+number(len(message))+message) == "R"+number(0) // AuthenticationOk
}

// signInWithPsql runs the page's psql command with the given program, approves the code that psql shows, and
// returns psql's output.
func (g *guide) signInWithPsql(program string) string {
	login := g.startScript(fmt.Sprintf(`psql() { PGOAUTHDEBUG=UNSAFE PGOAUTHCAFILE=$KEYRAFT_CACERT %q "$@" >psql.out 2>psql.err; }
		%s`, program, g.commands("Sign in")))
	prompt := regexp.MustCompile(`enter the code: (\S+)\n`)
	var found [][]byte
	testwait.Within(g.t, patience, "psql shows a code", func() bool {
		text, _ := os.ReadFile(filepath.Join(g.dir, "psql.err"))
		found = prompt.FindSubmatch(text)
		return found != nil
	})
	g.approveDevice(string(found[1]))
	_, err := login.Wait(patience)
	require.NoError(g.t, err)
	return g.runScript("cat psql.out; tail -n 3 psql.err")
}

func TestGuidePostgreSQL(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "postgresql", 5432)
	g.requireProgram("cc")
	g.installConda("postgresql", "18.6")
	g.requireDebian("libcurl4-openssl-dev")
	g.startKeyraft("--dev-tls")
	g.setenv("KEYRAFT_CACERT", filepath.Join(g.dir, "keyraft-data", "dev-tls.pem"))
	g.run("Set up Keyraft")
	g.createDeviceUser("")
	examples, err := filepath.Abs("../../examples")
	require.NoError(t, err)
	require.NoError(t, os.Symlink(examples, filepath.Join(g.dir, "examples")))
	// The headers from conda-forge include xlocale.h, which newer versions of glibc no longer have.
	g.setenv("CPATH", filepath.Dir(g.writeFile("include/xlocale.h", "#include <locale.h>\n")))
	g.run("Build the validator")

	asUser := "" // PostgreSQL refuses to run as root
	if os.Geteuid() == 0 {
		asUser = "unshare --user --map-user=65534 --map-group=65534 "
	}
	g.setenv("PGDATA", filepath.Join(g.dir, "postgresql-data"))
	g.runScript(asUser + "initdb --no-sync -U postgres; echo 'create role alice login' | " + asUser + "postgres --single postgres")
	g.run("Configure PostgreSQL")
	g.startScript(fmt.Sprintf("exec %spostgres -h 127.0.0.1 -p %d -k ''", asUser, g.ports[5432]), 5432)
	g.runScript(fmt.Sprintf("until pg_isready -h 127.0.0.1 -p %d; do sleep 1; done", g.ports[5432]))

	// The psql from conda-forge is built without libcurl, and therefore without the device flow.
	if psql := os.Getenv("KEYRAFT_TEST_PSQL"); psql != "" {
		g.check("psql signs in", func(t *testing.T) { expectText(t, g.signInWithPsql(psql), "oauth:alice") })
	}
	g.check("another role or audience refused", func(t *testing.T) {
		assert.False(t, signInToPostgreSQL(t, g.addr(5432), "postgres", g.issueByDeviceFlow("psql")), "alice signs in as postgres")
		assert.False(t, signInToPostgreSQL(t, g.addr(5432), "alice", g.issueForOtherAudience()), "a token for another audience is accepted")
	})
	g.checkTokens(tokenChecks{
		clientID: "psql",
		issue:    func() string { return g.issueByDeviceFlow("psql") },
		accepts:  func(t *testing.T, token string) bool { return signInToPostgreSQL(t, g.addr(5432), "alice", token) },
	})
}
