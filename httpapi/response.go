package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/internal/wording"
)

// realm is the realm of every WWW-Authenticate challenge that the server sends.
const realm = "keyraft"

// problem is an API error that is not an RFC 6749 protocol error. See NewProblem.
type problem struct {
	status     int
	code       string
	field      string
	detail     string
	text       oauth.Text // of detail
	extensions map[string]any
}

// Error formats the problem for logs.
func (p *problem) Error() string { return p.code + ": " + p.detailWithField() }

func (p *problem) detailWithField() string {
	if p.field == "" {
		return p.detail
	}
	return p.field + ": " + p.detail
}

// NewProblem returns an error that is sent as an RFC 9457 problem document with the given status. code is a
// machine-readable error code. field names the invalid field or parameter, or is "". format and args build a
// message that tells the caller what to do. No argument may contain a secret.
func NewProblem(status int, code, field, format string, args ...any) error {
	text := oauth.Textf(format, args...)
	return &problem{status: status, code: code, field: field, detail: text.String(), text: text}
}

// NewProblemWith returns an error that is sent as a problem document, with members as extension fields (RFC
// 9457 §3.2). Extension fields cannot override the standard fields.
func NewProblemWith(status int, code, field string, detail string, members map[string]any) error {
	return &problem{status: status, code: code, field: field, detail: detail, text: oauth.Textf("%s", detail), extensions: members}
}

// ProblemDetails describes an error created by NewProblem.
type ProblemDetails struct {
	Status int
	Code   string
	Detail string // starts with the field name, if there is one
}

// AsProblem returns the parts of an error created by NewProblem, for APIs that use another error format.
func AsProblem(err error) (ProblemDetails, bool) {
	var p *problem
	if !errors.As(err, &p) {
		return ProblemDetails{}, false
	}
	return ProblemDetails{p.status, p.code, p.detailWithField()}, true
}

// WriteJSON sends v as a JSON response with the given status.
func WriteJSON(c *fasthttp.RequestCtx, status int, v any) error {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	c.SetStatusCode(status)
	c.SetContentType("application/json")
	c.SetBody(bytes.TrimSuffix(out.Bytes(), []byte("\n")))
	return nil
}

