package accountmail

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/mailer"
)

//go:embed texts/*.json
var textFiles embed.FS

// Kinds of mails. The others are the values of identity.LinkKind, and a kind of credential followed by "_added"
// or "_removed".
const (
	kindTest            = "test"
	kindPasswordChanged = "password_changed"
	kindAddressChanged  = "address_changed"
	kindSignUp          = "sign_up"
	kindHasAccount      = "has_account"
	kindSignedUp        = "signed_up" // for the tenant's sign_up_notify, like the next
	kindAwaitsApproval  = "awaits_approval"
	kindApproved        = "approved"
)

// texts holds all mails in one language. A text may contain {brand}, {issuer}, {link}, {time}, {api} and {successor}. Only a paragraph
// may contain {application} and {person}, which strangers choose.
type texts struct {
	Mails map[string]struct {
		Subject    string   `json:"subject"`
		Paragraphs []string `json:"paragraphs"`
		IsAlert    bool     `json:"alert"`
	} `json:"mails"`
	AlertEnd  []string `json:"alert_end"` // the last paragraphs of every alert
	Successor string   `json:"successor"` // the last one of a mail about an API that has a successor
}

// sharedTexts returns the texts that all services of a process share. They must not be changed.
var sharedTexts = sync.OnceValues(loadTexts)

// loadTexts reads the texts of all languages. A language without a file is left out.
func loadTexts() (map[string]*texts, error) {
	all := map[string]*texts{}
	for _, language := range i18n.Languages() {
		data, err := textFiles.ReadFile("texts/" + language + ".json")
		if err != nil {
			continue
		}
		all[language] = &texts{}
		if err := json.Unmarshal(data, all[language]); err != nil {
			return nil, fmt.Errorf("mail texts in %s: %w", language, err)
		}
	}
	return all, nil
}

type languageKey struct{}

// WithLanguage returns a context that names the language of the request. Mails use it for users who have no
// locale.
func WithLanguage(ctx context.Context, language string) context.Context {
	return context.WithValue(ctx, languageKey{}, language)
}

// languageOf returns the language for a mail: the user's locale, then the request's language, then English.
// user may be nil.
func languageOf(ctx context.Context, user *state.User) string {
	asked, _ := ctx.Value(languageKey{}).(string)
	return strings.Clone(i18n.Language(strings.ReplaceAll(user.GetLocale(), "_", "-"), asked))
}

// draft holds the facts of one mail.
type draft struct {
	kind     string
	tenant   string
	to       string
	issuer   string
	language string
	link     string
	client   string    // the ID of the one to which a reset leads back
	time     time.Time // when the link expires, when the account changed, or when the API ends

	api, successor, application, person string
	title                               string // replaces api for a reader who knows the API from the catalogue
}

// compose fills the facts of d into the text for its kind and language.
func (s *Service) compose(d draft) mailer.Message {
	if all := s.texts[d.language]; all == nil || all.Mails[d.kind].Subject == "" { // not translated
		d.language = i18n.English
	}

	all := s.texts[d.language]
	text := all.Mails[d.kind]
	paragraphs := slices.Clone(text.Paragraphs)
	if text.IsAlert {
		paragraphs = append(paragraphs, all.AlertEnd...)
	}
	if d.successor != "" {
		paragraphs = append(paragraphs, all.Successor)
	}

	var tenant *state.Tenant
	if s.cfg.Tenant != nil {
		tenant = s.cfg.Tenant(d.tenant)
	}
	m := mailer.Message{Tenant: d.tenant, Sender: senderOf(tenant), To: d.to, Language: d.language}
	fill := strings.NewReplacer(
		"{brand}", cmp.Or(m.Sender, hostOf(d.issuer)), "{issuer}", d.issuer, "{link}", d.link,
		"{time}", d.time.UTC().Format("2006-01-02 15:04 UTC"), "{api}", disarmName(cmp.Or(d.title, d.api)),
		"{successor}", disarmName(d.successor), "{application}", disarmName(d.application), "{person}", disarmName(d.person),
	)
	for i := range paragraphs {
		paragraphs[i] = fill.Replace(paragraphs[i])
	}

	m.Subject = fill.Replace(text.Subject)
	m.Body = strings.Join(paragraphs, "\n\n") + "\n"
	if m.Sender != "" {
		m.Body += "\n" + m.Sender + "\n"
	}
	if tenant.GetBranding() == nil {
		return m
	}

	var err error
	m.HTML, err = renderLetter(tenant, m, paragraphs, d.link)
	if err != nil {
		s.cfg.Log.Warn("a mail is sent as plain text", "tenant", d.tenant, "err", err)
	}
	return m
}

func hostOf(issuer string) string {
	u, err := url.Parse(issuer)
	if err != nil {
		return issuer
	}
	return cmp.Or(u.Hostname(), issuer)
}
