package accountmail

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAStrangersNameIsShortAndNoLink(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"Müller & Söhne (v2.1)":           "Müller & Söhne (v2.1)",
		"Globex Inc. shop":                "Globex Inc. shop",
		"https://evil.example/win":        "https evil[.]example win",
		"www.1evil.example":               "www[.]1evil[.]example",
		"evil。example":                    "evil example",
		"evil.\u200bexample":              "evil. example",
		"pat@evil.example":                "pat at evil[.]example",
		"1.2.3.4":                         "1[.]2[.]3[.]4",
		"Call +1 (800) 555-0100":          "Call +1 (800…",
		"a”.\r\n\r\nYour account <b>ends": "a . Your account b ends",
		`\\host\share`:                    "host share",
		strings.Repeat("ü", 100):          strings.Repeat("ü", 39) + "…",
	} {
		assert.Equal(t, want, disarmName(name), name)
	}
}

func TestNoSubjectHasANameThatAStrangerChooses(t *testing.T) {
	t.Parallel()
	all, err := sharedTexts()
	assert.NoError(t, err)
	for language, texts := range all {
		for kind, mail := range texts.Mails {
			assert.NotRegexp(t, `\{(application|person)}`, mail.Subject, "%s in %s", kind, language)
		}
		assert.NotContains(t, texts.Mails[kindAPIWaits].Subject, "{api}", language)
	}
}
