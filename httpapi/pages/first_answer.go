package pages

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
)

// firstAnswer is the response to a form, with what it rests on.
type firstAnswer struct {
	Status  int
	Headers [][2]string // without the cookies of the stamp and the session
	Body    []byte

	Session    string // the ID of the session that the form has used or begun, or ""
	SentCookie string // the session cookie of the request
	NewCookie  string // that of the response, if it has one
	SignedOut  bool   // the response has deleted the session cookie

	Access []byte // see digestAccess

	// For a response to an application.
	Request    []byte // the state.AuthorizationRequest
	Grant      string
	FinishedAt int64 // Unix seconds
}

var errLoginEnded = oauth.AccessDenied.With("the login that this form belongs to has ended; start again").ShownAs("refusal.login_ended")

// encodeAnswer returns the response as a firstAnswer, or nil if that fails.
func (x *pageRequest) encodeAnswer() []byte {
	a := &x.answer
	a.Status = x.Response.StatusCode()
	a.Body = x.Response.Body()
	for name, value := range x.Response.Header.All() {
		cookie, _, _ := strings.Cut(string(value), "=")
		isOwnCookie := string(name) == fasthttp.HeaderSetCookie && (cookie == x.cookieName(stampCookie) || cookie == x.cookieName(sessionCookie))
		if !isOwnCookie && !strings.EqualFold(string(name), "X-Request-Id") {
			a.Headers = append(a.Headers, [2]string{string(name), string(value)})
		}
	}

	a.SentCookie = x.readCookie(sessionCookie)
	if a.Session == "" && !a.SignedOut {
		a.Session = x.login.Session.GetId()
	}
	if x.endsAccess() && !a.SignedOut {
		var err error
		if a.Access, err = x.digestAccess(); err != nil {
			return nil
		}
	}

	encoded, _ := json.Marshal(a) // nil after an error
	return encoded
}

// noteFinish records the response to an application's request, in case a form has led to it.
func (x *pageRequest) noteFinish(r *state.AuthorizationRequest, resp *authorize.Response) (err error) {
	if x.form.Has(stampField) {
		x.answer.Grant = resp.Grant
		x.answer.FinishedAt = x.p.Now().Unix()
		x.answer.Request, err = proto.Marshal(r)
	}
	return err
}

// endsAccess reports whether the request's form ends sessions, grants, consents or agents.
func (x *pageRequest) endsAccess() bool {
	path := x.relativePath()
	return path == sessionsPath || path == consentsPath || path == agentsPath
}

// digestAccess returns a hash of what the account page lists as having access, or nil if nobody is signed in.
func (x *pageRequest) digestAccess() ([]byte, error) {
	if err := x.renewView(); err != nil {
		return nil, err
	}
	login, err := x.currentSession()
	if login.User == nil {
		return nil, err
	}

	m := &accountPage{}
	if err := x.listAccess(m, login); err != nil {
		return nil, err
	}
	consent, err := x.view.Consent(x.tenant, login.User.GetId(), x.form.Get("client")) // it may be on a later page of its list
	sum := sha256.Sum256(fmt.Appendf(nil, "%v %v", m, consent.GetGeneration()))
	return sum[:], err
}

// isOutdated reports whether the first answer said that something had ended, and there is something to end again. The form must then
// be carried out once more.
func (x *pageRequest) isOutdated(first *firstAnswer) (bool, error) {
	if first.SignedOut {
		s, err := x.sessionToEnd()
		return s != nil, err
	}
	if first.Access == nil {
		return false, nil
	}
	now, err := x.digestAccess()
	return string(now) != string(first.Access), err
}

// restoreSession gives the browser the session cookie of the first answer, if that has not arrived. It returns errLoginEnded if the
// answer's session has ended, or is not this browser's.
func (x *pageRequest) restoreSession(first *firstAnswer) error {
	if first.SignedOut {
		x.deleteSessionCookie()
	}
	if first.Session == "" {
		return nil
	}
	if login, err := x.currentSession(); err != nil || login.Session.GetId() == first.Session {
		return err
	}
	if x.readCookie(sessionCookie) != first.SentCookie {
		return errLoginEnded
	}

	s, err := x.p.Sessions.FromCookie(x.view, x.tenant, first.NewCookie)
	if err != nil {
		return err
	}
	if s.Session.GetId() != first.Session {
		return errLoginEnded
	}
	x.setSessionCookie(identity.BrowserSession{Session: s.Session, Cookie: first.NewCookie, Remember: s.Remember})
	x.login = s
	x.loginView = x.view
	return nil
}

// findSpentRequest returns the application's request that the first answer has finished, if its code is used or about to expire.
// The application would redeem that code again, and so lose the tokens that it has (RFC 6749 §4.1.2).
func (x *pageRequest) findSpentRequest(first *firstAnswer) (*state.AuthorizationRequest, error) {
	if first.Request == nil {
		return nil, nil
	}
	isUsed, err := grants.IsCodeUsed(x.view, x.tenant, first.Grant)
	if err != nil || !isUsed && x.p.Now().Unix() < first.FinishedAt+grants.CodeLifetime-codeMargin {
		return nil, err
	}
	r := &state.AuthorizationRequest{}
	return r, proto.Unmarshal(first.Request, r)
}

// codeMargin is the time in seconds that an application must have left to redeem a repeated code.
const codeMargin = 15
