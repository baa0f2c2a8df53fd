package adminapi

import (
	"encoding/json"
	"net/url"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
)

// maxFormerEndpoint limits the URL of a former server's endpoint, in bytes.
const maxFormerEndpoint = 500

// formerEndpointSettings returns the setters for the URLs that clients of a former server go on calling.
func formerEndpointSettings() map[string]setter {
	return map[string]setter{
		"former_token_endpoint":    endpointSetter(func(s *state.TenantSettings, link string) { s.FormerTokenEndpoint = link }),
		"former_userinfo_endpoint": endpointSetter(func(s *state.TenantSettings, link string) { s.FormerUserinfoEndpoint = link }),
	}
}

func endpointSetter(store func(*state.TenantSettings, string)) setter {
	return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
		return valueSetter(func(s *state.TenantSettings, link string) error {
			if link != "" && !isEndpointURL(link) {
				return invalidField(field, "give the URL that clients call, such as https://id.example/token, without user, query or fragment, and of at most %d bytes", maxFormerEndpoint)
			}
			store(s, link)
			return nil
		})(s, field, raw)
	}
}

func isEndpointURL(link string) bool {
	isForbidden := func(r rune) bool { return r <= ' ' || r > '~' || r == '?' || r == '#' }
	u, err := url.Parse(link)
	if err != nil || len(link) > maxFormerEndpoint || strings.ContainsFunc(link, isForbidden) {
		return false
	}
	return (u.Scheme == "https" || u.Scheme == "http") && u.Host != "" && u.User == nil
}
