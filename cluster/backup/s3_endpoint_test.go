package backup

import (
	"errors"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBackupsGoToTheEndpointThatIsNamed(t *testing.T) {
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_S3": "",
	} {
		t.Setenv(name, value)
	}

	for endpoint, want := range map[string]string{
		"":                                   "backups.s3.dualstack.eu-west-1.amazonaws.com",
		"https://s3.eu-west-1.amazonaws.com": "backups.s3.eu-west-1.amazonaws.com",
		"https://s3.dualstack.eu-west-1.amazonaws.com": "backups.s3.dualstack.eu-west-1.amazonaws.com",
	} {
		noNetwork := func(*http.Request) (*url.URL, error) { return nil, errors.ErrUnsupported }
		client, err := newClient("region=eu-west-1&endpoint="+endpoint, noNetwork)
		require.NoError(t, err)
		signed, err := client.PresignedGetObject(t.Context(), "backups", "a.snap", time.Minute, nil) // it sends nothing
		require.NoError(t, err)
		assert.Equal(t, want, signed.Host)
	}
}
