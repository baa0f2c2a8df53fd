package outbound

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"reflect"
)

// responseError is an ErrResponse that also holds the response's status, media type and compression. Its
// message omits them, because anybody who may register a client could otherwise probe other servers.
// The Explain function shows them.
type responseError struct {
	status     int
	media      string
	compressed bool
}

func newResponseError(resp *http.Response) error {
	const maxMedia = 80
	media, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type")) // empty if it is malformed
	return &responseError{resp.StatusCode, media[:min(len(media), maxMedia)], resp.Header.Get("Content-Encoding") != ""}
}

func (e *responseError) Error() string { return ErrResponse.Error() }
func (e *responseError) Unwrap() error { return ErrResponse }

func (e *responseError) describe() string {
	switch status := e.status; {
	case status >= http.StatusInternalServerError || status == http.StatusTooManyRequests:
		return fmt.Sprintf("the server answered %d %s; try again later", status, http.StatusText(status))
	case status >= http.StatusMultipleChoices && status < http.StatusBadRequest:
		return fmt.Sprintf("the server answered %d %s; redirects are not followed, so give the final address", status, http.StatusText(status))
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return fmt.Sprintf("the server answered %d %s; check the address, and whether it needs a valid credential", status, http.StatusText(status))
	case status != http.StatusOK:
		return fmt.Sprintf("the server answered %d %s; check the address", status, http.StatusText(status))
	case e.compressed:
		return "the server answered 200 with a compressed body, which was not requested"
	}
	return fmt.Sprintf("the server answered 200 with the unexpected type %s; check the address", e.media)
}

// explained is an error with a more detailed text than the error that it wraps.
type explained struct {
	text string
	err  error
}

func (e *explained) Error() string { return e.text }
func (e *explained) Unwrap() error { return e.err }

// Explain returns an error that names the URL that was fetched and what came back, such as the status. The
// result wraps err, and is nil if err is nil. Show the result only to administrators.
func Explain(url string, err error) error {
	if err == nil {
		return nil
	}
	message := withCause(err).Error()
	if respErr := new(responseError); errors.As(err, &respErr) {
		message = respErr.describe()
	}
	return &explained{fmt.Sprintf("GET %s: %s", url, message), err}
}

// DecodeDocument decodes a fetched JSON object into the struct that "into" points to. The error wraps
// ErrResponse, and names the member that has the wrong form. It never quotes the document.
func DecodeDocument(body []byte, into any) error {
	err := json.Unmarshal(body, into)
	if err == nil {
		return nil
	}
	if typeErr := new(json.UnmarshalTypeError); errors.As(err, &typeErr) && typeErr.Field != "" {
		return &explained{fmt.Sprintf("the member %s of the document has the wrong form: %s", typeErr.Field, describeType(typeErr.Type)), ErrResponse}
	}
	return &explained{"the document is not a JSON object", ErrResponse}
}

// MissingMember returns the error for a fetched document that lacks a required member. It wraps ErrResponse.
func MissingMember(name string) error {
	return &explained{fmt.Sprintf("the document lacks the member %s", name), ErrResponse}
}

func describeType(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string is expected"
	case reflect.Bool:
		return "true or false is expected"
	case reflect.Slice:
		return "an array is expected"
	}
	return "another type is expected"
}
