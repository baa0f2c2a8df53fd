// Package crowd gives a local cluster as many signed-in users as a large company has, lets them log in and refresh at random, and
// times what an operator does meanwhile. The benchmarks and the run in test/scale share it. It needs Linux.
package crowd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/loadgen"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/tokens"
	"github.com/keyraft/keyraft/tools/proc"
)

const (
	redirectURI = "https://app.example/cb"
	modelName   = "model"
	cookieLabel = "session cookie" // as in package identity
)

// Size says how large a crowd is.
type Size struct {
	// Users each have a session, a refresh token and an audit row.
	Users int
	// Expiring of them have a second session and refresh token, which end at a full minute soon after the cluster has settled.
	Expiring int
}

// Crowd holds what the browsers and applications of its users know.
type Crowd struct {
	Cluster *proc.Cluster
	// Client is the application to which the users sign in.
	Client proc.Client
	// ExpireAt is when the node may delete the sessions and refresh tokens of Size.Expiring.
	ExpireAt time.Time

	size    Size
	login   loadgen.Login
	refresh []string // the current token of each user
	hasCome []bool   // see TakeVisitors

	// A cookie is made when it is needed, from the real one.
	view       *state.View
	sealer     *tokens.Sealer
	cookieName string
	cookie     []byte // decrypted
	sessionID  string
}

// Start creates a cluster on the first node of c, and fills it. Real logins would take hours, so one user signs in, and her rows are
// copied under new IDs while the node is stopped. The other nodes of c are not started.
func Start(ctx context.Context, c *proc.Cluster, size Size) (*Crowd, error) {
	crowd, first := &Crowd{Cluster: c, size: size, hasCome: make([]bool, size.Users)}, c.Nodes[0]
	if err := c.LaunchNode(first, "--bootstrap"); err != nil {
		return nil, err
	}
	if err := c.AwaitNode(ctx, first); err != nil {
		return nil, err
	}
	cookie, err := crowd.signInModel(ctx, first.API)
	if err != nil {
		return nil, fmt.Errorf("sign the first user in: %w", err)
	}
	if err := c.StopProcess(first.Name, first.Proc); err != nil {
		return nil, err
	}

	if err := crowd.fill(ctx, first, cookie); err != nil {
		return nil, fmt.Errorf("add %d users: %w", size.Users, err)
	}

	if err := c.LaunchNode(first); err != nil {
		return nil, err
	}
	return crowd, c.AwaitNode(ctx, first)
}

// signInModel creates the client and the user whose rows are copied. She signs in, and refreshes once. It returns her session cookie.
func (c *Crowd) signInModel(ctx context.Context, api proc.API) (cookie string, err error) {
	const password = "a long phrase of the first user"
	profile := admin.UserProfile{Username: modelName, Password: password, Name: "Mary Model", Email: modelName + "@example.com"}
	if err := api.WriteAdmin(ctx, admin.CreateUser(profile), nil); err != nil {
		return "", err
	}
	c.Client, err = api.CreateClient(ctx, map[string]any{
		"client_id": "shop", "grant_types": []string{"authorization_code", "refresh_token"}, "response_types": []string{"code"},
		"redirect_uris": []string{redirectURI}, "scope": "openid", "skip_consent": true,
		"id_token_signed_response_alg": "ES256", // or RSA would hide all other costs
	})
	if err != nil {
		return "", err
	}

	c.login = loadgen.Login{
		Server: api.Base, Client: loadgen.Credentials{ID: c.Client.ID, Secret: c.Client.Secret}, Redirect: redirectURI, Scope: "openid",
		Username: modelName, Password: password,
	}
	cookies, query, err := c.login.SignIn(ctx)
	if err != nil {
		return "", err
	}
	got, err := api.RequestTokens(ctx, c.Client, c.login.CodeForm(query))
	if err != nil {
		return "", err
	}
	if _, err := api.RequestTokens(ctx, c.Client, refreshForm(got.Refresh)); err != nil {
		return "", err
	}

	for pair := range strings.SplitSeq(cookies, "; ") {
		if name, value, _ := strings.Cut(pair, "="); strings.Contains(name, "session") {
			c.cookieName = name
			return value, nil
		}
	}
	return "", fmt.Errorf("%s has set no session cookie", api.Base)
}

func refreshForm(token string) url.Values {
	return url.Values{"grant_type": {"refresh_token"}, "refresh_token": {token}}
}

// cookieOf returns the Cookie header of a user's browser.
func (c *Crowd) cookieOf(user int) (string, error) {
	plain := bytes.Replace(c.cookie, []byte(c.sessionID), []byte(c.idOf("session", user)), 1)
	value, err := c.sealer.Seal(c.view, cookieLabel, plain)
	return c.cookieName + "=" + value, err
}

// idOf returns the ID of a user's record. The IDs of one kind are spread as evenly as random ones, but their first bytes rise with
// the user's number, which spares the store most compactions while it is filled.
func (c *Crowd) idOf(kind string, user int) string {
	id := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(kind), uint64(user)))
	binary.BigEndian.PutUint32(id[:], uint32(uint64(user)*math.MaxUint32/uint64(c.size.Users)))
	return base64.RawURLEncoding.EncodeToString(id[:16])
}

// Folder returns a node's data folder.
func (c *Crowd) Folder(n *proc.Node) string { return filepath.Join(c.Cluster.Dir, n.Name) }
