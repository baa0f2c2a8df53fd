package signals

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

var methods = map[string]string{Push: "urn:ietf:rfc:8935", Poll: "urn:ietf:rfc:8936"}

// streamConfig is a stream as its transmitter describes it (Shared Signals §8.1.1).
type streamConfig struct {
	ID          string            `json:"stream_id"`
	Issuer      string            `json:"iss"`
	Audience    oneOrMany[string] `json:"aud"`
	Description string            `json:"description"`
	Delivered   []string          `json:"events_delivered"`
	Delivery    delivery          `json:"delivery"`
}

type delivery struct {
	Method string `json:"method"`
	URL    string `json:"endpoint_url,omitempty"`
}

// oneOrMany is a list that may be written as its only item.
type oneOrMany[T any] []T

func (l *oneOrMany[T]) UnmarshalJSON(data []byte) error {
	if data[0] != '[' && data[0] != 'n' {
		data = slices.Concat([]byte("["), data, []byte("]"))
	}
	return json.Unmarshal(data, (*[]T)(l))
}

func withStreamID(endpoint, id string) string {
	if strings.Contains(endpoint, "?") {
		return endpoint + "&stream_id=" + url.QueryEscape(id)
	}
	return endpoint + "?stream_id=" + url.QueryEscape(id)
}

// checkStream creates the stream if its transmitter lacks it, and brings w.stream up to date.
func (w *worker) checkStream(ctx context.Context) error {
	stream := w.stream
	byHand := stream.GetSettings().GetAudience() != ""
	if byHand {
		stream.PollUrl = stream.GetSettings().GetPollUrl()
		stream.Status = "enabled"
	}

	meta, err := w.fetchMetadata(ctx, stream.GetIssuer())
	if err != nil {
		return err
	}
	if !byHand && meta.Configuration == "" {
		return errors.New("the issuer has no configuration_endpoint at /.well-known/ssf-configuration; turn Shared Signals on there, name the transmitter in signals.issuer, or create the stream by hand and set signals.audience")
	}
	stream.JwksUri = meta.JWKS
	if byHand {
		return nil
	}

	config, err := w.ensureStream(ctx, meta.Configuration)
	if err != nil {
		return err
	}
	if err := w.adopt(config); err != nil {
		return err
	}
	if err := w.save(ctx); err != nil { // the nodes must know the audience before the first event
		return err
	}

	if meta.Verification != "" && stream.GetVerifiedAt() == 0 {
		// A transmitter may limit these requests. The status shows that the stream is unverified, and the next check asks again.
		_ = w.call(ctx, http.MethodPost, meta.Verification, map[string]string{"stream_id": config.ID, "state": rand.Text()}, nil)
	}

	var got members
	if meta.Status != "" {
		if err := w.call(ctx, http.MethodGet, withStreamID(meta.Status, config.ID), nil, &got); err != nil {
			return err
		}
	}
	if stream.Status = get[string](got, "status"); stream.GetStatus() != "paused" && stream.GetStatus() != "disabled" {
		stream.Status = "enabled"
	}
	if len(stream.GetEvents()) == 0 {
		return errors.New("the stream delivers none of the events that end access; allow them at the transmitter")
	}
	return nil
}

// ensureStream returns our stream at the transmitter, and creates it if need be.
func (w *worker) ensureStream(ctx context.Context, endpoint string) (config streamConfig, err error) {
	want := delivery{Method: methods[w.stream.GetSettings().GetDelivery()]}
	if want.Method == methods[Push] {
		want.URL = w.stream.GetPushUrl()
	}

	existing, err := w.fetchStreams(ctx, endpoint)
	if err != nil {
		return config, err
	}
	description := fmt.Sprintf("Keyraft at %.240s", w.stream.GetPushUrl())
	for _, c := range existing {
		if c.ID == "" || c.ID != w.stream.GetId() && c.Description != description {
			continue
		}
		if c.Delivery.Method == want.Method && cmp.Or(want.URL, c.Delivery.URL) == c.Delivery.URL {
			return c, nil
		}
		if err := w.call(ctx, http.MethodDelete, withStreamID(endpoint, c.ID), nil, nil); err != nil {
			return config, err
		}
	}

	// Until the new audience is stored, a pushed event must be put off and not refused.
	w.stream.Id = ""
	w.stream.Audiences = nil
	w.stream.PollUrl = ""
	if err := w.save(ctx); err != nil {
		return config, err
	}

	request := map[string]any{"delivery": want, "description": description, "events_requested": slices.Sorted(maps.Keys(effects))}
	if err = w.call(ctx, http.MethodPost, endpoint, request, &config); errors.Is(err, statusError(http.StatusConflict)) {
		err = errors.New("the client has another stream there and may have only one; use a client of its own, or delete that stream")
	}
	return config, err
}

// fetchStreams returns the stream with the stored ID, or else those that the transmitter lists for us (Shared Signals §8.1.1.2).
func (w *worker) fetchStreams(ctx context.Context, endpoint string) (found oneOrMany[streamConfig], err error) {
	if id := w.stream.GetId(); id != "" {
		err = w.call(ctx, http.MethodGet, withStreamID(endpoint, id), nil, &found)
	}
	switch {
	case errors.Is(err, statusError(http.StatusForbidden)): // we lack a right, or the stream is another's; only the list tells which
		err = w.call(ctx, http.MethodGet, endpoint, nil, &found)
	case errors.Is(err, errMissing), err == nil && len(found) == 0: // the answer to an earlier creation may have been lost
		_ = w.call(ctx, http.MethodGet, endpoint, nil, &found) // not every transmitter lists streams
		return found, nil
	}
	return found, err
}

// adopt copies what the transmitter says of the stream.
func (w *worker) adopt(c streamConfig) error {
	stream, isPolled := w.stream, w.stream.GetSettings().GetDelivery() == Poll
	switch {
	case !isSameIssuer(c.Issuer, stream.GetIssuer()):
		return errors.New("the stream has another iss than the registered issuer; set signals.issuer")
	case c.ID == "", len(c.Audience) == 0, isPolled && c.Delivery.URL == "":
		return errors.New("the stream lacks stream_id, aud or endpoint_url")
	case max(len(c.ID), len(strings.Join(c.Audience, " ")), len(c.Delivery.URL)) > maxURL:
		return fmt.Errorf("the stream's stream_id, aud or endpoint_url is longer than %d bytes", maxURL)
	}
	if stream.GetId() != c.ID {
		stream.VerifiedAt = 0
	}
	stream.Id = c.ID
	stream.Audiences = c.Audience
	stream.Events = slices.DeleteFunc(slices.Sorted(maps.Keys(effects)), func(name string) bool { return !slices.Contains(c.Delivered, name) })
	if isPolled {
		stream.PollUrl = c.Delivery.URL
	}
	return nil
}

// deleteStream deletes the stream at its transmitter, if we have created it.
func (w *worker) deleteStream(ctx context.Context) error {
	if w.stream.GetId() == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	meta, err := w.fetchMetadata(ctx, w.stream.GetIssuer())
	if err != nil {
		return err
	}
	return w.call(ctx, http.MethodDelete, withStreamID(meta.Configuration, w.stream.GetId()), nil, nil)
}
