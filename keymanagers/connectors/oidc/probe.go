package oidc

import (
	"context"
	"net/http"

	"github.com/keyraft/keyraft/keymanagers"
)

var _ keymanagers.RegistrationProber = (*Connector)(nil)

// ProbeRegistration asks the server to register a client with invalid metadata (RFC 7591 §3.2.2). A server that
// refuses the caller would refuse every client. A server that refuses the metadata proves nothing, because it
// may check the caller later. If the server creates the client anyway, ProbeRegistration deletes it.
func (c *Connector) ProbeRegistration(ctx context.Context) error {
	if c.Server.Endpoints.Register == "" {
		return missingEndpoint("register")
	}
	if c.register != nil { // a refused token request has the status 400, like refused metadata
		if _, err := c.register(ctx, ""); err != nil {
			return err
		}
	}
	invalid := Metadata{
		"client_name": "Keyraft configuration check", "redirect_uris": []string{"#invalid"}, "token_endpoint_auth_method": "invalid",
	}
	call := keymanagers.Call{Method: http.MethodPost, URL: c.Server.Endpoints.Register, Auth: c.register, JSON: invalid}
	client, err := c.call(ctx, call, keymanagers.Client{})
	if err == nil {
		if err := c.Delete(ctx, client); err != nil {
			return &keymanagers.LeftClientError{ClientID: client.ID, Cause: err}
		}
		return nil
	}
	if keymanagers.HasStatus(err, http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusInternalServerError) {
		return keymanagers.ErrNotTested
	}
	return err
}
