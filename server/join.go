package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/keyraft/keyraft/cluster/ca"
	"github.com/keyraft/keyraft/internal/textfile"
	"github.com/keyraft/keyraft/server/config"
)

// findTimeout limits the request for a member's cluster address, and findDialTimeout its connection.
const (
	findTimeout     = 5 * time.Second
	findDialTimeout = 3 * time.Second
)

// findMember returns a function that asks the API at the --join address for its node-to-node address.
func findMember(api string) func(ctx context.Context, fingerprint [32]byte) (string, error) {
	return func(ctx context.Context, fingerprint [32]byte) (string, error) {
		member, err := askMembers(ctx, api, fingerprint)
		return member.clusterAddr, err
	}
}

// foundMember holds the addresses of the member through which a node joins.
type foundMember struct {
	clusterAddr string
	plainAPI    string // host:port of its API, if that has answered without TLS
}

// askMembers returns the answer of the first address in --join that gives one.
func askMembers(ctx context.Context, list string, fingerprint [32]byte) (member foundMember, err error) {
	for api := range strings.SplitSeq(list, ",") {
		if member, err = askMember(ctx, strings.TrimSpace(api), fingerprint); err == nil || errors.Is(err, errOtherCluster) {
			break
		}
	}
	return member, err
}

// askMember asks the API at one --join address for its node-to-node address. It skips TLS verification there,
// because the later connection to the returned address is verified against the CA pinned in the join token.
func askMember(ctx context.Context, api string, fingerprint [32]byte) (member foundMember, err error) {
	schemes := []string{""}
	if !strings.Contains(api, "://") {
		schemes = []string{"http://", "https://"}
	}
	client := &http.Client{
		Timeout: findTimeout,
		Transport: &http.Transport{
			DialContext:     (&net.Dialer{Timeout: findDialTimeout}).DialContext,
			TLSClientConfig: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}

	for _, scheme := range schemes {
		base := scheme + strings.TrimSuffix(api, "/")
		if member.clusterAddr, err = fetchClusterAddr(ctx, client, base+"/cluster/v1/port?ca="+hex.EncodeToString(fingerprint[:])); err == nil {
			if at, err := url.Parse(base); err == nil && at.Scheme == "http" {
				member.plainAPI = net.JoinHostPort(at.Hostname(), cmp.Or(at.Port(), "80"))
			}
			return member, nil
		}

		var opErr *net.OpError
		if errors.Is(err, errOtherCluster) || errors.As(err, &opErr) && opErr.Op == "dial" {
			break // the other scheme would change nothing
		}
	}
	return foundMember{}, fmt.Errorf("request the cluster address from %s: %w", api, err)
}

// joinHost returns the first host in the value of --join.
func joinHost(list string) string {
	api, _, _ := strings.Cut(list, ",")
	if !strings.Contains(api, "://") {
		api = "http://" + api
	}
	at, err := url.Parse(api)
	if err != nil {
		return ""
	}
	return at.Hostname()
}

// errOtherCluster means that the member at --join belongs to a different cluster than the join token.
var errOtherCluster = errors.New("the join token was made by another cluster than the one that --join names, or before its CA was rotated")

// checkJoin rejects a join token that is malformed or is not for the cluster of the node at --join. It
// returns that node's addresses. If that node is unreachable, it returns the address in the token.
func checkJoin(ctx context.Context, cfg *config.Config) (foundMember, error) {
	key, token, err := joinToken(cfg)
	if err != nil {
		return foundMember{}, err
	}
	t, err := ca.ParseJoinToken(token)
	if err != nil {
		return foundMember{}, config.NewError(key, err.Error(), "create one on a member with 'keyraft operator join-token'")
	}
	member, err := askMembers(ctx, cfg.Join, t.Fingerprint)
	if errors.Is(err, errOtherCluster) {
		return foundMember{}, config.NewError(key, err.Error(), "create a token on a member of that cluster, or correct --join")
	}
	member.clusterAddr = cmp.Or(member.clusterAddr, t.Addr)
	return member, nil
}

func fetchClusterAddr(ctx context.Context, client *http.Client, at string) (string, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, at, nil)
	if err != nil {
		return "", err
	}

	a, err := client.Do(q)
	if err != nil {
		if urlErr, ok := errors.AsType[*url.Error](err); ok {
			err = urlErr.Err // the wrapper repeats the URL
		}
		return "", err
	}
	defer func() { _ = a.Body.Close() }()

	var out struct {
		ClusterAddr string `json:"cluster_addr"`
		Code        string `json:"code"`
		Detail      string `json:"detail"`
	}
	err = json.NewDecoder(io.LimitReader(a.Body, 4<<10)).Decode(&out)
	switch {
	case err == nil && out.Code == "other_cluster":
		return "", fmt.Errorf("%w: %s", errOtherCluster, out.Detail)
	case a.StatusCode != http.StatusOK:
		return "", fmt.Errorf("it answered %s: is it a Keyraft node?", a.Status)
	case err != nil || out.ClusterAddr == "":
		return "", errors.New("its response is invalid: is it a Keyraft node?")
	}
	return out.ClusterAddr, nil
}

// joinToken reads the token for joining a cluster from the configuration. key names the setting that supplied
// it: join_token or join_token_file.
func joinToken(cfg *config.Config) (key, token string, err error) {
	key, token = "join_token", cfg.JoinToken.Reveal()
	if cfg.JoinTokenFile != "" {
		key = "join_token_file"
		raw, err := textfile.ReadFile(cfg.JoinTokenFile)
		if err != nil {
			return "", "", config.NewError(key, "can't be read: "+err.Error(), "name a file with the token on one line")
		}
		token = strings.TrimSpace(string(raw))
	}
	if token == "" {
		return "", "", config.NewError(key, "is missing or empty", "create one on a member with 'keyraft operator join-token' and pass it with --join-token or --join-token-file")
	}
	return key, token, nil
}
