package modelusage

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/internal/plans"
)

// A model may go on writing for a caller who has left before its first word. That is estimated by the time.
const (
	tokensPerSecond  = 50
	defaultMaxOutput = 4096
)

// Payer pays for one call.
type Payer interface {
	// Charge takes a part of the cost. Stated tokens come before the caller can read them, so that its next call meets the new total.
	Charge(tokens plans.Tokens, isEstimate bool)
	// Settle comes once and last, with the sum of all charges.
	Settle(cost int64)
}

// Meter charges one call. Call Prepare, then Watch if there is a response, and in any case Finish. These and the response's body must be
// used by one goroutine.
type Meter struct {
	request Request
	payer   Payer
	sentAt  atomic.Pointer[time.Time] // nil until the request goes out

	isAnswered, isFinished bool
	hasText, hasError      bool
	stated                 usage
	ofTools                plans.Tokens // stated beside that
	charged                plans.Tokens // of the stated ones
	text, pieces           int64        // bytes and events of the text that no usage has covered
}

// NewMeter returns the Meter for a call.
func NewMeter(r Request, payer Payer) *Meter {
	return &Meter{request: r, payer: payer}
}

// IsSent reports whether the server may have the request. Any goroutine may ask.
func (m *Meter) IsSent() bool { return m.sentAt.Load() != nil }

// IsFinished reports whether the whole cost is charged.
func (m *Meter) IsFinished() bool { return m.isFinished }

// KeepAllEvents says that the server gets the caller's own body after all, and not the one from ReadRequest.
func (m *Meter) KeepAllEvents() { m.request.addsUsage = false }

// Prepare changes the header of the request to the server, and returns the context with which to send it.
func (m *Meter) Prepare(ctx context.Context, header http.Header) context.Context {
	header.Set("Accept-Encoding", "identity")
	// WroteRequest would be too late: the server may have the body, and the caller hang up, before that is called.
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { m.sentAt.Store(new(time.Now())) }})
}

// Watch replaces the response's body with one that charges while it is read. That passes everything on at once, except in a stream for
// which ReadRequest has asked for the usage: there it passes whole events, and leaves out the one that holds only the usage.
func (m *Meter) Watch(response *http.Response) {
	if m.isAnswered = true; response.StatusCode/100 != 2 {
		m.isFinished = true // a refused call costs nothing
		m.payer.Settle(0)
		return
	}
	encoding := response.Header.Get("Content-Encoding")
	switch {
	case encoding != "" && !strings.EqualFold(encoding, "identity"):
		response.Body = &wholeBody{ReadCloser: response.Body, meter: m, isEncoded: true}
	case strings.HasPrefix(strings.ToLower(response.Header.Get("Content-Type")), "text/event-stream"):
		response.Body = &eventStream{ReadCloser: response.Body, meter: m}
		if m.request.addsUsage {
			response.ContentLength = -1
			response.Header.Del("Content-Length")
		}
	default:
		response.Body = &wholeBody{ReadCloser: response.Body, meter: m}
	}
}

// note takes what a scanner has found since it was last asked.
func (m *Meter) note(found document) {
	m.hasError = m.hasError || found.hasError
	if found.text > 0 {
		m.hasText = true
		m.text = m.text + found.text
		m.pieces = m.pieces + 1
	}
	if found.ofTools.Total() > m.ofTools.Total() { // later events repeat it
		m.ofTools = found.ofTools
		defer m.chargeStated()
	}
	if found.usage == nil {
		return
	}
	if found.usage.output() > 0 {
		m.text = 0
		m.pieces = 0
	}
	m.stated.update(found.usage)
	if !found.isOpening {
		m.chargeStated()
	}
}

// chargeStated charges what the stated usage has grown by. Nothing is given back if one kind shrinks, so the others get less.
func (m *Meter) chargeStated() {
	stated := m.stated.tokens().Plus(m.ofTools)
	left := stated.Total() - m.charged.Total()
	if left <= 0 {
		return
	}

	var more plans.Tokens
	more.Output = min(max(stated.Output-m.charged.Output, 0), left)
	more.Cached = min(max(stated.Cached-m.charged.Cached, 0), left-more.Output)
	more.Input = left - more.Output - more.Cached
	more.CacheWrite = min(max(stated.CacheWrite-m.charged.CacheWrite, 0), more.Input)

	m.charged = m.charged.Plus(more)
	m.payer.Charge(more, false)
}

