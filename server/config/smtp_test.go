package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSMTPSettingsAreValidated(t *testing.T) {
	t.Parallel()
	const server = "smtp-addr=mail.example:587 smtp-from=a@example.com "
	for flags, want := range map[string]string{
		server: "",
		server + "smtp-username=u smtp-password-file=f":                    "",
		"smtp-from=a@example.com":                                          "smtp.addr",
		"smtp-addr=mail.example smtp-from=a@example.com":                   "host:port",
		"smtp-addr=mail.example:587":                                       "smtp.from",
		server + "smtp-username=u":                                         "smtp.password_file",
		server + "smtp-username=u smtp-password-file=f smtp-security=none": "clear text",
	} {
		given := map[string]string{"dev": "true"}
		for pair := range strings.FieldsSeq(flags) {
			name, value, _ := strings.Cut(pair, "=")
			given[name] = value
		}
		_, _, err := Load(Sources{Flags: given})
		if want == "" {
			assert.NoError(t, err, flags)
		} else {
			assert.ErrorContains(t, err, want, flags)
		}
	}
	assert.True(t, (SMTP{Addr: "mail.example:25", Security: "none"}).isExposed(), "only clear text to another machine needs a warning")
	assert.False(t, (SMTP{Addr: "127.0.0.1:25", Security: "none"}).isExposed(), "only clear text to another machine needs a warning")
}
