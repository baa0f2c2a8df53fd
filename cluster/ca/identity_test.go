package ca_test

import (
	"crypto/x509"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/cluster/ca"
)

func FuzzIdentityOf(f *testing.F) {
	for _, s := range []string{
		"keyraft://c1/0/n1", "keyraft://c1/007/n1", "keyraft://c1/0/n1/", "keyraft://c1/0/n1?x", "keyraft://c1:1/0/n1",
		"keyraft://u@c1/0/n1", "https://c1/0/n1", "keyraft://c1/18446744073709551616/n1", "keyraft://c1/+1/n1", "keyraft://c1/0/n%31", "",
	} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		u, err := url.Parse(s)
		if err != nil {
			return
		}
		id, err := ca.IdentityOf(&x509.Certificate{URIs: []*url.URL{u}})
		if err != nil {
			return
		}
		assert.Equal(t, u.String(), id.String())
		require.NoError(t, ca.ValidID(id.NodeID), "%q gives a name that is not allowed", u)
		assert.NoError(t, ca.ValidID(id.ClusterID))
	})
}

func TestIdentityOfRefuses(t *testing.T) {
	t.Parallel()
	uri := &url.URL{Scheme: "keyraft", Host: "c1", Path: "/0/n1"}
	for name, cert := range map[string]*x509.Certificate{
		"a certificate without a URI name":   {},
		"two URI names":                      {URIs: []*url.URL{uri, uri}},
		"an authority":                       {IsCA: true, URIs: []*url.URL{uri}},
		"a leading zero":                     {URIs: []*url.URL{{Scheme: "keyraft", Host: "c1", Path: "/00/n1"}}},
		"a client of the API (other scheme)": {URIs: []*url.URL{{Scheme: "spiffe", Host: "c1", Path: "/0/n1"}}},
		"a query":                            {URIs: []*url.URL{{Scheme: "keyraft", Host: "c1", Path: "/0/n1", RawQuery: "a"}}},
	} {
		id, err := ca.IdentityOf(cert)
		assert.Error(t, err, "%s is accepted as %v", name, id)
	}
	_, err := ca.IdentityOf(&x509.Certificate{URIs: []*url.URL{uri}})
	assert.NoError(t, err, "the good name")
}
