package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestAFourthVoterGetsAWarning(t *testing.T) {
	t.Parallel()
	const path, warning = "/admin/v1/cluster/join-tokens", "4 voters survive no more failures than 3"
	node := apitest.StartCluster(t)[0]
	assert.Contains(t, node.Await(201, "POST", path, object{}).Body, warning)
	assert.NotContains(t, node.Await(201, "POST", path, object{"suffrage": "nonvoter"}).Body, warning)
}
