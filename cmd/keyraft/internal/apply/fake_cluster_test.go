package apply

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/docs"
)

// newFakeCluster returns a caller that answers GET requests with the JSON texts in responses, by path. Every other
// path is an empty list. Later changes of responses take effect.
func newFakeCluster(t *testing.T, responses map[string]string) Caller {
	t.Helper()
	description, err := docs.OpenAPI()
	require.NoError(t, err)
	responses["/openapi.json"] = string(description)
	return func(_ context.Context, r Request) (Response, error) {
		assert.Equal(t, http.MethodGet, r.Method, "unexpected request: %s", r.Path)
		path, _, _ := strings.Cut(r.Path, "?")
		if body, ok := responses[path]; ok {
			return Response{Body: []byte(body)}, nil
		}
		return Response{Body: []byte(`{"items":[]}`)}, nil
	}
}
