package adminapi

import (
	"encoding/json"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens/gatewayform"
)

// claimsPreview is the request for a claims preview: a key manager's claim settings and a token payload to
// test them on.
type claimsPreview struct {
	Type          string          `json:"type"`
	ClaimMappings []claimMapping  `json:"claim_mappings"`
	Claims        json.RawMessage `json:"claims"`

	keymanagers.Reading
}

// previewClaims handles POST /admin/v1/claims/preview. It maps a token payload with the same code that
// gateways use. It does not need the token or check a signature.
func (a *api) previewClaims(r *request) error {
	in := new(claimsPreview)
	if err := httpapi.DecodeJSON(r.RequestCtx, in); err != nil {
		return err
	}

	row := &state.KeyManager{Type: in.Type, ClaimMappings: mappingRecords(in.ClaimMappings)}
	keymanagers.SetReading(row, in.Reading)
	form := gatewayform.Manager(row, nil, a.KeyManagers.VendorReading)
	rules := form.BuildRules()
	if len(rules.Invalid) > 0 {
		return invalidField("claim_mappings", "%s", rules.Invalid[0])
	}

	claims, err := verify.ParseClaims(string(in.Claims))
	if err != nil {
		return invalidField("claims", "must be a token's payload as a JSON object: %s", err)
	}

	asAccessToken, refusal := *claims, ""
	subject, err := rules.Claims.Apply(claims)
	if errors.Is(err, verify.ErrMalformed) {
		return invalidField("claims", "%s", err)
	}
	if err != nil {
		return err
	}
	if _, err := rules.Claims.ReadAccessToken(&asAccessToken); err != nil {
		refusal = err.Error()
	}

	return r.writeJSON(fasthttp.StatusOK, struct {
		ClientID string          `json:"client_id"`
		Subject  string          `json:"sub"`
		Scope    string          `json:"scope"`
		ForUser  bool            `json:"for_user"`
		Refusal  string          `json:"refusal,omitempty"`
		Claims   json.RawMessage `json:"claims"`
	}{claims.ClientID, subject, claims.Scope, claims.ForUser, refusal, json.RawMessage(claims.Raw)})
}
