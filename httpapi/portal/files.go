package portal

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"html"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"sync"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/docs"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// files holds the portal's built assets in memory.
type files struct {
	index  []byte
	assets map[string]*file
	build  func() string // the folder in the assets' URLs, which changes with any of them
}

// file is a static response that is built and compressed on first use.
type file struct {
	kind    string
	build   func() ([]byte, error)
	once    sync.Once
	data    []byte
	gzipped []byte
	err     error
}

func (f *file) prepareOnce() error {
	f.once.Do(func() {
		if f.data, f.err = f.build(); f.err != nil {
			return
		}
		var out bytes.Buffer
		w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression) // cannot fail: the level is valid
		_, err := w.Write(f.data)
		f.err = errors.Join(err, w.Close())
		f.gzipped = out.Bytes()
	})
	return f.err
}

// serveFile sends the file, with gzip if the browser accepts it. caching is the Cache-Control value.
func (f *file) serveFile(c *fasthttp.RequestCtx, caching string) error {
	if err := f.prepareOnce(); err != nil {
		return err
	}
	data := f.data
	if httpapi.AcceptsGzip(c) {
		data = f.gzipped
		c.Response.Header.Set(fasthttp.HeaderContentEncoding, "gzip")
	}
	c.Response.Header.Set(fasthttp.HeaderVary, fasthttp.HeaderAcceptEncoding)
	c.Response.Header.Set(fasthttp.HeaderCacheControl, caching)
	c.Response.Header.Set("X-Content-Type-Options", "nosniff")
	c.SetContentType(f.kind)
	httpapi.SetSharedBody(c, data)
	return nil
}

// Placeholders in index.html that are replaced in each response, like those for the brand. In order, they stand for the CSP nonce, the
// server's base URL path, that path plus the tenant's /t/{tenant} prefix, and the origins of other nodes.
const (
	noncePlaceholder = "__NONCE__"
	rootPlaceholder  = "__ROOT__"
	basePlaceholder  = "__BASE__"
	nodesPlaceholder = "__NODES__"

	callablePlaceholder = "__CALLABLE__" // see findCallable
)

func loadFiles(from fs.FS) (*files, error) {
	out := &files{assets: map[string]*file{}}
	var err error
	if out.index, err = fs.ReadFile(from, "index.html"); err != nil {
		return nil, fmt.Errorf("the portal was not built: %w", err)
	}
	for _, place := range []string{noncePlaceholder, basePlaceholder, nodesPlaceholder} {
		if !bytes.Contains(out.index, []byte(place)) {
			return nil, fmt.Errorf("index.html of the portal lacks the placeholder %s", place)
		}
	}
	kinds := map[string]string{".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml"}
	entries, err := fs.ReadDir(from, "assets")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		kind, ok := kinds[path.Ext(e.Name())]
		if !ok {
			return nil, fmt.Errorf("asset %s of the portal: no media type is known for it", e.Name())
		}
		out.assets[e.Name()] = &file{kind: kind, build: func() ([]byte, error) { return fs.ReadFile(from, path.Join("assets", e.Name())) }}
	}

	out.build = sync.OnceValue(func() string { return hashAssets(from, entries) })
	return out, nil
}

// hashAssets returns a short hash of all assets. The built files keep their names, so that Git can store a new build as small changes.
func hashAssets(from fs.FS, entries []fs.DirEntry) string {
	hash := sha256.New()
	for _, e := range entries {
		data, _ := fs.ReadFile(from, path.Join("assets", e.Name())) // the files are embedded
		hash.Write(data)
	}
	return hex.EncodeToString(hash.Sum(nil)[:6])
}

// handleAsset serves a portal asset. The path contains a hash of the build, so the response is immutable.
func (p *Portal) handleAsset(c *fasthttp.RequestCtx, _ *state.View) error {
	f, ok := p.files.assets[httpapi.PathParam(c, "name")]
	if !ok || httpapi.PathParam(c, "build") != p.files.build() {
		return oauth.InvalidRequest.With("there is no such file").WithStatus(fasthttp.StatusNotFound)
	}
	return f.serveFile(c, "public, max-age=31536000, immutable")
}

// handleOpenAPI handles GET /openapi.json, the OpenAPI document for the API explorer and client generators.
func (p *Portal) handleOpenAPI(c *fasthttp.RequestCtx, _ *state.View) error {
	return openAPI.serveFile(c, "public, max-age=300") // short, because it changes when the node is upgraded
}

// openAPI is the OpenAPI document as JSON. The servers of a process share it, because joining its files is slow.
var openAPI = &file{kind: "application/json", build: docs.OpenAPI}

// handleIndex serves the portal's index.html with a Content-Security-Policy that forbids inline scripts. For
// cluster operators, the policy lets the page call other nodes, in case this node fails. An API's page may call that API.
func (p *Portal) handleIndex(c *fasthttp.RequestCtx, _ *state.View) error {
	var raw [18]byte
	_, _ = rand.Read(raw[:]) // never fails (crypto/rand)
	nonce := base64.RawURLEncoding.EncodeToString(raw[:])
	nodes := strings.Join(p.nodeOrigins(c), " ")
	callable := p.findCallable(c)
	connects := strings.Join(append(strings.Fields("'self' "+nodes), sourcesBelow(callable)...), " ")
	httpapi.SetPageHeaders(&c.Response.Header)
	httpapi.IsolateWindow(&c.Response.Header)
	c.Response.Header.Set("Content-Security-Policy",
		"default-src 'none'; script-src 'self'; style-src 'self' 'nonce-"+nonce+"'; img-src 'self' data:; font-src 'self'; connect-src "+connects+"; form-action 'self'; frame-ancestors 'none'; base-uri 'none'; object-src 'none'")
	brand := p.Brand(c)
	httpapi.AllowImages(&c.Response.Header, brand.LogoOrigin)

	escape := html.EscapeString
	root := escape(httpapi.BasePath(c))
	fill := strings.NewReplacer(
		noncePlaceholder, nonce, nodesPlaceholder, escape(nodes), rootPlaceholder, root, basePlaceholder, escape(httpapi.TenantPrefix(c)),
		`"`+Path+"/assets/", `"`+root+Path+"/assets/"+p.files.build()+"/", callablePlaceholder, url.QueryEscape(callable),
		"__BRAND__", escape(brand.Name), "__LOGO__", escape(brand.Logo), "__ACCENT__", brand.Accent, "__BACKGROUND__", brand.Background,
	)
	c.SetContentType("text/html; charset=utf-8")
	c.SetBodyString(fill.Replace(string(p.files.index)))
	return nil
}

// nodeOrigins returns the origins of the cluster's nodes, which the portal page may call. It returns nil if
// the signed-in user is not a cluster operator or the cluster state cannot be read.
func (p *Portal) nodeOrigins(c *fasthttp.RequestCtx) []string {
	v, err := p.View(httpapi.Context(c), state.Stale)
	if err != nil {
		return nil
	}
	s, err := p.sessionOf(c, v)
	if err != nil || s == nil {
		return nil
	}
	if w, err := p.describeSession(c, v, s); err != nil || !w.Cluster {
		return nil
	}
	return p.Origins(v)
}
