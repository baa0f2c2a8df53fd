package api

import (
	"net/http"
	"testing"
)

func TestMain(m *testing.M) {
	// Closing any httptest.Server closes the idle connections of http.DefaultTransport, which can fail a parallel test's request.
	http.DefaultClient.Transport = http.DefaultTransport.(*http.Transport).Clone()
	m.Run()
}
