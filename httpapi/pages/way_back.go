package pages

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// wayBack is a link to where the user can start again.
type wayBack struct {
	URL   string
	Label string // a message key
}

// findWayBack returns where a user can go from a page that cannot go on: to what she had begun with, or else to her account.
func (x *pageRequest) findWayBack() wayBack {
	r := x.p.Engine.PeekFlow(x.view, x.tenant, x.currentFlow())
	path := x.relativePath()
	switch {
	case r.GetWaiting() == authorize.PageDevice, strings.HasSuffix(path, pending.DevicePath):
		return wayBack{x.tenantPath(pending.DevicePath), "device.title"}
	case r.GetWaiting() == authorize.PageRequests:
		return wayBack{x.tenantPath(pending.RequestsPath), "requests.title"}
	case r.GetPage() != "" && !strings.HasPrefix(r.GetPage(), samlResponsePath): // such a request expires with its login
		return wayBack{x.tenantPath(r.GetPage()), "error.again"}
	}

	client := cmp.Or(r.GetClientId(), refusals.NotesOf(x.ctx).Client, x.form.Get("client_id"))
	if home := x.homeOfClient(client); home != "" {
		return wayBack{home, "logged_out.back"}
	}
	return wayBack{x.tenantPath(AccountPath), "account.title"}
}

// homeOfClient returns the address at which users open an application, or "". The ID may come from anybody, so only a client that an
// administrator has approved has one.
func (x *pageRequest) homeOfClient(id string) string {
	if id == oauth.PortalClient {
		return x.tenantPath("/portal")
	}
	client := x.view.Client(x.tenant, truncateString(id, maxClientID))
	if client == nil || !client.IsApproved() || client.GetDisabled() {
		return ""
	}
	return cmp.Or(registeredHome(client), siteOfRedirects(client))
}

const maxClientID = 512 // bytes

func isWebURL(uri string) bool {
	return strings.HasPrefix(uri, "https://") || strings.HasPrefix(uri, "http://")
}

// registeredHome returns the client's home page or its page after a logout, or "".
func registeredHome(client *state.Client) string {
	uris := slices.Concat([]string{client.GetUri()}, client.GetPostLogoutRedirectUris())
	if i := slices.IndexFunc(uris, isWebURL); i >= 0 {
		return uris[i]
	}
	return ""
}

// siteOfRedirects returns the web site of the client's first redirect URI, or "". A public client on the user's own device has none.
func siteOfRedirects(client *state.Client) string {
	for _, uri := range client.GetRedirectUris() {
		isNative := clients.IsLocalRedirect(uri) && client.GetAuthMethod() == string(oauth.AuthNone)
		if isWebURL(uri) && !isNative {
			return oauth.Origin(uri) + "/"
		}
	}
	return ""
}
