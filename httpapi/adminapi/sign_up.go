package adminapi

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/signup"
)

const signUpOff = "off"

// signUpLine is the JSON form of a tenant's settings for partners who create their own accounts.
type signUpLine struct {
	SignUp        string   `json:"sign_up"`
	SignUpDomains []string `json:"sign_up_domains,omitempty"`
	SignUpNotify  string   `json:"sign_up_notify,omitempty"`
	SignUpLimit   uint32   `json:"sign_up_limit,omitempty"`
}

func signUpOf(s *state.TenantSettings) signUpLine {
	return signUpLine{cmp.Or(s.GetSignUp(), signUpOff), s.GetSignUpDomains(), s.GetSignUpNotify(), s.GetSignUpLimit()}
}

// signUpSettings returns the setters for the members of signUpLine.
func signUpSettings() map[string]setter {
	return map[string]setter{
		"sign_up": valueSetter(func(s *state.TenantSettings, mode string) error {
			switch {
			case mode == "" || mode == signUpOff:
				mode = ""
			case mode != signup.Open && mode != signup.Approval:
				return invalidField("sign_up", "off, open or approval")
			}
			s.SignUp = mode
			return nil
		}),
		"sign_up_domains": valueSetter(func(s *state.TenantSettings, domains []string) error {
			s.SignUpDomains = nil
			for _, domain := range domains {
				address := identity.FoldAddress("a@" + strings.TrimPrefix(domain, "@"))
				if address == "" || len(domains) > maxListed {
					return invalidField("sign_up_domains", "at most %d domains such as partner.example, without wildcards", maxListed)
				}
				s.SignUpDomains = append(s.SignUpDomains, address[len("a@"):])
			}
			return nil
		}),
		"sign_up_limit": valueSetter(func(s *state.TenantSettings, n uint32) error {
			if n > signup.MaxLimit {
				return invalidField("sign_up_limit", "at most %d sign-ups in an hour from one address", signup.MaxLimit)
			}
			s.SignUpLimit = n
			return nil
		}),
		"sign_up_notify": valueSetter(func(s *state.TenantSettings, address string) error {
			if s.SignUpNotify = address; address != "" && identity.FoldAddress(address) == "" {
				return invalidField("sign_up_notify", "an address such as partners@example.com is needed")
			}
			return nil
		}),
	}
}

// isOpenToAll reports whether every client of the tenant, even a partner's, can call the API at present.
func isOpenToAll(a *state.API) bool { return a.IsOpen() && a.IsOpenToPartners() && !a.IsOffline() }

// warnOfSignUp returns a warning that lists the open APIs, if a change of the tenant from old to next lets more people sign up.
func warnOfSignUp(v *state.View, old, next *state.Tenant) ([]string, error) {
	if !signup.Opens(old.GetSettings().GetSignUp(), next.GetSettings().GetSignUp()) {
		return nil, nil
	}

	var names []string
	for query := (state.Query{Limit: 500}); ; {
		page, after, err := v.FindAPIs(next.GetId(), query)
		if err != nil {
			return nil, err
		}
		for _, api := range page {
			if isOpenToAll(api) {
				names = append(names, api.GetName())
			}
		}
		if query.After = after; after == "" {
			break
		}
	}

	if len(names) == 0 {
		return nil, nil
	}
	list := strings.Join(names[:min(len(names), maxListed)], ", ")
	if len(names) > maxListed {
		list += fmt.Sprintf(" and %d more", len(names)-maxListed)
	}
	return []string{"sign_up: whoever signs up can call the open APIs " + list}, nil
}
