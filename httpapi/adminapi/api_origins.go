package adminapi

import (
	"slices"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/internal/match"
)

// originSettings holds the members of an API that say which web pages may call it (CORS).
type originSettings struct {
	AllowedOrigins []string `json:"allowed_origins,omitempty"`
	AllowCookies   bool     `json:"allow_cookies,omitempty"`
	PassPreflights *bool    `json:"pass_preflights,omitempty"`
}

func (o *originSettings) checkOrigins() error {
	if err := clients.CheckAPIOrigins(o.AllowedOrigins); err != nil {
		return err
	}
	if o.AllowCookies && slices.Contains(o.AllowedOrigins, match.AnyOrigin) {
		return invalidField("allow_cookies", "with the origin *, any web page could act as a signed-in user; name the origins, or allow no cookies")
	}
	return nil
}
