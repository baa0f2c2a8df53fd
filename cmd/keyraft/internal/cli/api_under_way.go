package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/keyraft/keyraft/sdk/admin"
)

const underWayInterval = 250 * time.Millisecond

// awaitAPIChange waits until a write has reached all subscribers of an API, and returns the write's answer as it is true then.
func (a *api) awaitAPIChange(ctx context.Context, escapedName string, answer json.RawMessage) (json.RawMessage, error) {
	name, err := url.PathUnescape(escapedName)
	if err != nil {
		return nil, fmt.Errorf("the change was made, but %s has named no API to wait for: %w", a.currentNode(), err)
	}

	for {
		record, err := a.callPatiently(ctx, requestOf(admin.GetAPI(name)))
		if err != nil && admin.StatusOf(err) != http.StatusNotFound { // that is the end of a deletion
			return nil, fmt.Errorf("the change of the API %q was made, but may not have reached all its subscribers yet: %w", name, err)
		}

		var status struct {
			UnderWay bool `json:"under_way"`
		}
		if json.Unmarshal(record, &status) != nil || !status.UnderWay {
			return bytes.Replace(answer, []byte(`,"under_way":true`), nil, 1), nil // decoding would lose the order of the members
		}

		select {
		case <-ctx.Done():
		case <-time.After(underWayInterval):
		}
	}
}
