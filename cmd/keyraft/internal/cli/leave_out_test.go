package cli

import "testing"

func TestLeaveOutTakesNamesAndRefusesStrangers(t *testing.T) {
	atBothLevels(t, func(_ *testing.T, e *applyEnv) {
		e.publishOrders()
		e.line(0, "application create Shop")
		e.line(0, "subscription create orders --application Shop")

		const publish = "api new-version orders orders2 --context /v2 --leave-out "
		for _, stranger := range []string{"application/Shpo", "client/resident/jbo"} {
			e.line(1, publish+stranger).says("there is no").wroteNothing()
		}
		e.line(0, publish+"application/Shop")
		e.line(1, "subscription get orders2 --application Shop")
		e.line(0, "subscription get orders2 --client-id job")

		e.line(0, "api new-version orders2 orders3 --context /v3 --leave-out client/built-in/job")
		e.line(1, "subscription get orders3 --client-id job")
	})
}