// Finish charges an estimate for what the answer has not stated. isCut means that the caller or the proxy has ended the call early, and
// not the server. Only the first call counts, and the end of the body is one.
func (m *Meter) Finish(isCut bool) {
	if m.isFinished {
		return
	}
	m.isFinished = true

	m.chargeStated()
	rest := m.estimateRest(isCut)
	if rest.Total() > 0 {
		m.payer.Charge(rest, true)
	}
	m.payer.Settle(m.charged.Total() + rest.Total())
}

func (m *Meter) estimateRest(isCut bool) (rest plans.Tokens) {
	sentAt := m.sentAt.Load()
	abandoned := isCut && sentAt != nil
	failed := !m.isAnswered && !abandoned || m.hasError && !m.hasText
	if !m.request.endpoint.IsRead() || failed || m.stated.isOnlyTotal() {
		return rest
	}

	if stated := m.stated.tokens(); stated.Input+stated.Cached == 0 {
		rest.Input = m.request.input
	}

	unseen := !m.hasText && m.stated.output() <= 1 // Anthropic's first event states one token
	switch {
	case m.request.endpoint == Embeddings:
	case abandoned && unseen:
		rest.Output = min(int64(time.Since(*sentAt).Seconds()*tokensPerSecond), cmp.Or(m.request.maxOutput, defaultMaxOutput))
	default:
		rest.Output = max(toTokens(m.text), m.pieces) // an event has at least one token
	}
	return rest
}

// wholeBody is an answer that is not a stream of events.
type wholeBody struct {
	io.ReadCloser
	meter     *Meter
	scanner   scanner
	isEncoded bool // although the request has asked for identity; all of it counts as text
}

func (b *wholeBody) Read(into []byte) (int, error) {
	n, err := b.ReadCloser.Read(into)
	if b.isEncoded {
		b.scanner.found.text += int64(n)
	} else {
		b.scanner.scan(into[:n])
	}
	// The usage covers the whole answer, also text that follows it.
	found := b.scanner.found
	if b.scanner.found = (document{ofTools: found.ofTools}); b.meter.stated.output() > 0 {
		found.text = 0
	}
	if b.meter.note(found); err == io.EOF {
		b.meter.Finish(false)
	}
	return n, err
}

// maxHeld is how many bytes of an event are held back. A longer one is not the chunk with the usage.
const maxHeld = 32 << 10

const dataField = "data:"

// eventStream is an answer in server-sent events, whose lines end in LF or CRLF.
type eventStream struct {
	io.ReadCloser
	meter   *Meter
	scanner scanner
	column  int  // bytes of the current line, without CR
	isOther bool // that line is not of the field data

	// These are used only if the chunk with the usage must be left out.
	held, ready bytes.Buffer
	isPassing   bool // the current event has outgrown maxHeld
	err         error
}

func (s *eventStream) Read(into []byte) (int, error) {
	if !s.meter.request.addsUsage || len(into) == 0 {
		return s.readMore(into)
	}
	for s.ready.Len() == 0 && s.err == nil {
		if _, s.err = s.readMore(into); s.err != nil {
			s.release()
		}
	}
	if s.ready.Len() == 0 {
		return 0, s.err
	}
	return s.ready.Read(into)
}

func (s *eventStream) readMore(into []byte) (int, error) {
	n, err := s.ReadCloser.Read(into)
	for piece := range bytes.Lines(into[:n]) {
		s.readLine(piece)
	}
	if err == io.EOF {
		s.endEvent() // some servers leave out the last empty line
		s.meter.Finish(false)
	}
	return n, err
}

// readLine takes a line or a part of one.
func (s *eventStream) readLine(piece []byte) {
	if s.meter.request.addsUsage {
		if s.held.Write(piece); s.isPassing || s.held.Len() > maxHeld {
			s.isPassing = true
			s.release()
		}
	}
	text := bytes.TrimRight(piece, "\r\n")
	for ; len(text) > 0 && s.column < len(dataField); text = text[1:] {
		s.isOther = s.isOther || text[0] != dataField[s.column]
		s.column++
	}
	if !s.isOther {
		s.scanner.scan(text)
	}
	if piece[len(piece)-1] != '\n' {
		return
	}
	if s.column == 0 {
		s.endEvent()
	}
	s.column = 0
	s.isOther = false
}

func (s *eventStream) endEvent() {
	found := s.scanner.found
	s.scanner = scanner{usage: s.scanner.usage}
	s.meter.note(found)
	needed := found.text > 0 || found.hasChoice || found.hasError
	if found.usage != nil && !needed {
		s.held.Reset()
	}
	s.release()
	s.isPassing = false
}

func (s *eventStream) release() {
	_, _ = s.held.WriteTo(&s.ready) // a buffer takes everything
}
