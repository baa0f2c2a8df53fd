package grants

import "github.com/keyraft/keyraft/internal/oauth"

// DefaultGrants returns all grants that the token endpoint supports.
func DefaultGrants(cfg *Config) []Grant {
	trusted := cfg.trustedIssuers()
	return []Grant{
		clientCredentials{},
		authorizationCode{cfg.Sealer},
		refreshToken{cfg.Refresh},
		jwtBearer{trusted, cfg.Subject, cfg.Sealer, cfg},
		newSAMLBearer(cfg, trusted),
		tokenExchange{trusted, cfg.Introspector, cfg},
		password{cfg.Check, cfg.Subject, cfg.nowUnix},
		kerberosTicket{cfg.Ticket, cfg.Subject},
		ntlmGrant{cfg.NTLM, cfg.Subject},
		deviceCode{cfg},
		backchannel{cfg},
	}
}

// SupportedTypes returns the supported grant_type values, for discovery and client registration.
func SupportedTypes() []oauth.GrantType {
	all := DefaultGrants(&Config{})
	types := make([]oauth.GrantType, len(all))
	for i, g := range all {
		types[i] = g.Type()
	}
	return types
}
