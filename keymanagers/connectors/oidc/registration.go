package oidc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"

	"github.com/keyraft/keyraft/keymanagers"
)

// Registration manages OAuth clients through a vendor's dynamic client registration API (RFC 7591). It uses
// one credential for all clients, instead of a registration access token for each.
type Registration struct {
	HTTP *keymanagers.HTTP
	URL  string // the endpoint that creates clients
	// ClientURLs returns where a client may be managed, the likeliest place first.
	ClientURLs func(id string) []string
	Auth       keymanagers.Auth
	AuthHeader string              // see keymanagers.Call
	Fields     []keymanagers.Field // the vendor's application settings
	// Out converts outgoing metadata to the vendor's format, and In converts responses to RFC 7591. Either
	// may be nil.
	Out, In func(Metadata)
	// CheckCredentials is for a server that answers 401 for an unknown client too. It makes a call that fails only
	// for wrong credentials.
	CheckCredentials func(ctx context.Context) error
}

// EnsureClient creates the client, or updates it if want.ID is set. A new client's ID is derived from its
// name, so a retry finds and updates the client from the first attempt. The argument id is the name of the
// JSON field in which the server accepts a chosen client ID.
func (r *Registration) EnsureClient(ctx context.Context, want keymanagers.Client, id string) (keymanagers.Client, error) {
	if want.ID == "" {
		want.ID = StableID(want.Name)
		client, err := r.CreateClient(ctx, want, Metadata{id: want.ID})
		if !keymanagers.HasStatus(err, http.StatusConflict, http.StatusBadRequest) {
			return client, err
		}
		if again, second := r.Update(ctx, want); !errors.Is(second, keymanagers.ErrNoClient) {
			return again, second
		}
		return client, err // it was refused for another reason
	}
	return r.Update(ctx, want)
}

// CreateClient registers a client. The fields in extra are added to the request.
func (r *Registration) CreateClient(ctx context.Context, want keymanagers.Client, extra Metadata) (keymanagers.Client, error) {
	ask := Metadata{}
	ask.Describe(want, r.Fields)
	maps.Copy(ask, extra)
	return r.toClient(r.send(ctx, http.MethodPost, r.URL, "", ask))
}

// Read returns a client from the server.
func (r *Registration) Read(ctx context.Context, client keymanagers.Client) (keymanagers.Client, error) {
	_, current, err := r.Find(ctx, client.ID)
	return r.toClient(current, err)
}

// Update changes the client fields that Keyraft manages. It resends the other fields, because many servers
// remove fields that a PUT omits.
func (r *Registration) Update(ctx context.Context, want keymanagers.Client) (keymanagers.Client, error) {
	at, current, err := r.Find(ctx, want.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}
	current.Describe(want, r.Fields)
	for _, server := range []string{accessTokenField, clientURIField, "client_secret_expires_at", "client_id_issued_at"} {
		delete(current, server) // RFC 7592 §2.2: the request must not have them
	}
	return r.toClient(r.send(ctx, http.MethodPut, at, want.ID, current))
}

// Delete removes a client. It succeeds if the client does not exist.
func (r *Registration) Delete(ctx context.Context, client keymanagers.Client) error {
	at, _, err := r.Find(ctx, client.ID)
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	if err != nil {
		return err
	}

	err = r.explainRefusal(ctx, r.HTTP.Do(ctx, r.NewCall(http.MethodDelete, at, nil), nil))
	if errors.Is(err, keymanagers.ErrNoClient) {
		return nil
	}
	return err
}

// RegenerateSecret requests a new secret by a POST to the client's URL plus the vendor-specific path. It
// returns the client with that secret.
func (r *Registration) RegenerateSecret(ctx context.Context, client keymanagers.Client, path string) (keymanagers.Client, error) {
	at, _, err := r.Find(ctx, client.ID)
	if err != nil {
		return keymanagers.Client{}, err
	}
	response := Metadata{}
	if err := r.HTTP.Do(ctx, r.NewCall(http.MethodPost, at+path, nil), &response); err != nil {
		return keymanagers.Client{}, err
	}
	if r.In != nil {
		r.In(response)
	}
	next := response.ToClient(r.Fields)
	if next.ID != client.ID || next.Secret == "" {
		return keymanagers.Client{}, r.HTTP.BadResponse("it created a secret but did not return it")
	}
	return next, nil
}

// NewCall returns a call with the server's credentials. body may be nil.
func (r *Registration) NewCall(method, at string, body any) keymanagers.Call {
	return keymanagers.Call{Method: method, URL: at, Auth: r.Auth, AuthHeader: r.AuthHeader, JSON: body}
}

// Find reads a client, and returns the URL at which it is managed. The error wraps ErrNoClient if the server lacks it.
func (r *Registration) Find(ctx context.Context, id string) (at string, current Metadata, err error) {
	for _, at = range r.ClientURLs(id) {
		current, err = r.doCall(ctx, r.NewCall(http.MethodGet, at, nil), id)
		if !keymanagers.HasStatus(err, http.StatusUnauthorized, http.StatusNotFound) {
			break
		}
	}
	return at, current, r.explainRefusal(ctx, err)
}

// explainRefusal turns a 401 for one client into ErrNoClient, if the credentials work for another call.
func (r *Registration) explainRefusal(ctx context.Context, err error) error {
	if r.CheckCredentials == nil || !keymanagers.HasStatus(err, http.StatusUnauthorized) {
		return err
	}
	if other := r.CheckCredentials(ctx); other != nil {
		return other
	}
	return keymanagers.WithKind(err, keymanagers.ErrNoClient)
}

func (r *Registration) send(ctx context.Context, method, at, id string, body Metadata) (Metadata, error) {
	if r.Out != nil {
		r.Out(body)
	}
	return r.doCall(ctx, r.NewCall(method, at, body), id)
}

// doCall sends a dynamic client registration request and returns the client metadata from the response. The
// response must have a client_id. That client_id must equal id, unless id is "" (a new client).
func (r *Registration) doCall(ctx context.Context, call keymanagers.Call, id string) (Metadata, error) {
	answer := Metadata{}
	if err := r.HTTP.Do(ctx, call, &answer); err != nil {
		return nil, err
	}
	if r.In != nil {
		r.In(answer)
	}
	if got := answer.GetString("client_id"); got == "" || id != "" && got != id {
		return nil, r.HTTP.BadResponse("it answered with another client than the one that was asked for")
	}
	return answer, nil
}

func (r *Registration) toClient(m Metadata, err error) (keymanagers.Client, error) {
	if err != nil {
		return keymanagers.Client{}, err
	}
	return m.ToClient(r.Fields), nil
}

// StableID derives a client ID from a client name, for servers that accept a chosen ID. A retried creation
// then finds the same client.
func StableID(name string) string {
	digest := sha256.Sum256([]byte(name))
	return "keyraft_" + hex.EncodeToString(digest[:10]) // 28 characters; WSO2 allows 15 to 30
}
