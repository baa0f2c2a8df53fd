package peers

import (
	"context"
	"path/filepath"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// newOIDCProvider returns the Peer for the Node.js library oidc-provider, run by oidc-provider/server.mjs.
func newOIDCProvider() *Peer {
	const client, token = "bench", "/token"
	return &Peer{
		Name:       "oidc-provider",
		Title:      "oidc-provider (Node.js)",
		Version:    "9.18.0",
		Workloads:  []Workload{JWTES256, JWTRS256, PrivateKeyJWT, Opaque, Introspect, Login, Refresh},
		Warmup:     5 * time.Second,
		programs:   []string{"node", "npm", "taskset"},
		startLimit: time.Minute,
		prepare: func(ctx context.Context, f Folders) error {
			from, to := filepath.Join(f.Source, "oidc-provider"), filepath.Join(f.Cache, "oidc-provider")
			names := []string{"package.json", "package-lock.json", "server.mjs"}
			return installFiles(from, to, names, func() error {
				return run(ctx, to, nil, "npm", "ci", "--omit=dev", "--engine-strict", "--ignore-scripts", "--no-audit", "--no-fund")
			})
		},
		command: func(f Folders, _ bool) (proc.Spec, error) {
			return proc.Spec{
				Bin:  "node",
				Args: []string{"server.mjs"},
				Dir:  filepath.Join(f.Cache, "oidc-provider"),
				// Override the caller's debug settings and options.
				Env: []string{"NODE_ENV=production", "NODE_OPTIONS=", "DEBUG="},
			}, nil
		},
		ready: readyLine,
		issue: map[Workload]issue{
			JWTES256:      {path: token, client: client, resource: "urn:keyraft:bench:es256"},
			JWTRS256:      {path: token, client: client, resource: "urn:keyraft:bench:rs256"},
			PrivateKeyJWT: {path: token, client: "bench-key", resource: "urn:keyraft:bench:es256", signed: true},
			Opaque:        {path: token, client: client},
		},
		introspect:    introspect{path: "/token/introspection", token: Opaque},
		authorizePath: "/auth",
	}
}
