package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxWebhook is the maximum encoded size of a webhook in bytes, which leaves room for its certificates.
const maxWebhook = 128 << 10

func (s step) putWebhook(c *command.PutWebhook) command.Result {
	next := c.GetWebhook()
	if r := s.checkCommonFields(next.GetTenant(), next.GetName(), next.GetDescription()); r != command.Accepted {
		return reject(r)
	}
	if next.GetUrl() == "" || next.GetSecret() == "" || proto.Size(next) > maxWebhook {
		return reject(command.Invalid)
	}
	old := s.Webhook(next.GetTenant(), next.GetName())
	if r := checkGeneration(c.GetExpect(), old.GetGeneration()); r != command.Accepted {
		return reject(r)
	}
	next.CreatedAt = old.GetCreatedAt()
	next.Progress = old.GetProgress()
	if old == nil {
		if s.CountWebhooks(next.GetTenant()) >= state.MaxWebhooks {
			return command.Result{Reject: command.NotReady}
		}
		head := s.AuditHead(next.GetTenant())
		next.CreatedAt = s.now
		next.Progress = &state.WebhookProgress{Run: s.index, Seq: head.GetSeq()}
	}
	next.Generation = s.index
	next.UpdatedAt = s.now
	s.PutWebhook(next)
	return command.Result{Generation: s.index}
}

// changeWebhook calls change with a stored webhook, unless there is none.
func (s step) changeWebhook(tenant, name string, change func(*state.Webhook) command.Reject) command.Result {
	if !fitsKey(tenant, name) {
		return reject(command.Invalid)
	}
	w := s.Webhook(tenant, name)
	if w == nil {
		return command.Result{Reject: command.NotFound}
	}
	return command.Result{Reject: change(w)}
}

func (s step) deleteWebhook(c *command.DeleteWebhook) command.Result {
	return s.changeWebhook(c.GetTenant(), c.GetName(), func(w *state.Webhook) command.Reject {
		r := checkRemovable(c.GetExpect(), w.GetGeneration())
		if r == command.Accepted {
			s.DeleteWebhook(w)
		}
		return r
	})
}

func (s step) replayWebhook(c *command.ReplayWebhook) command.Result {
	return s.changeWebhook(c.GetTenant(), c.GetName(), func(w *state.Webhook) command.Reject {
		head := s.AuditHead(c.GetTenant())
		if c.GetFromSeq() == 0 || c.GetFromSeq() > head.GetSeq()+1 {
			return command.Invalid
		}
		p := w.GetProgress()
		p.Run = s.index
		p.Seq = max(c.GetFromSeq()-1, head.GetTrimmed())
		p.FailingSince = 0
		p.RetryAt = 0
		s.PutWebhook(w)
		return command.Accepted
	})
}

// recordWebhookProgress leaves the generation alone, so that it fails no administrator's If-Match.
func (s step) recordWebhookProgress(c *command.RecordWebhookProgress) command.Result {
	next := c.GetProgress()
	if len(next.GetError()) > maxText {
		return reject(command.Invalid)
	}
	return s.changeWebhook(c.GetTenant(), c.GetName(), func(w *state.Webhook) command.Reject {
		if next.GetRun() != w.GetProgress().GetRun() || next.GetSeq() < w.GetProgress().GetSeq() {
			return command.Stale
		}
		w.Progress = next
		s.PutWebhook(w)
		return command.Accepted
	})
}
