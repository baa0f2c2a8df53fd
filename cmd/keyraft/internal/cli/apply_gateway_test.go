package cli

import (
	"strings"
	"testing"
)

func TestApplyRegistersAndRotatesAGatewayCredential(t *testing.T) {
	t.Parallel()
	const file = "{kind: Gateway, name: orders, spec: {revocations_only: true, credential: {env: ORDERS}}}"
	first, second := strings.Repeat("a1", 16), strings.Repeat("b2", 16)
	e := startWatchedNode(t).newEnv(t).with("ORDERS", first)
	e.apply(2, "{kind: Gateway, name: orders}").says("credential:").wroteNothing()
	e.apply(3, file, "--dry-run").wroteNothing()
	e.apply(0, file)
	e.As("Bearer "+first).Await(403, "GET", "/gateway/v1/apis", nil)
	e.apply(0, file).says("No changes").wroteNothing()
	e.apply(2, strings.Replace(file, "true", "false", 1)).says("only a gateway's credential").wroteNothing()
	e.with("ORDERS", second).apply(0, file, "--update-secrets")
	e.As("Bearer "+second).Await(200, "GET", "/gateway/v1/jwks", nil)
	e.run(0, "export", "--kind", "Gateway").says("revocations_only: true", "SECRET_DEFAULT_GATEWAY_ORDERS_CREDENTIAL")
}
