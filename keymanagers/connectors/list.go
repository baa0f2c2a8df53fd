// Package connectors lists the third-party authorization servers at which Keyraft can manage clients. Each
// vendor has a subfolder and a line in List.
package connectors

import (
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/keymanagers/connectors/auth0"
	"github.com/keyraft/keyraft/keymanagers/connectors/entra"
	"github.com/keyraft/keyraft/keymanagers/connectors/forgerock"
	"github.com/keyraft/keyraft/keymanagers/connectors/keycloak"
	"github.com/keyraft/keyraft/keymanagers/connectors/oidc"
	"github.com/keyraft/keyraft/keymanagers/connectors/okta"
	"github.com/keyraft/keyraft/keymanagers/connectors/openam"
	"github.com/keyraft/keyraft/keymanagers/connectors/pingfederate"
	"github.com/keyraft/keyraft/keymanagers/connectors/plugin"
	"github.com/keyraft/keyraft/keymanagers/connectors/wso2is"
)

// List returns all vendors in display order. All plug-ins share one entry.
func List(plugins *plugin.Host) []keymanagers.Vendor {
	return []keymanagers.Vendor{
		oidc.Vendor(),
		keycloak.Vendor(),
		wso2is.Vendor7(),
		wso2is.Vendor5(),
		okta.Vendor(),
		entra.Vendor(),
		forgerock.Vendor(),
		openam.Vendor(),
		auth0.Vendor(),
		pingfederate.Vendor(),
		plugins.Vendor(),
	}
}
