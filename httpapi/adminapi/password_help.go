package adminapi

import (
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/keyraft/keyraft/fsm/state"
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
func passwordHelpSettings() map[string]setter {
	return map[string]setter{
		"disable_forgot_password": valueSetter(func(s *state.TenantSettings, on bool) error {
			s.DisableForgotPassword = on
			return nil
		}),
		"password_help_text": valueSetter(func(s *state.TenantSettings, text string) error {
			s.PasswordHelpText = text
			if !isHelpText(text) {
				return invalidField("password_help_text", "one line of at most 500 characters is needed")
			}
			return nil
		}),
		"password_help_url": valueSetter(func(s *state.TenantSettings, link string) error {
			s.PasswordHelpUrl = link
			if link != "" && !isHelpURL(link) {
				return invalidField("password_help_url", "an https: or mailto: URL of at most 500 characters is needed")
			}
			return nil
		}),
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
