package pages

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/policy"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/identity/federation"
	"github.com/keyraft/keyraft/internal/i18n"
	"github.com/keyraft/keyraft/internal/oauth"
)

//go:embed templates/*.html assets/* catalogue/*.json
var files embed.FS

// Template data for each page.
type (
	loginPage struct {
		Action, Flow, Client, Hint, Wrong string
		About                             clientLinks
		Own                               bool // the login is for an internal page, not a client
		Passkey                           *passkeyForm
		Providers                         []providerLink
		ChangeURL                         string // where the user changes their directory password
		Help                              passwordHelp
		SignUp                            string // where a partner creates an account
		OffersRemember, Remember          bool   // whether "Keep me signed in" is shown, and ticked
	}
	scope struct {
		Name, Text string
		IsNew      bool // the user has consented to other scopes of the client, but not to this one
	}
	consentPage struct {
		Action, Flow, Client, User, Where string
		About                             clientLinks
		Unapproved, SelfRegistered        bool // no administrator has approved the client
		Shared                            bool // the client belongs to another tenant
		Scopes                            []scope
		Lacking                           []scope // requested, but left out because the user has no role for them
		Claims                            []scope
		Resources                         []string
		Details                           []string // authorization_details as indented JSON
		Facts                             clientFacts
		Seen                              string // the request in allowedNote, for a page that asks every time
	}
	logoutPage struct{ Action, Browser, Back, Hint, ClientID, State, Ticket, Stay string }
	formPost   struct {
		Action string
		Params [][2]string
	}
	errorPage struct {
		refusal
		Back, Aside wayBack
		// The link or form that lets the user continue to the client.
		Where, Action string
		Link          template.URL
		Params        [][2]string
	}
	loggedOutPage struct {
		Back           string
		Form           [][2]string // fields to POST to Back; nil for a link
		Stay           bool        // do not continue to Back automatically
		Whole          string      // replaces Back once all logout requests are confirmed
		Label          string      // message key for the link to Back
		Frames         []string
		LogoutMessages []federation.LogoutMessage
		Confirmed      bool   // this page is inside a frame and confirms one logout request
		Home           string // where the user can go if there is no Back
		HomeLabel      string // message key for the link to Home
	}
)

// renderer holds the embedded templates, translations and static files of the HTML pages.
type renderer struct {
	pages      map[string]func() (*template.Template, error) // by language
	catalogues httpapi.Catalogues
	assets     map[string]asset  // by hashed name
	names      map[string]string // file name → hashed name
}

type asset struct {
	kind string
	data []byte
}

// loadRenderer returns the renderer that the servers of a process share. It must not be changed.
var loadRenderer = sync.OnceValues(newRenderer)

func newRenderer() (*renderer, error) {
	kinds := map[string]string{".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"}
	catalogues, err := LoadCatalogues()
	if err != nil {
		return nil, err
	}

	r := &renderer{catalogues: catalogues, assets: map[string]asset{}, names: map[string]string{}}
	err = fs.WalkDir(files, "assets", func(at string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := files.ReadFile(at)
		if err != nil {
			return err
		}

		name := hashedName(at, data)
		kind, ok := kinds[path.Ext(at)]
		if !ok {
			return fmt.Errorf("asset %s: no media type is known for it", at)
		}
		r.assets[name] = asset{kind, data}
		r.names[path.Base(at)] = name
		return nil
	})
	if err != nil {
		return nil, err
	}

	r.pages = r.prepareTemplates(catalogues)
	return r, nil
}

// hashedName returns the name under which a file is served. It changes with the content.
func hashedName(file string, data []byte) string {
	sum := sha256.Sum256(data)
	ext := path.Ext(file)
	return strings.TrimSuffix(path.Base(file), ext) + "-" + hex.EncodeToString(sum[:8]) + ext
}

func (r *renderer) assetPath(file string) string { return "/assets/" + r.names[file] }

// AssetPath returns the path at which a file such as style.css is served, or "" if there is no such file.
func AssetPath(file string) string {
	data, err := files.ReadFile("assets/" + file)
	if err != nil {
		return ""
	}
	return "/assets/" + hashedName(file, data)
}

// LoadCatalogues returns the texts of the pages in every language. All callers share them, and must not change them.
func LoadCatalogues() (httpapi.Catalogues, error) { return sharedCatalogues() }

var sharedCatalogues = sync.OnceValues(parseCatalogues)

func parseCatalogues() (httpapi.Catalogues, error) {
	catalogues := httpapi.Catalogues{}
	for _, lang := range i18n.Languages() {
		data, err := files.ReadFile("catalogue/" + lang + ".json")
		if err != nil {
			return nil, err
		}

		texts := map[string]string{}
		maps.Copy(texts, catalogues[i18n.English]) // for what is not translated yet; English is read first
		if err := json.Unmarshal(data, &texts); err != nil {
			return nil, fmt.Errorf("catalogue %s: %w", lang, err)
		}
		catalogues[lang] = texts
	}
	return catalogues, nil
}

// frame is the top-level template data of every page.
type frame struct {
	Lang  string
	Words map[string]string
	Page  any
	Brand *httpapi.Brand
	Base  string // the issuer's path, which precedes the path of an asset

	RequestID string // by which an administrator finds the cause of an error
	Unsaved   string // see unsavedParam

	Stamp func() string // for stampField; it may set cookies, so only a page with a form calls it
}