// NoContentOr returns err if it is not nil. Otherwise it sends 204 No Content.
func NoContentOr(c *fasthttp.RequestCtx, err error) error {
	if err != nil {
		return err
	}
	c.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// forbidCaching sets Cache-Control: no-store, unless the response already has that header or comes from a
// health or metrics route (RFC 6749 §5.1).
func forbidCaching(c *fasthttp.RequestCtx, class Class) {
	if class == Ops || len(c.Response.Header.Peek(fasthttp.HeaderCacheControl)) != 0 {
		return
	}
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	if class == OAuth {
		c.Response.Header.Set(fasthttp.HeaderPragma, "no-cache")
	}
}

// labelEmptyResponse gives a success without a body the type of JSON, because some libraries take an answer of any other
// type for an error. Outside OAuth, a 204 stays bare: generated clients would try to decode it.
func labelEmptyResponse(c *fasthttp.RequestCtx, class Class) {
	if class == Page || class == Ops || len(c.Response.Header.ContentType()) != 0 {
		return
	}
	status := c.Response.StatusCode()
	if status/100 == 2 && (class == OAuth || status != fasthttp.StatusNoContent) {
		c.SetContentType("application/json")
	}
}

// handleError writes the response for an error from a handler or from reading the cluster's state.
func (s *Server) handleError(c *fasthttp.RequestCtx, r *request, err error) {
	if s.cfg.Translate != nil {
		if translated := s.cfg.Translate(err); translated != nil {
			err = errors.Join(translated, errors.New(err.Error())) // only the text, for the log
		}
	}
	r.deadline.notes.Err = err

	c.Response.ResetBody()
	if c.Request.IsBodyStream() { // a Stream route that did not read to the end
		c.SetConnectionClose()
		drainBody(c, r.bodyReader(c))
	}

	var refusal *oauth.Error
	var p *problem
	var view *viewError
	switch {
	case errors.As(err, &p):
		s.writeRefusal(c, r, p)
	case errors.As(err, &refusal):
		s.writeProtocolError(c, r, refusal)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		s.writeUnavailable(c, r, oauth.TemporarilyUnavailable.With("the request could not be completed in time; try again"))
	case errors.As(err, &view), errors.Is(err, state.ErrClosed):
		s.writeUnavailable(c, r, oauth.TemporarilyUnavailable.With("this node cannot confirm that its state is up to date; try again or use another node"))
	case r.deadline.reads.Err() != nil && r.deadline.hasWritten.Load():
		s.log.Error("internal error", "request_id", string(r.id[:r.idLen]), "route", r.routePattern(), "error", err)
		s.writeUnavailable(c, r, errAfterCommit)
	default:
		s.log.Error("internal error", "request_id", string(r.id[:r.idLen]), "route", r.routePattern(), "error", err)
		s.writeInternal(c, r)
	}
}

// errAfterCommit stands in for temporarily_unavailable once a request has written, since that code promises that nothing has changed.
var errAfterCommit = oauth.OutcomeUnknown.With("the request has failed after a change was made; check the current state before you repeat it")

// writeUnavailable sends e in place of an error that is not fit for the caller.
func (s *Server) writeUnavailable(c *fasthttp.RequestCtx, r *request, e *oauth.Error) {
	r.deadline.notes.Err = errors.Join(e, r.deadline.notes.Err)
	s.writeProtocolError(c, r, e.WithRetryAfter(1))
}

// writeRefusal writes p in the error format of the route's class: OAuth JSON, HTML or a problem document.
func (s *Server) writeRefusal(c *fasthttp.RequestCtx, r *request, p *problem) {
	if r.match.class == Page {
		s.writePage(c, r, p.status, "", p.detail)
		return
	}
	if r.match.class != OAuth {
		if p.status == fasthttp.StatusUnauthorized && len(c.Response.Header.Peek(fasthttp.HeaderWWWAuthenticate)) == 0 {
			setChallenge(c, r, BearerChallenge)
		}
		writeProblem(c, r, p)
		return
	}
	s.writeOAuth(c, r, oauth.Code(p.code).Withf("%s", p.detailWithField()).WithStatus(p.status), false)
}

// writeProtocolError writes e in the route's error format: OAuth JSON, HTML or a problem document.
func (s *Server) writeProtocolError(c *fasthttp.RequestCtx, r *request, e *oauth.Error) {
	if e.Code() == oauth.TemporarilyUnavailable && r.deadline.hasWritten.Load() {
		e = errAfterCommit.WithRetryAfter(1)
	}
	unavailable := e.Status() == fasthttp.StatusServiceUnavailable || e.Status() == fasthttp.StatusTooManyRequests
	if route := r.match.route; unavailable && route != nil && route.Unavailable != nil {
		e = cmp.Or(route.Unavailable(c), e)
	}
	if challenge := challengeOf(c, r, e); challenge != "" {
		setChallenge(c, r, challenge)
	}
	if e.RetryAfter() > 0 {
		c.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.Itoa(e.RetryAfter()))
	}
	switch r.match.class {
	case OAuth:
		s.writeOAuth(c, r, e, false)
	case Page:
		s.writePage(c, r, e.Status(), e.PageKey(), e.Description())
	default:
		writeProblem(c, r, &problem{status: e.Status(), code: string(e.Code()), field: e.Field(), detail: e.Description()})
	}
}

// challengeOf returns the WWW-Authenticate value for e, or "". It prefers the error's own challenge. The default is
// Bearer for a rejected token (RFC 6750 §3), and Basic for a client that has used the Authorization header (RFC 6749
// §5.2). Any other client gets none, because libraries report a challenge in place of the error in the body.
func challengeOf(c *fasthttp.RequestCtx, r *request, e *oauth.Error) string {
	clientRefused := e.Code() == oauth.InvalidClient && e.Status() == fasthttp.StatusUnauthorized
	switch {
	case e.Challenge() != "":
		return e.Challenge()
	case e.Code() == oauth.InvalidToken, e.Code() == oauth.InsufficientScope:
		return BearerChallenge + errorParameters(e)
	case clientRefused && r.match.class != OAuth:
		return BearerChallenge
	case clientRefused && oauth.AuthenticatesClient(c.Request.Header.Peek(fasthttp.HeaderAuthorization)):
		return BasicChallenge + errorParameters(e)
	}
	return ""
}

// errorParameters returns the end of a challenge that explains e.
func errorParameters(e *oauth.Error) string {
	text := `, error="` + string(e.Code()) + `"`
	if d := e.Description(); d != "" {
		text += `, error_description="` + d + `"` // oauth.Code.With allows no quotes or backslashes
	}
	return text
}

// setChallenge sets WWW-Authenticate. A token that came with the scheme DPoP is refused in that scheme (RFC 9449 §7.2).
func setChallenge(c *fasthttp.RequestCtx, r *request, challenge string) {
	if parameters, isBearer := strings.CutPrefix(challenge, BearerChallenge); isBearer && r.usesDPoP {
		challenge = `DPoP algs="` + strings.Join(verify.ProofAlgs(), " ") + `"` + parameters
	}
	c.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, challenge)
}

