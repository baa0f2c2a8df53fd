package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestATokenIsRevokedAsItStandsInItsHeader(t *testing.T) {
	t.Parallel()
	b := newGatewayFixture(t)
	worker := b.createMachine("worker", object{})
	for _, before := range []string{"Bearer ", "Authorization: bearer ", " "} {
		token := worker.Await(200, "POST", "/oauth2/token", "grant_type=client_credentials").Field("access_token")
		pasted := object{"token": before + token + "\n"}
		assert.Equal(t, true, b.Await(200, "POST", "/admin/v1/explain", pasted).JSON["accepted"], before)
		assert.Contains(t, b.Await(200, "POST", "/admin/v1/revocations/preview", pasted).Body, "worker")

		b.Await(200, "POST", "/admin/v1/revocations", pasted)
		assert.Equal(t, false, worker.Await(200, "POST", "/oauth2/introspect", "token="+token).JSON["active"], before)
	}
}
