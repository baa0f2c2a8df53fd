package accountmail

import (
	_ "embed"
	"html/template"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/mailer"
	"github.com/keyraft/keyraft/tenants"
)

//go:embed texts/letter.html
var letterHTML string

var letter = template.Must(template.New("letter").Parse(letterHTML))

// senderOf returns the name under which a tenant sends mail, or "" if it has no brand. t may be nil.
func senderOf(t *state.Tenant) string {
	name := tenants.BrandName(t)
	if t.GetBranding() == nil || name == tenants.ProductName {
		return ""
	}
	return shortenName(name)
}

// renderLetter returns a mail as HTML, with the tenant's logo and colour. links is the paragraph that holds the mail's links.
func renderLetter(t *state.Tenant, m mailer.Message, paragraphs []string, links string) (string, error) {
	type paragraph struct {
		Text  string
		Links []string
	}
	page := struct {
		mailer.Message
		Logo, Accent string
		Paragraphs   []paragraph
	}{Message: m, Logo: t.GetBranding().GetLogoUri(), Accent: tenants.AccentOf(t)}
	for _, text := range paragraphs {
		if text == links {
			page.Paragraphs = append(page.Paragraphs, paragraph{Links: strings.Fields(links)})
		} else {
			page.Paragraphs = append(page.Paragraphs, paragraph{Text: text})
		}
	}

	var out strings.Builder
	if err := letter.Execute(&out, page); err != nil {
		return "", err
	}
	return out.String(), nil
}
