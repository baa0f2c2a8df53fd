package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestJoinErrorsNameTheAddresses checks the advice for each way in which two machines can miss each other.
func TestJoinErrorsNameTheAddresses(t *testing.T) {
	t.Parallel()
	const here, ok = "10.0.0.2", "10.0.0.1"
	check := func(advertised, remote string, result joinCheckResult) error {
		return explainCheck("n1", advertised, here, remote, &result)
	}
	for name, c := range map[string]struct {
		err  error
		want string
	}{
		"this node announces loopback": {check("127.0.0.1:9764", ok, joinCheckResult{Failure: "refused", SeenFrom: here}),
			"--cluster-addr 10.0.0.2:9764 --gossip-addr 10.0.0.2:9765"},
		"a firewall": {check(here+":7000", ok, joinCheckResult{Failure: "timeout", SeenFrom: here}),
			"Allow TCP connections to port 7000"},
		"address translation": {check(here+":9764", ok, joinCheckResult{Failure: "timeout", SeenFrom: "192.0.2.9"}),
			"--cluster-advertise-addr 192.0.2.9:9764"},
		"another member on loopback": {check(here+":9764", ok, joinCheckResult{SeenFrom: here, Loopback: []string{"n0"}}),
			"member n0, which has a loopback address"},
		"loopback on the same machine": {check(here+":9764", here, joinCheckResult{SeenFrom: here, Loopback: []string{"n0"}}), "<nil>"},
		"the member on loopback":       {explainNoMember("127.0.0.1:9764", ok, errors.New("refused")), "restart it with --api-addr 10.0.0.1:9763 --cluster-addr 10.0.0.1:9764"},
		"the member's firewall":        {explainNoMember(ok+":9764", ok, errors.New("timeout")), "allows TCP connections to 10.0.0.1:9764"},
	} {
		assert.Contains(t, fmt.Sprint(c.err), c.want, "%s: %v", name, c.err)
	}
}
