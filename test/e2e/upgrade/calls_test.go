package upgrade

import (
	"context"
	"encoding/csv"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/gatewayserver"
	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/test/testutil/apitest"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

// call is a request to an API, with a new token of Client, with Bearer, or with neither.
type call struct {
	Caller string      `json:"caller"`
	Client proc.Client `json:"client,omitzero"`
	Bearer string      `json:"bearer,omitempty"` // an API key, or the token of another server
	Header []string    `json:"header,omitempty"` // further names and values
	Method string      `json:"method"`
	Path   string      `json:"path"`
	Passes bool        `json:"passes"`
	// Answer is the status and reason that the first gateway has given. Every later one must give the same.
	Answer string `json:"answer"`
}

func (f *filler) noteCall(passes bool, c call) {
	c.Passes = passes
	f.Calls = append(f.Calls, c)
}

// checkCalls sends the calls of c to the gateway at the URL base, once that has all that the node of s knows.
func (s *site) checkCalls(base string, c *contents) {
	s.t.Helper()
	edge := apitest.NewClient(s.t, base, "")
	head := s.Await(200, "GET", "/admin/v1/cluster/status", nil).JSON["revocation_head"].(float64)
	testwait.Until(s.t, "the gateway to catch up", func() bool {
		reached, _ := edge.Send("GET", "/status", nil).JSON["head"].(float64)
		return reached >= head && edge.Send("GET", "/readyz", nil).Status == 200
	})

	for i, one := range c.Calls {
		api, _, _ := strings.Cut(one.Path[1:], "/") // each API's context is its name
		header := []string{"X-Keyraft-Api", api, "X-Forwarded-Method", one.Method, "X-Forwarded-Uri", one.Path, "X-Forwarded-Host", "api.example"}
		if one.Client.ID != "" {
			header = append(header, "Authorization", "Bearer "+s.issueToken("", one.Client))
		}
		if one.Bearer != "" {
			header = append(header, "Authorization", "Bearer "+one.Bearer)
		}
		r := edge.Send("GET", "/validate", nil, append(header, one.Header...)...)

		what, answer := fmt.Sprint(one.Method, " ", one.Path, " by ", one.Caller), fmt.Sprint(r.Status, " ", r.Header.Get("X-Keyraft-Reason"))
		assert.Equal(s.t, one.Passes, r.Status/100 == 2, "%s: %s", what, answer)
		if one.Answer == "" {
			c.Calls[i].Answer = answer
		}
		assert.Equal(s.t, c.Calls[i].Answer, answer, what)
	}
}

// startGatewayInProcess runs a gateway of this build that shares the clock of s, and returns its URL.
func (s *site) startGatewayInProcess(credential string) string {
	t := s.t
	g, err := core.New(core.Config{Nodes: []string{s.base}, CredentialFile: writeSecret(t, credential), Clock: core.Clock{Now: s.now}})
	require.NoError(t, err)
	server, err := gatewayserver.New(gatewayserver.Config{
		Check: g.Check, Status: g.Status, APIKeyHeaders: g.APIKeyHeaders, TokenSource: g.TokenSource, FindAPI: g.FindAPI, RequireAPI: true,
	})
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)

	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- g.Run(ctx) }()
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() {
		assert.NoError(t, server.Shutdown(ctx))
		stop()
		<-ended
	})
	return "http://" + listener.Addr().String()
}

// statementPath returns the path of this month's statement for the API with the subscriptions of c.
func statementPath(c contents, now time.Time) string {
	return apisPath + "/stock-" + c.Name + "/statement?month=" + now.UTC().Format("2006-01")
}

// checkUsageOutlivesItsAPI purges the API with the recorded calls of c, and gives its name to another.
func (s *site) checkUsageOutlivesItsAPI(c contents) {
	s.t.Helper()
	name, statement := "stock-"+c.Name, statementPath(c, s.now())
	before := s.Await(200, "GET", statement, nil)
	want := sumServed(s.t, before.Body)
	require.Positive(s.t, want)

	s.Await(204, "DELETE", apisPath+"/"+name+"?purge=true", nil)
	s.Await(201, "POST", apisPath, object{"name": name})
	earlier := s.Await(200, "GET", statement+"&created_at_ms="+before.Header.Get("X-Keyraft-Created-At-Ms"), nil)
	assert.GreaterOrEqual(s.t, sumServed(s.t, earlier.Body), want, "the test's own gateway may have reported since")
	assert.Zero(s.t, sumServed(s.t, s.Await(200, "GET", statement, nil).Body))
}

func sumServed(t *testing.T, statement string) (sum int) {
	rows, err := csv.NewReader(strings.NewReader(statement)).ReadAll()
	require.NoError(t, err)
	for _, row := range rows[1:] {
		served, err := strconv.Atoi(row[slices.Index(rows[0], "served")])
		require.NoError(t, err)
		sum += served
	}
	return sum
}
