package applications

import (
	"cmp"
	"crypto/sha256"
	"html"
	"strings"
	"time"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/limit/bounded"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/plans"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// CataloguePage is the JSON form of one API for developers, with what the list leaves out.
type CataloguePage struct {
	CatalogueEntry
	Successor        string               `json:"successor,omitempty"`   // its next version, if the catalogue shows that
	Description      string               `json:"description,omitempty"` // Markdown
	ContactName      string               `json:"contact_name,omitempty"`
	ContactEmail     string               `json:"contact_email,omitempty"`
	ContactURL       string               `json:"contact_url,omitempty"`
	DocumentationURL string               `json:"documentation_url,omitempty"`
	HasDocument      bool                 `json:"has_document"`
	CanTry           bool                 `json:"can_try,omitempty"` // see CanTry
	APIKeys          bool                 `json:"api_keys"`
	APIKeysOnly      bool                 `json:"api_keys_only,omitempty"`
	APIKeyHeader     string               `json:"api_key_header,omitempty"`
	Operations       []CatalogueOperation `json:"operations"`
	Plans            []CataloguePlan      `json:"plans,omitempty"`
	DefaultPlan      string               `json:"default_plan,omitempty"`
}

// CataloguePlan is a plan that an API offers.
type CataloguePlan struct {
	plans.Plan
	Description string `json:"description,omitempty"`
}

// plainOrigin matches the origins that a Content Security Policy can name.
var plainOrigin = lazyregexp.New(`^https?://[a-z0-9.-]+(:[0-9]+)?$`)

// CanTry reports whether the portal's page can call an API at its address with a test token. Only the gateways' reverse proxy is known
// to allow that, so the API must name a backend.
func CanTry(api *state.API) bool {
	proxied := api.GetBackend() != "" || api.GetSandboxBackend() != "" && api.GetSandboxBackend() != match.SandboxByProxy
	takesCalls := !api.IsOffline() && !api.IsMCP() && !api.GetTokensOff()
	return proxied && takesCalls && plainOrigin.MatchString(oauth.Origin(api.GetAddress()))
}

// Find returns an API that the catalogue shows. For any other name, it returns nil.
func (c *Catalogue) Find(name string) (*state.API, error) {
	api, err := c.FindAPI(name)
	if api == nil || !c.Shows(api) {
		return nil, err
	}
	return api, nil
}

// DescribeInFull returns the page of an API that Find has returned. It fails only if the store cannot be read.
func (c *Catalogue) DescribeInFull(api *state.API, now time.Time) (CataloguePage, error) {
	entry, err := c.Describe(api)
	if err != nil {
		return CataloguePage{}, err
	}
	stored, err := c.v.APIDocumentation(api.GetTenant(), api.GetName())
	if err != nil {
		return CataloguePage{}, err
	}
	var offered []CataloguePlan
	for _, name := range api.GetPlans() {
		plan, err := c.v.Plan(api.GetTenant(), name)
		if err != nil {
			return CataloguePage{}, err
		}
		if plan != nil {
			offered = append(offered, CataloguePlan{*plan.Rule(), plan.GetDescription()})
		}
	}

	successor, err := c.findSuccessor(api, now)
	if err != nil {
		return CataloguePage{}, err
	}

	docs, err := apiimport.ParseOperationDocs(stored.GetOperations())
	tenant := c.v.Tenant(api.GetTenant())
	return CataloguePage{
		CatalogueEntry: entry, Description: api.GetDescription(), DocumentationURL: api.GetDocumentationUrl(),
		ContactName: api.GetContactName(), ContactEmail: api.GetContactEmail(), ContactURL: api.GetContactUrl(),
		HasDocument: len(stored.GetDocument()) > 0, APIKeys: api.TakesKeys() && tenant.AllowsAPIKeys(), APIKeyHeader: api.GetKeyHeader(),
		APIKeysOnly: api.GetTokensOff(), Successor: successor.GetName(), CanTry: CanTry(api),
		Operations: listOperations(api, docs), Plans: offered, DefaultPlan: api.GetDefaultPlan(),
	}, err
}

func listOperations(api *state.API, docs apiimport.OperationDocs) []CatalogueOperation {
	published, all := gatewayform.API(api), []CatalogueOperation{}
	for _, r := range published.Operations {
		if !r.Closed {
			all = append(all, CatalogueOperation{
				Method: cmp.Or(r.Method, "*"), Target: r.Path, Scopes: append([]string{}, r.Scopes...), Public: r.Public, ScopeSets: r.ScopeSets,
				UsersOnly: r.UsersOnly, OperationDoc: docs.Find(r.Method, r.Path),
			})
		}
	}
	if mcp := published.MCP; mcp != nil {
		if len(mcp.Scopes) > 0 {
			all = append(all, CatalogueOperation{Method: "*", Target: "*", Scopes: mcp.Scopes})
		}
		for _, r := range mcp.Rules {
			all = append(all, CatalogueOperation{Method: r.Method, Target: cmp.Or(r.Name, "*"), Scopes: append([]string{}, r.Scopes...)})
		}
	}
	return all
}

const (
	maxSummary    = 200  // characters
	maxSummarized = 4096 // bytes at the start of a description
)

var (
	notProse = lazyregexp.New("(?m)^ {0,3}#{1,6}( .*)?$|^.*\n[=-]{3,} *$|(?s:```.*?(```|\\z)|<!--.*?-->)|!\\[[^\\]]*\\]\\([^)]*\\)")
	link     = lazyregexp.New(`\[([^\]]*)\](\((?:[^()]|\([^()]*\))*\)|\[[^\]]*\])`)
	marks    = lazyregexp.New("(?m)^ *([-*+]|>+) +|\\B\\*+\\b|\\b\\*+\\B|\\*\\*|\\b_+|_+\\b|`")
	gap      = lazyregexp.New(`\n\s*\n`)

	// tag matches the tags that format a text, as in the portal's markdown.tsx. Others, such as in List<Tweet>, are words.
	tag = lazyregexp.New(`</?(a|b|big|blockquote|br|BR|center|code|d[dlt]|del|details|div|em|font|h[1-6r]|i|img|kbd|li|ol|p|P|pre|small|` +
		`span|strong|su[bp]|summary|t[dhrt]|table|tbody|thead|u|ul)(\s[^<>]*)?/?>`)
)

// summaries holds the summaries by the hash of their text, because a list needs hundreds, and each takes up to half a millisecond.
var summaries = bounded.Map[[sha256.Size]byte, string]{Max: 20_000}

// Summarize returns the first paragraph of a description in Markdown, as plain text of at most 200 characters. It is safe for
// concurrent use.
func Summarize(description string) string {
	start := description[:min(len(description), maxSummarized)]
	key := sha256.Sum256([]byte(start))
	summary, ok := summaries.Load(key)
	if !ok {
		summary = extractSummary(start)
		summaries.Store(key, summary)
	}
	return summary
}

func extractSummary(markdown string) string {
	text := strings.ToValidUTF8(markdown, "")
	text = notProse.ReplaceAllString(strings.ReplaceAll(text, "\r", ""), "")
	text = marks.ReplaceAllString(tag.ReplaceAllString(link.ReplaceAllString(text, "$1"), " "), "")
	paragraph := gap.Split(strings.TrimSpace(text), 2)[0]
	summary := []rune(strings.Join(strings.Fields(html.UnescapeString(paragraph)), " "))
	if len(summary) > maxSummary {
		return string(summary[:maxSummary-1]) + "…"
	}
	return string(summary)
}