// writeInternal sends a 500 response that reveals only the request ID to search for in the server log.
func (s *Server) writeInternal(c *fasthttp.RequestCtx, r *request) {
	e := oauth.ServerError.With("internal error; look for the request id in this node's log")
	r.deadline.notes.Err = errors.Join(e, r.deadline.notes.Err)
	switch r.match.class {
	case OAuth:
		s.writeOAuth(c, r, e, true)
	case Page:
		s.writePage(c, r, e.Status(), e.PageKey(), e.Description())
	default:
		writeProblem(c, r, &problem{status: e.Status(), code: string(e.Code()), detail: e.Description()})
	}
}

func (s *Server) writeOAuth(c *fasthttp.RequestCtx, r *request, e *oauth.Error, withID bool) {
	body := struct {
		Error       oauth.Code `json:"error"`
		Description string     `json:"error_description,omitempty"`
		RequestID   string     `json:"request_id,omitempty"`
	}{Error: e.Code(), Description: e.Description()}
	if withID {
		body.RequestID = string(r.id[:r.idLen])
	}
	writeError(c, e.Status(), "application/json", body)
	c.Response.Header.Set(fasthttp.HeaderPragma, "no-cache")
}

// SCIMContentType is the media type of SCIM messages (RFC 7644 §8.1).
const SCIMContentType = "application/scim+json"

func writeSCIMError(c *fasthttp.RequestCtx, p *problem) {
	doc := map[string]any{
		"schemas": []string{"urn:ietf:params:scim:api:messages:2.0:Error"},
		"status":  strconv.Itoa(p.status), "detail": p.detailWithField(),
	}
	switch p.code {
	case "invalidFilter", "invalidPath", "invalidSyntax", "mutability", "noTarget", "tooMany", "uniqueness":
		doc["scimType"] = p.code
	default:
		if p.status == fasthttp.StatusBadRequest {
			doc["scimType"] = "invalidValue"
		}
	}
	writeError(c, p.status, SCIMContentType, doc)
}

// NoteUnderWay tells the caller of the request of ctx that its change has yet to reach some subscribers of an API. Only the request's
// handler may call it. It does nothing if ctx belongs to no request.
func NoteUnderWay(ctx context.Context, api string) {
	x, ok := ctx.Value(requestKey{}).(*requestContext)
	if !ok {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.httpRequest != nil {
		x.httpRequest.Response.Header.Set("X-Keyraft-Under-Way", url.PathEscape(api))
	}
}

type warningKey struct{}

// WarnOnError says what it means if the request fails from here on. The detail of any problem document ends with it.
func WarnOnError(c *fasthttp.RequestCtx, warning string) { c.SetUserValue(warningKey{}, warning) }

func writeProblem(c *fasthttp.RequestCtx, r *request, p *problem) {
	if r.match.class == SCIM {
		writeSCIMError(c, p)
		return
	}
	doc := make(map[string]any, 8+len(p.extensions))
	maps.Copy(doc, p.extensions)
	doc["type"] = "about:blank"
	if p.code != "" {
		doc["type"] = "urn:keyraft:error:" + p.code
		doc["code"] = p.code
	}
	doc["title"] = fasthttp.StatusMessage(p.status)
	doc["status"] = p.status
	doc["request_id"] = string(r.id[:r.idLen])
	if warning, ok := c.UserValue(warningKey{}).(string); ok {
		doc["detail"] = WordForCaller(c, cmp.Or(p.detail, p.code)) + "; " + warning
	} else if p.detail != "" {
		doc["detail"] = WordForCaller(c, p.detail)
	}
	if p.field != "" {
		doc["field"] = p.field
	}
	writeError(c, p.status, "application/problem+json", doc)
}

// PortalHeader marks the requests of the portal's script.
const PortalHeader = "X-Keyraft-Portal"

// WordForCaller returns an error text in the terms of the portal or the API. The command line gets it unchanged, because
// only the command knows its flags.
func WordForCaller(c *fasthttp.RequestCtx, text string) string {
	switch {
	case !strings.Contains(text, "the option "), bytes.HasPrefix(c.UserAgent(), []byte("keyraft/")):
		return text
	case len(c.Request.Header.Peek(PortalHeader)) > 0:
		return wording.ForPortal(text)
	}
	return wording.ForAPI(text)
}

func writeError(c *fasthttp.RequestCtx, status int, contentType string, body any) {
	out, err := json.Marshal(body)
	if err != nil { // programming error: an extension field cannot be encoded
		status, out = fasthttp.StatusInternalServerError, []byte(`{"error":"server_error"}`)
	}
	c.SetStatusCode(status)
	c.SetContentType(contentType)
	c.SetBody(out)
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
}

func typeName(v any) string { return fmt.Sprintf("%T", v) }

// SeeOther sends a 303 redirect, which the browser follows with GET.
func SeeOther(c *fasthttp.RequestCtx, to string) {
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	c.Response.Header.Set(fasthttp.HeaderReferrerPolicy, "same-origin")
	c.Response.Header.Set(fasthttp.HeaderLocation, to)
	c.SetStatusCode(fasthttp.StatusSeeOther)
}
