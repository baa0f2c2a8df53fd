package check

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
)

// checkDiscovery reports in out whether m's settings match the server's current discovery document. It
// returns the HTTP response and the document for further checks, or nil where there is none.
func checkDiscovery(
	ctx context.Context, out *report, client *outbound.Client, m *state.KeyManager,
) (*outbound.Response, *keymanagers.Metadata) {
	const step = "discovery"
	if m.GetWellKnownUrl() == "" {
		out.addNote(step, "set well_known_url to have the issuer and the endpoints verified", "no well_known_url is set, so nothing is compared")
		return nil, nil
	}

	resp, doc, err := keymanagers.ReadDiscovery(ctx, client, m.GetWellKnownUrl())
	if resp == nil {
		out.addProblem(step, "look at well_known_url, and whether this server may reach it", "%v", err)
		return nil, nil
	}
	if err != nil {
		out.addProblem(step, "look at well_known_url", "%v", err)
		return resp, nil
	}
	out.addOK(step, "%s answers", m.GetWellKnownUrl())

	known := false
	for _, issuer := range m.AllIssuers() {
		known = known || issuer == doc.Issuer
	}
	if known {
		out.addOK("issuer", "its issuer is %q", toPrintable(doc.Issuer))
	} else {
		out.addProblem("issuer", "set issuer to exactly the published value", "its issuer is %q, but %q is configured: its tokens would be refused", toPrintable(doc.Issuer), m.GetIssuer())
		out.last().change = patch{"issuer": toPrintable(doc.Issuer)}
	}
	if other := doc.AccessTokenIssuer; other != "" && !slices.Contains(m.AllIssuers(), other) {
		out.addProblem("issuer", "add it to further_issuers", "its access tokens have the issuer %q, so they would be refused", toPrintable(other))
		out.last().change = patch{"further_issuers": keymanagers.Union(m.GetFurtherIssuers(), []string{toPrintable(other)})}
	}

	checkEndpointsAgainst(out, m, doc)
	return resp, doc
}

// checkEndpointsAgainst reports the endpoints of m that differ from the published ones. It proposes no patch, because
// new addresses can be saved only together with the secrets.
func checkEndpointsAgainst(out *report, m *state.KeyManager, doc *keymanagers.Metadata) {
	plain, other := *doc, *cmp.Or(doc.Other, doc)
	other.MutualTLS = doc.MutualTLS
	doc.UseMutualTLS(m.GetTls())
	other.UseMutualTLS(m.GetTls())

	e := m.GetEndpoints()
	var aliases []string
	moved := patch{}
	for _, at := range [...]struct{ name, local, remote, alternative, plain string }{
		{"token", e.GetToken(), doc.Token, other.Token, plain.Token},
		{"introspect", e.GetIntrospect(), doc.Introspect, other.Introspect, plain.Introspect},
		{"revoke", e.GetRevoke(), doc.Revoke, other.Revoke, plain.Revoke},
		{"register", e.GetRegister(), doc.Register, other.Register, plain.Register},
		{"jwks", e.GetJwks(), doc.JWKS, other.JWKS, plain.JWKS},
	} {
		switch {
		case at.remote == "" || slices.Contains([]string{"", at.remote, at.alternative}, at.local):
		case at.remote == at.plain:
			moved[at.name] = toPrintable(at.remote)
		default:
			aliases = append(aliases, "endpoints."+at.name+"="+toPrintable(at.remote))
			if at.name == "token" || at.name == "revoke" {
				aliases = append(aliases, "endpoints.display_"+at.name+"="+toPrintable(at.plain))
			}
		}
	}

	if len(moved) > 0 {
		out.addProblem("endpoints", "save the published ones, unless the difference is intended",
			"the server names other URLs for %s", listNames(moved))
		out.last().change = patch{"endpoints": moved}
	}
	if len(aliases) > 0 {
		out.addProblem("endpoints", "set "+strings.Join(aliases, ", ")+", and send client_key and the connection's secrets with that",
			"the server has other URLs for a client with a certificate (RFC 8705 §5)")
	}
}

func checkProduct(r *keymanagers.Registry, out *report, m *state.KeyManager) {
	const step = "product"
	for _, url := range []string{m.GetWellKnownUrl(), m.GetIssuer()} {
		if kind := r.DetectVendor(url); url != "" && kind != "" {
			if kind != m.GetType() {
				out.addProblem(step, "create a key manager of that type", "%s", r.VendorHint(kind))
			} else {
				out.addOK(step, "the connector matches the server")
			}
			return
		}
	}
}
