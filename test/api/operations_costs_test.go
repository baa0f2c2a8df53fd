package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/test/testutil/apitest"
)

func TestOnlyRoutesThatWaitForAPlaceAreCostly(t *testing.T) {
	t.Parallel()
	for _, route := range apitest.StartDev(t).Routes {
		if route.Cost > httpapi.Cheap {
			assert.Contains(t, []httpapi.Class{httpapi.Admin, httpapi.SCIM}, route.Class, "%s never waits for a place", route.Path)
		}
	}
}
