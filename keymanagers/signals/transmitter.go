package signals

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tokens/destination"
)

const maxResponse = 2 << 20 // bytes

// statusError is an HTTP status other than 2xx. The body is left out, because it may repeat a credential.
type statusError int

func (e statusError) Error() string {
	if e == http.StatusUnauthorized || e == http.StatusForbidden {
		return fmt.Sprintf("it answers %d; check the credentials and the scope in signals", int(e))
	}
	return fmt.Sprintf("it answers %d", int(e))
}

const errMissing = statusError(http.StatusNotFound)

// caller makes the requests to one transmitter.
type caller struct{ client *outbound.Client }

// send makes a request and decodes its JSON response into out, unless that is nil.
func (c caller) send(ctx context.Context, req outbound.Request, out any) error {
	req.Limit = maxResponse
	req.Header.Set("Accept", "application/json")
	resp, err := c.client.Call(ctx, req)
	switch {
	case err != nil:
	case resp.Status/100 != 2:
		err = statusError(resp.Status)
	case out != nil && len(resp.Body) > 0:
		err = outbound.DecodeDocument(resp.Body, out)
	}
	if err != nil {
		return fmt.Errorf("%s %.300s: %w", req.Method, req.URL, err)
	}
	return nil
}

func (c caller) fetch(ctx context.Context, at string, out any) error {
	return c.send(ctx, outbound.Request{Method: http.MethodGet, URL: at, Header: http.Header{}, Repeatable: true}, out)
}

// metadata is a transmitter's configuration (Shared Signals §7.1).
type metadata struct {
	Issuer        string `json:"issuer"`
	JWKS          string `json:"jwks_uri"`
	Configuration string `json:"configuration_endpoint"`
	Status        string `json:"status_endpoint"`
	Verification  string `json:"verification_endpoint"`
}

// fetchMetadata returns the zero value if the issuer publishes none.
func (c caller) fetchMetadata(ctx context.Context, issuer string) (metadata, error) {
	const name = "/.well-known/ssf-configuration"
	const formerName = "/.well-known/risc-configuration" // Shared Signals §7.2.2
	u, err := url.Parse(strings.TrimSuffix(issuer, "/"))
	if err != nil {
		return metadata{}, outbound.ErrURL
	}
	var failure error
	// A proxy may pass on only the paths below the issuer.
	places := slices.Compact([]string{u.Scheme + "://" + u.Host + name + u.EscapedPath(), u.String() + name})
	for _, at := range append(places, u.String()+formerName) {
		var found metadata
		switch err := c.fetch(ctx, at, &found); {
		case errors.Is(err, errMissing), err != nil && strings.HasSuffix(at, formerName):
		case err != nil:
			failure = err
		case !isSameIssuer(found.Issuer, issuer) || len(found.JWKS) > maxURL:
			failure = fmt.Errorf("%s names another issuer, or an overlong jwks_uri", at)
		default:
			return found, nil
		}
	}
	return metadata{}, failure
}

// call makes a request to one of the stream's endpoints. body and out may be nil.
func (w *worker) call(ctx context.Context, method, at string, body, out any) (err error) {
	req := outbound.Request{Method: method, URL: at, Header: http.Header{}, Repeatable: at == w.stream.GetPollUrl()}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
		if req.Body, err = json.Marshal(body); err != nil {
			return err
		}
	}

	for {
		renew := !w.Now().Before(w.tokenUntil)
		if renew {
			if err := w.renewToken(ctx); err != nil {
				return fmt.Errorf("get a token: %s", err.Error()) // its status must not pass for the endpoint's
			}
		}

		req.Header.Set("Authorization", "Bearer "+w.token)
		err = w.send(ctx, req, out)
		if !errors.Is(err, statusError(http.StatusUnauthorized)) && !errors.Is(err, statusError(http.StatusForbidden)) {
			return err
		}
		w.tokenUntil = time.Time{}
		if renew {
			return err
		}
	}
}

// renewToken sets w.token to the stored token, or to one from the client credentials grant.
func (w *worker) renewToken(ctx context.Context) error {
	v, err := w.View(ctx, state.Stale)
	if err != nil {
		return err
	}

	settings := w.stream.GetSettings()
	if settings.GetClientId() == "" {
		token, err := w.Secrets.Open(v, secretLabel(w.stream, "bearer_token"), destinationOf(w.stream), settings.GetBearerToken())
		w.token = string(token)
		return err
	}

	secret, err := w.Secrets.Open(v, secretLabel(w.stream, "client_secret"), destinationOf(w.stream), settings.GetClientSecret())
	if err != nil {
		return err
	}
	at, err := w.findTokenEndpoint(ctx)
	if err != nil {
		return err
	}

	form := url.Values{"grant_type": {"client_credentials"}, "scope": {cmp.Or(settings.GetScope(), keymanagers.DefaultSignalsScope)}}
	pair := url.QueryEscape(settings.GetClientId()) + ":" + url.QueryEscape(string(secret)) // RFC 6749 §2.3.1
	header := http.Header{
		"Content-Type": {"application/x-www-form-urlencoded"}, "Authorization": {"Basic " + base64.StdEncoding.EncodeToString([]byte(pair))},
	}
	var got members
	if err := w.send(ctx, outbound.Request{Method: http.MethodPost, URL: at, Header: header, Body: []byte(form.Encode())}, &got); err != nil {
		return err
	}

	if w.token = get[string](got, "access_token"); w.token == "" {
		return outbound.MissingMember("access_token")
	}
	w.tokenUntil = w.Now().Add(time.Duration(cmp.Or(get[int32](got, "expires_in"), 600)) * time.Second / 2)
	return nil
}

func (w *worker) findTokenEndpoint(ctx context.Context) (string, error) {
	if at := w.stream.GetTokenEndpoint(); at != "" {
		return at, nil
	}
	var discovery members
	if err := w.fetch(ctx, strings.TrimSuffix(w.stream.GetIssuer(), "/")+"/.well-known/openid-configuration", &discovery); err != nil {
		return "", err
	}
	at := get[string](discovery, "token_endpoint")
	if destination.OriginOf(at) != destination.OriginOf(w.stream.GetIssuer()) {
		return "", errors.New("its token endpoint is on another server than the issuer, for which the secret was given; use a bearer_token")
	}
	return at, nil
}
