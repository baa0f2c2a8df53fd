package oauthapi

import (
	"net/url"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/pending"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// Paths of the endpoints that start the device flow and CIBA.
const (
	DeviceAuthorizationPath = "/oauth2/device_authorization"
	BackchannelPath         = "/oauth2/bc-authorize"
)

// decoupledMetadata holds the discovery fields for the device flow (RFC 8628 §4) and CIBA (CIBA Core §4).
type decoupledMetadata struct {
	DeviceAuthorization string   `json:"device_authorization_endpoint"`
	Backchannel         string   `json:"backchannel_authentication_endpoint"`
	BackchannelModes    []string `json:"backchannel_token_delivery_modes_supported"`
	BackchannelAlgs     []string `json:"backchannel_authentication_request_signing_alg_values_supported"`
	BackchannelUserCode bool     `json:"backchannel_user_code_parameter_supported"`
}

func newDecoupledMetadata(issuer string) decoupledMetadata {
	return decoupledMetadata{
		DeviceAuthorization: oauth.EndpointURL(issuer, DeviceAuthorizationPath),
		Backchannel:         oauth.EndpointURL(issuer, BackchannelPath), BackchannelModes: []string{"poll"},
		BackchannelAlgs: clients.AssertionAlgs(),
	}
}

// decoupledHandler serves the endpoints that start the device flow and CIBA.
type decoupledHandler struct{ pipeline *grants.Pipeline }

func (h *decoupledHandler) routes() []httpapi.Route {
	return []httpapi.Route{
		// Linearizable, because the stored request must belong to the current version of the client.
		{Method: "POST", Path: DeviceAuthorizationPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: h.handleDevice},
		{Method: "POST", Path: wso2DevicePath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: h.handleDevice},
		{Method: "POST", Path: BackchannelPath, Tenanted: true, Class: httpapi.OAuth, Read: state.Linearizable, Serve: h.handleBackchannel},
	}
}

// deviceResponse is the device authorization response (RFC 8628 §3.2).
type deviceResponse struct {
	DeviceCode      string `json:"device_code"`
	UserCode        string `json:"user_code"`
	Verification    string `json:"verification_uri"`
	VerificationAll string `json:"verification_uri_complete"`
	ExpiresIn       int64  `json:"expires_in"`
	Interval        int64  `json:"interval"`
}

// handleDevice handles POST /oauth2/device_authorization (RFC 8628).
func (h *decoupledHandler) handleDevice(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	req := &grants.StartRequest{Credentials: clientCredentials(c, &form), Form: &form, Address: httpapi.ClientIP(c)}
	d, err := h.pipeline.StartDevice(httpapi.Context(c), v, req)
	if err != nil {
		return err
	}
	page := oauth.EndpointURL(d.Issuer, pending.DevicePath)
	if d.Provider != "" { // the code is looked up only after a login, which must begin there
		page += "/" + d.Provider
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, &deviceResponse{
		DeviceCode: d.DeviceCode, UserCode: d.UserCode, Verification: page, VerificationAll: page + "?user_code=" + url.QueryEscape(d.UserCode),
		ExpiresIn: d.ExpiresIn, Interval: d.Interval,
	})
}
