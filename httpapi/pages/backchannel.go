package pages

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/grants/authorize"
	"github.com/keyraft/keyraft/grants/pending"
)

// requestsPage is the template data for the list of a user's pending CIBA requests (CIBA Core §8).
type requestsPage struct {
	User, Reload string
	Items        []*approvalPage
}

// handleRequests handles GET /requests, which lists the user's pending CIBA requests.
func (p *pages) handleRequests(x *pageRequest) error {
	login, err := x.currentSession()
	if err != nil {
		return err
	}
	r := p.Engine.BeginApproval(x.view, x.tenant, authorize.PageRequests)
	authorize.SetProviderHint(x.view, r, x.form.Get("identity_provider"))
	return x.showNextStep(r, login, "")
}

// renderRequests shows the user's pending CIBA requests. Each approval form carries its request in encrypted
// form, so the user approves exactly what was shown.
func (x *pageRequest) renderRequests(login authorize.CurrentLogin) error {
	open, err := x.p.Pending.ListPending(x.view, x.tenant, login.User.GetId())
	if err != nil {
		return err
	}
	model := &requestsPage{User: login.User.GetUsername(), Reload: x.tenantPath(pending.RequestsPath)}
	browser := x.browserID()
	for _, b := range open {
		r := x.p.Engine.BeginApproval(x.view, x.tenant, authorize.PageRequests)
		if x.p.Engine.AttachBackchannel(x.view, r, login, b) != nil {
			continue // its client is gone
		}
		authorize.MarkShown(x.view, r, login)
		flow, err := x.p.Engine.SealFlow(x.view, r, browser)
		if err != nil {
			return err
		}
		model.Items = append(model.Items, x.backchannelPage(r, login, b, flow))
	}
	return x.renderPage(fasthttp.StatusOK, "requests", "", model)
}

// renderBackchannel shows the page on which the user approves or denies the CIBA request whose ID is r.Id. It
// is called after the user has completed an extra login step, such as a second factor.
func (x *pageRequest) renderBackchannel(r *state.AuthorizationRequest, login authorize.CurrentLogin, flow string) error {
	b, _, err := x.p.Pending.BackchannelOf(x.view, x.tenant, login.User.GetId(), r.GetId())
	if err != nil {
		return err
	}
	if b == nil {
		return x.recallDecision(r)
	}
	return x.renderPage(fasthttp.StatusOK, "ask", "", x.backchannelPage(r, login, b, flow))
}

func (x *pageRequest) backchannelPage(
	r *state.AuthorizationRequest, login authorize.CurrentLogin, b *state.BackchannelRequest, flow string,
) *approvalPage {
	m := x.newApprovalPage(r, login, flow)
	m.Action = x.tenantPath(pending.RequestsPath)
	m.Message = b.GetBindingMessage()
	return m
}
