package pages

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/refusals"
)

// firstAnswer is the response to a form, with what it rests on.
type firstAnswer struct {
	Status  int
	Headers [][2]string // without the cookies of the stamp and the session
	Body    []byte
	Stamp   string // that the forms in Body have

	IsRefusal bool
	User      string // the ID of the user of Session
	Basis     []byte // see digestBasis

	Session    string // the ID of the session that the form has used or begun, or ""
	SentCookie string // the session cookie of the request
	NewCookie  string // that of the response, if it has one
	SignedOut  bool   // the response has deleted the session cookie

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
	a.Stamp = x.readCookie(stampCookie)
	a.IsRefusal = refusals.NotesOf(x.ctx).Err != nil
	if err := x.noteBasis(a); err != nil {
		return nil
	}

	encoded, _ := json.Marshal(a) // nil after an error
	return encoded
}

// noteBasis records what a rests on, once the form's own changes are made.
func (x *pageRequest) noteBasis(a *firstAnswer) (err error) {
	if a.SignedOut {
		return nil
	}
	if err := x.renewView(); err != nil {
		return err
	}
	if a.Session != "" {
		s, err := x.view.Session(x.tenant, a.Session)
		if err != nil {
			return err
		}
		a.User = s.GetUser()
	}
	a.Basis, err = x.digestBasis(a.User)
	return err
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

// digestBasis returns a hash of the state on which an answer to the request's form rests: the standing of each account that the form
// concerns, its consent to the form's client and, if the form ends access, all that has some. user is the ID of the session's, or "".
func (x *pageRequest) digestBasis(user string) ([]byte, error) {
	var basis []any
	if name := x.form.Get("username"); name != "" {
		standing, err := x.p.Users.StandingOfName(x.view, x.tenant, name)
		if err != nil {
			return nil, err
		}
		basis = append(basis, standing)
	}

	r := x.p.Engine.PeekFlow(x.view, x.tenant, x.form.Get("flow"))
	client := truncateString(cmp.Or(r.GetClientId(), x.form.Get("client")), maxClientID)
	for _, id := range slices.Compact([]string{user, r.GetUser()}) {
		if id == "" {
			continue
		}
		standing, err := x.p.Users.Standing(x.view, x.tenant, id)
		if err != nil {
			return nil, err
		}
		consent, err := x.view.ValidConsent(x.tenant, id, client)
		if err != nil {
			return nil, err
		}
		basis = append(basis, standing, consent.GetGeneration())
	}

	if x.endsAccess() {
		access, err := x.describeAccess()
		if err != nil {
			return nil, err
		}
		basis = append(basis, access)
	}
	sum := sha256.Sum256(fmt.Appendln(nil, basis...))
	return sum[:], nil
}

// describeAccess returns what the account page lists as having access, or "" if nobody is signed in.
func (x *pageRequest) describeAccess() (string, error) {
	login, err := x.currentSession()
	if login.User == nil {
		return "", err
	}
	m := &accountPage{}
	err = x.listAccess(m, login)
	return fmt.Sprint(m), err
}

// isOutdated reports whether the state on which the first answer rests has changed. After a logout, that is a new session.
func (x *pageRequest) isOutdated(first *firstAnswer) (bool, error) {
	if first.SignedOut {
		s, err := x.sessionToEnd()
		return s != nil, err
	}
	now, err := x.digestBasis(first.User)
	return !bytes.Equal(now, first.Basis), err
}

// restoreSession gives the browser the session cookie of the first answer, if that has not arrived. It returns errLoginEnded if the
// answer's session has ended, or is not this browser's.
func (x *pageRequest) restoreSession(first *firstAnswer) error {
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
	x.Request.Header.SetCookie(x.cookieName(sessionCookie), first.NewCookie) // for later views in this request
	x.login = s
	x.loginView = x.view
	return nil
}

// findSpentRequest returns the application's request that the first answer has finished, if its code is outdated, used or about to
// expire. The application would redeem a used code again, and so lose the tokens that it has (RFC 6749 §4.1.2).
func (x *pageRequest) findSpentRequest(first *firstAnswer, isOutdated bool) (*state.AuthorizationRequest, error) {
	if first.Request == nil {
		return nil, nil
	}
	isUsed, err := grants.IsCodeUsed(x.view, x.tenant, first.Grant)
	if err != nil || !isOutdated && !isUsed && x.p.Now().Unix() < first.FinishedAt+grants.CodeLifetime-codeMargin {
		return nil, err
	}
	r := &state.AuthorizationRequest{}
	return r, proto.Unmarshal(first.Request, r)
}

// codeMargin is the time in seconds that an application must have left to redeem a repeated code.
const codeMargin = 15
