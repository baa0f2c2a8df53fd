package oauthapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/httpapi"
)

// backchannelResponse is the response to a CIBA authentication request (CIBA Core §7.3).
type backchannelResponse struct {
	AuthReqID string `json:"auth_req_id"`
	ExpiresIn int64  `json:"expires_in"`
	Interval  int64  `json:"interval"`
}

// handleBackchannel handles POST /oauth2/bc-authorize (CIBA Core §7).
func (h *decoupledHandler) handleBackchannel(c *fasthttp.RequestCtx, v *state.View) error {
	form, err := httpapi.ParseForm(c)
	if err != nil {
		return err
	}
	req := &grants.StartRequest{Credentials: clientCredentials(c, &form), Form: &form, Address: httpapi.ClientIP(c)}
	b, err := h.pipeline.StartBackchannel(httpapi.Context(c), v, req)
	if err != nil {
		return err
	}
	return httpapi.WriteJSON(c, fasthttp.StatusOK, &backchannelResponse{b.AuthReqID, b.ExpiresIn, b.Interval})
}
