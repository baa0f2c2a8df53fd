package server

import (
	"context"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi/pages"
	"github.com/keyraft/keyraft/httpapi/portal"
	"github.com/keyraft/keyraft/identity/accountmail"
	"github.com/keyraft/keyraft/internal/mailer"
	"github.com/keyraft/keyraft/server/config"
)

// buildMail creates the service that sends mails to users. Without smtp.addr, the service sends nothing.
func (s *Services) buildMail() (err error) {
	smtp := s.cfg.SMTP
	var sender *mailer.Mailer
	if smtp.IsEnabled() {
		sender, err = mailer.New(mailer.Config{
			Addr: smtp.Addr, From: smtp.From, Security: smtp.Security, Username: smtp.Username, PasswordFile: smtp.PasswordFile,
			CAFile: smtp.CAFile, Timeout: smtp.Timeout, Log: s.log,
		})
		if err != nil {
			return err
		}
	}
	s.Mail, err = accountmail.New(accountmail.Config{
		Mailer: sender, Tenants: smtp.Tenants, TenantLimit: smtp.TenantLimit,
		Propose: s.Propose, View: s.View, Now: s.cfg.Now, Resets: s.resets, Issuer: s.SigningKeys.Issuer, Count: s.Events.Count, Log: s.log,
		Tenant: func(id string) *state.Tenant {
			t := s.LocalView().Tenant(id)
			return t
		},
		ResetPath: pages.ResetPath, VerifyPath: pages.VerifyPath, AccountPath: pages.AccountPath,
		SignUpPath: pages.NewAccountPath, PortalPath: portal.Path,
	})
	return err
}

// finishResets answers the waiting requests for password resets, within a fifth of the shutdown timeout. Call it
// before finishAudit, because each answer counts an audit event.
func (s *Server) finishResets(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.ShutdownTimeout/5)
	defer cancel()
	s.services.Mail.FinishResets(ctx)
}

// closeNodeAndMail closes the node and sends the remaining mails, before the deadline of ctx. The mails come
// last, so that a slow mail server does not delay the transfer of leadership.
func (s *Server) closeNodeAndMail(ctx context.Context) error {
	err := s.node.Close(ctx)
	end, _ := ctx.Deadline()
	queue, cancelQueue := context.WithDeadline(ctx, end.Add(-s.cfg.ShutdownTimeout/10)) // the process needs time to exit
	defer cancelQueue()
	s.services.Mail.Drain(queue)
	return err
}

// describeSMTP says for which tenants a node sends mail. Nodes must agree on that, but may use different mail
// servers.
func describeSMTP(smtp config.SMTP) string {
	switch {
	case !smtp.IsEnabled():
		return "off"
	case len(smtp.Tenants) == 0:
		return "on"
	}
	return "on for " + strings.Join(slices.Sorted(slices.Values(smtp.Tenants)), " ")
}

// mailMetrics exports what happened to this node's mails.
type mailMetrics struct{ mail *accountmail.Service }

var (
	descMails     = prometheus.NewDesc("keyraft_mails_total", "Mails from this node, by result.", []string{"result"}, nil)
	descMailQueue = prometheus.NewDesc("keyraft_mail_queue", "Mails that this node has not sent yet.", nil, nil)
)

// Describe sends the descriptors of the mail metrics to Prometheus.
func (mailMetrics) Describe(to chan<- *prometheus.Desc) {
	to <- descMails
	to <- descMailQueue
}

// Collect sends the current mail metrics to Prometheus.
func (m mailMetrics) Collect(to chan<- prometheus.Metric) {
	stats := m.mail.Stats()
	counts := map[string]uint64{
		"sent": stats.Sent, "retried": stats.Retried, "failed": stats.Failed, "dropped": stats.Dropped, "limited": stats.Limited,
	}
	for result, n := range counts {
		to <- prometheus.MustNewConstMetric(descMails, prometheus.CounterValue, float64(n), result)
	}
	to <- prometheus.MustNewConstMetric(descMailQueue, prometheus.GaugeValue, float64(stats.Queued))
}
