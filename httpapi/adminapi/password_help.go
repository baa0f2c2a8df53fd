package adminapi

import (
	"encoding/json"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/identity"
)

// maxPasswordHelp limits password_help_text and password_help_url, in characters.
const maxPasswordHelp = 500

// passwordHelpLine is the JSON form of a tenant's settings for forgotten passwords.
type passwordHelpLine struct {
	HelpURL       string `json:"password_help_url,omitempty"`
	HelpText      string `json:"password_help_text,omitempty"`
	DisableForgot bool   `json:"disable_forgot_password,omitempty"`
}

func passwordHelpOf(s *state.TenantSettings) passwordHelpLine {
	return passwordHelpLine{s.GetPasswordHelpUrl(), s.GetPasswordHelpText(), s.GetDisableForgotPassword()}
}

// passwordHelpSettings returns the setters for a tenant's settings for forgotten passwords.
func passwordHelpSettings(v *state.View) map[string]setter {
	atLevel := func(put setter) setter {
		return func(s *state.TenantSettings, field string, raw json.RawMessage) error {
			if err := put(s, field, raw); err != nil {
				return err
			}
			if passwordHelpOf(s) != (passwordHelpLine{}) && v.Counters().Level < identity.MailLevel {
				return invalidField(field, "a member of this cluster still runs an older version; finish the upgrade, then set this field")
			}
			return nil
		}
	}
	return map[string]setter{
		"disable_forgot_password": atLevel(valueSetter(func(s *state.TenantSettings, on bool) error {
			s.DisableForgotPassword = on
			return nil
		})),
		"password_help_text": atLevel(valueSetter(func(s *state.TenantSettings, text string) error {
			s.PasswordHelpText = text
			if !isHelpText(text) {
				return invalidField("password_help_text", "one line of at most 500 characters is needed")
			}
			return nil
		})),
		"password_help_url": atLevel(valueSetter(func(s *state.TenantSettings, link string) error {
			s.PasswordHelpUrl = link
			if link != "" && !isHelpURL(link) {
				return invalidField("password_help_url", "an https: or mailto: URL of at most 500 characters is needed")
			}
			return nil
		})),
	}
}

func isHelpText(text string) bool {
	return utf8.RuneCountInString(text) <= maxPasswordHelp && !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsGraphic(r) })
}

func isHelpURL(link string) bool {
	u, err := url.Parse(link)
	if err != nil || !isHelpText(link) {
		return false
	}
	return u.Scheme == "https" && u.Host != "" && u.User == nil ||
		u.Scheme == "mailto" && u.Opaque != ""
}