// unsavedParam tells the page after a form why that form has changed nothing. Its values follow.
const (
	unsavedParam   = "unsaved"
	unsavedExpired = "expired" // the form, or the login behind it, was too old
	unsavedBefore  = "before"  // the browser had already set a password in another form
)

// T returns the localized message for key, or key itself if there is none. A test detects missing keys.
func (f *frame) T(key string) string {
	if text, ok := f.Words[key]; ok {
		return text
	}
	return key
}

// localText returns the message for key in the request's language.
func (x *pageRequest) localText(key string) string {
	return (&frame{Words: x.p.render.catalogues[x.lang]}).T(key)
}

// With returns the data for rendering a nested HTML template. The result has f's language and translations,
// and holds part in its Page field.
func (f *frame) With(part any) *frame {
	return &frame{Lang: f.Lang, Words: f.Words, Page: part, Base: f.Base, Stamp: f.Stamp}
}

// renderPage renders the named template with model as its data. The argument "to" is the external origin to
// which submitting the page's form may redirect, or "" for none. If it is set, the response's security
// headers allow such redirects.
func (x *pageRequest) renderPage(status int, name, to string, model any) error {
	var b bytes.Buffer
	f := &frame{Lang: x.lang, Words: x.p.render.catalogues[x.lang], Page: model, Base: httpapi.BasePath(x.RequestCtx)}
	f.Brand = brandOf(x.RequestCtx, x.view)
	f.RequestID = httpapi.RequestID(x.RequestCtx)
	f.Unsaved = cmp.Or(x.unsaved, x.form.Get(unsavedParam))
	f.Stamp = x.stamp
	if err := x.p.render.execute(&b, name+".html", f); err != nil {
		return fmt.Errorf("render the page %s: %w", name, err)
	}
	if leadsOn := name == "form_post" || name == "onward"; !leadsOn { // their headers may be full of a provider's state
		if err := x.noteAddress(); err != nil {
			return err
		}
	}

	httpapi.SetPageHeaders(&x.Response.Header)
	if to != "" {
		httpapi.AllowFormRedirects(&x.Response.Header)
	}
	if at := x.relativePath(); strings.HasPrefix(at, AccountPath) || at == ResetPath || at == forgotPath {
		httpapi.IsolateWindow(&x.Response.Header)
	}
	httpapi.AllowImages(&x.Response.Header, f.Brand.LogoOrigin)
	x.SetStatusCode(status)
	x.SetContentType("text/html; charset=utf-8")
	x.SetBody(b.Bytes())
	return nil
}

// describeScopes returns each scope in the space-separated list with its display text. The tenant's text
// takes precedence over the built-in message.
func (x *pageRequest) describeScopes(list string) []scope {
	var out []scope
	for _, name := range strings.Fields(list) {
		text := x.p.render.catalogues[x.lang]["scope."+name]
		if own := x.view.Scope(x.tenant, name); own != nil && own.GetDisplayName()+own.GetDescription() != "" {
			text = own.GetDisplayName()
			text = cmp.Or(text, own.GetDescription())
		}
		out = append(out, scope{Name: name, Text: text})
	}
	return out
}

// describeRequestedScopes is describeScopes for a consent page. If the user has consented before, it marks what is new.
func (x *pageRequest) describeRequestedScopes(r *state.AuthorizationRequest, user *state.User) []scope {
	scopes := x.describeScopes(r.GetScope())
	if earlier, _ := x.view.ValidConsent(r.GetTenant(), user.GetId(), r.GetClientId()); earlier != nil {
		for i := range scopes {
			scopes[i].IsNew = !slices.Contains(earlier.GetScopes(), scopes[i].Name)
		}
	}
	return scopes
}

// describeLackingScopes describes those of the asked scopes that r has lost because the user has no role for them.
func (x *pageRequest) describeLackingScopes(r *state.AuthorizationRequest, user *state.User, asked string) []scope {
	tenant := x.view.Tenant(x.tenant)
	holder, kept := policy.ForUser(x.view, tenant, x.view.ClientOf(r), user), strings.Fields(r.GetScope())
	holder.Offer = strings.Fields(asked) // the client's right to them was checked before the login
	return slices.DeleteFunc(x.describeScopes(asked), func(s scope) bool {
		return slices.Contains(kept, s.Name) || !errors.Is(holder.CheckScope(s.Name), policy.ErrNeedsRole)
	})
}

// describeClaims returns each claim name with its localized description, which is empty for non-standard
// claims.
func (x *pageRequest) describeClaims(names []string) []scope {
	var out []scope
	for _, name := range names {
		out = append(out, scope{Name: name, Text: x.p.render.catalogues[x.lang]["claim."+name]})
	}
	return out
}

// handleAsset handles GET /assets/{name}. The name contains a content hash, so the response is immutable.
func (p *pages) handleAsset(c *fasthttp.RequestCtx, _ *state.View) error {
	a, ok := p.render.assets[httpapi.PathParam(c, "name")]
	if !ok {
		return oauth.InvalidRequest.With("there is no such file").WithStatus(fasthttp.StatusNotFound)
	}
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=31536000, immutable")
	c.Response.Header.Set("X-Content-Type-Options", "nosniff")
	c.SetContentType(a.kind)
	httpapi.SetSharedBody(c, a.data)
	return nil
}
