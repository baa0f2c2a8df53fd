package loadgen

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"net/url"
	"strings"
)

// Job is one run of "keyraft bench": a workload against an OAuth server. Call Probe, then
// Connect, and pass Load to Run.
type Job struct {
	Workload    string // jwt, opaque, introspect, revoke or mixed
	Target      Target
	Load        Load
	Mix         Mix
	Connections int
	Tokens      int // number of tokens to issue before the run

	format string // of the client's tokens, "jwt" or "opaque"; set by Probe
}

// DefaultTokens returns the number of tokens to issue before a run that introspects or revokes.
func (j *Job) DefaultTokens() int {
	const forIntrospection, forClosedLoad, limit = 1_000, 10_000, 100_000
	switch {
	case j.Mix.Revoke == 0:
		return forIntrospection
	case j.Load.Rate == 0:
		return forClosedLoad
	}
	// Tokens issued during the run cover some of the revocations.
	share := float64(max(j.Mix.Revoke-j.Mix.Issue, 0)) / float64(j.Mix.totalShares())
	need := j.Load.Rate * share * (j.Load.Warmup + j.Load.Duration).Seconds()
	return int(min(math.Ceil(need)+forIntrospection, limit))
}

// ProbeClient sends the HTTP requests with which a benchmark job probes the servers under test.
type ProbeClient interface {
	// GetDocument fetches a public document from the first server. It returns nil for a 4xx status.
	GetDocument(ctx context.Context, path string) ([]byte, error)
	// PostForm posts a form with the client's credentials to Target.Servers[server].
	PostForm(ctx context.Context, server int, path string, form url.Values) ([]byte, error)
}

// Probe discovers the endpoints and tries each operation once, so that a wrong setup fails
// before the run.
func (j *Job) Probe(ctx context.Context, c ProbeClient) (err error) {
	if err := j.Target.discoverEndpoints(ctx, c); err != nil {
		return err
	}
	var token string
	for server := range j.Target.Servers {
		if token, err = j.tryIssue(ctx, c, server); err != nil {
			return err
		}
	}
	if j.Mix.Introspect > 0 {
		if err := j.tryIntrospect(ctx, c, token); err != nil {
			return err
		}
	}
	if j.Mix.Revoke > 0 {
		_, err = c.PostForm(ctx, 0, j.Target.Revoke, url.Values{"token": {token}})
	}
	return err
}

func (j *Job) tryIssue(ctx context.Context, c ProbeClient, server int) (string, error) {
	form := url.Values{"grant_type": {"client_credentials"}}
	maps.Copy(form, j.Target.Form)
	body, err := c.PostForm(ctx, server, j.Target.Token, form)
	if err != nil {
		return "", err
	}
	var a struct {
		Token string `json:"access_token"`
	}
	if json.Unmarshal(body, &a) != nil || a.Token == "" {
		return "", fmt.Errorf("%s answers without an access token; is it an OAuth server? Set --addr or KEYRAFT_ADDR", j.Target.Servers[server])
	}
	j.format = "opaque"
	if strings.Count(a.Token, ".") == 2 {
		j.format = "jwt"
	}
	if (j.Workload == "jwt" || j.Workload == "opaque") && j.Workload != j.format {
		return "", fmt.Errorf("client %s gets tokens that are %s; use the workload %s, or a client that was registered with --token-format %s",
			j.Target.Client.ID, j.format, j.format, j.Workload)
	}
	return a.Token, nil
}

func (j *Job) tryIntrospect(ctx context.Context, c ProbeClient, token string) error {
	body, err := c.PostForm(ctx, 0, j.Target.Introspect, url.Values{"token": {token}})
	if err != nil {
		return err
	}
	var a struct {
		Active bool `json:"active"`
	}
	if json.Unmarshal(body, &a) != nil || !a.Active {
		return fmt.Errorf("%s reports a token that it has just issued to client %s as inactive; use a client that may introspect its own tokens", j.Target.Servers[0], j.Target.Client.ID)
	}
	return nil
}

// discoverEndpoints reads the endpoint paths from the first server's metadata (RFC 8414, OpenID
// Connect Discovery). Without metadata, it uses Keyraft's paths.
func (t *Target) discoverEndpoints(ctx context.Context, c ProbeClient) error {
	base, err := url.Parse(t.Servers[0])
	if err != nil {
		return err
	}

	var metadata map[string]any
	for _, name := range []string{"oauth-authorization-server", "openid-configuration"} {
		body, err := c.GetDocument(ctx, "/.well-known/"+name)
		if err != nil {
			return err
		}
		if json.Unmarshal(body, &metadata) == nil {
			break
		}
	}

	// The metadata has the server's public host name, so only the path is used.
	findPath := func(field, fallback string) string {
		endpoint, _ := metadata[field].(string)
		if u, err := url.Parse(endpoint); err == nil {
			if rest, ok := strings.CutPrefix(u.EscapedPath(), base.EscapedPath()+"/"); ok {
				return "/" + rest
			}
		}
		return fallback
	}
	t.Token = findPath("token_endpoint", "/oauth2/token")
	t.Introspect = findPath("introspection_endpoint", "/oauth2/introspect")
	t.Revoke = findPath("revocation_endpoint", "/oauth2/revoke")
	return nil
}

// Connect opens the connections, issues the initial tokens, and adds the workers to Load.
func (j *Job) Connect(ctx context.Context) (err error) {
	j.Load.Ops = OpNames(j.format)
	j.Load.Workers, err = j.Target.NewWorkers(ctx, j.Connections, j.Mix, j.Tokens)
	return err
}
