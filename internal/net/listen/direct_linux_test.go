//go:build !race

package listen

import "testing"

func TestATCPConnectionIsDirect(t *testing.T) {
	accepted, _ := connectDirectly(t)
	if _, ok := accepted.(*directConn); !ok {
		t.Errorf("the connection is a %T", accepted)
	}
}
