package server

import (
	"context"
	"errors"
	"time"

	"github.com/keyraft/keyraft/apis/counts"
	"github.com/keyraft/keyraft/cluster"
	"github.com/keyraft/keyraft/httpapi/gatewayapi"
	"github.com/keyraft/keyraft/internal/crypto/tickets"
	"github.com/keyraft/keyraft/internal/repeats"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// leaderJobs returns the periodic jobs that the leader runs in addition to the jobs of
// package cluster. The node starts before the services exist, so each job waits for them.
func (s *Server) leaderJobs() []cluster.Job {
	job := func(name string, every time.Duration, run func(context.Context) error) cluster.Job {
		return cluster.Job{Name: name, Every: every, Run: func(ctx context.Context) error {
			select {
			case <-s.assembled:
				return run(ctx)
			case <-ctx.Done():
				return ctx.Err()
			}
		}}
	}

	origin := audit.Origin{Actor: "keyraft"}
	return []cluster.Job{
		job("signing-keys", time.Second, func(ctx context.Context) error { return s.services.keyJob.Run(audit.WithOrigin(ctx, origin)) }),
		job("device-keys", 10*time.Minute, func(ctx context.Context) error {
			if !s.cfg.Keys.SignerCleanup {
				return nil
			}
			return s.services.DeviceSweeper.Run(ctx, time.Now())
		}),
		job("audit-index", time.Second, func(ctx context.Context) error { return s.services.indexer.Run(ctx) }),
		job("backup", s.backupCheckInterval(), s.runBackups),
		job("audit-retention", 10*time.Minute, func(ctx context.Context) error { return s.services.trimmer.Run(ctx) }),
		job("key-manager-keys", time.Second, func(ctx context.Context) error { return s.services.managerKeys.Run(ctx) }),
		job("signal-streams", time.Second, outward(func(ctx context.Context) error { return s.services.signals.Run(ctx) })),
		job("webhooks", time.Second, outward(func(ctx context.Context) error { return s.services.webhooks.Run(ctx) })),
		job("recheck-owners", 5*time.Minute, outward(func(ctx context.Context) error { return s.services.RecheckOwners(ctx) })),
		job("deleted-tenants", time.Second, func(ctx context.Context) error {
			return (&tenants.Eraser{View: s.services.View, Propose: s.services.Propose}).Run(audit.WithOrigin(ctx, origin))
		}),
		job("counts", counts.LogEvery, func(ctx context.Context) error { return s.services.Counts.Log(ctx) }),
		job("silent-gateways", 5*time.Second, func(ctx context.Context) error { return s.services.pollers.CloseSilent(ctx) }),
		job("pending-changes", 2*time.Second, outward(func(ctx context.Context) error { return s.services.apps.RunPendingChanges(ctx) })),
		job("api-changes", time.Second, func(ctx context.Context) error { return s.services.ResumeAPIChanges(ctx) }),
		job("group-changes", time.Second, func(ctx context.Context) error { return s.services.ResumeGroupChanges(ctx) }),
		job("api-key-reviews", time.Second, func(ctx context.Context) error { return s.services.apiKeys.RunReviews(ctx) }),
		job("team-mails", 5*time.Second, outward(func(ctx context.Context) error { return s.services.Mail.TellTeams(ctx) })),
		job("compare-key-managers", 10*time.Minute, outward(func(ctx context.Context) error { return s.services.apps.RunCompare(ctx) })),
	}
}

// topicHandlers returns the handlers for queries from other nodes. They return an error
// until the services exist.
func (s *Server) topicHandlers() map[string]cluster.Topic {
	lazy := func(handler func() cluster.Topic) cluster.Topic {
		return func(ctx context.Context, from string, body []byte) ([]byte, error) {
			if !s.isAssembled() {
				return nil, errors.New("this node is starting")
			}
			return handler()(ctx, from, body)
		}
	}
	topics := map[string]cluster.Topic{
		topicSettings:           s.answerSettings,
		topicLogLevel:           s.answerLogLevel,
		topicCertificates:       lazy(func() cluster.Topic { return s.answerCertificates }),
		topicMetrics:            lazy(func() cluster.Topic { return s.localCounters }),
		topicTraffic:            lazy(func() cluster.Topic { return s.services.answerTraffic }),
		topicActivity:           lazy(func() cluster.Topic { return s.services.answerActivity }),
		gatewayapi.TopicPollers: lazy(func() cluster.Topic { return s.services.pollers.HandleQuery }),
		counts.Topic:            lazy(func() cluster.Topic { return s.services.Counts.HandleQuery }),
		keymanagers.TopicKeys:   lazy(func() cluster.Topic { return s.services.managerKeys.HandleRefresh }),
		repeats.Topic:           lazy(func() cluster.Topic { return s.services.repeats.HandleQuery }),
		tokens.TopicProofs:      lazy(func() cluster.Topic { return s.services.DPoP.HandleQuery }),
	}
	if s.tickets != nil {
		topics[tickets.Topic] = s.tickets.HandleExchange
	}
	return topics
}

// reportedHead returns the highest event number that any gateway has reported as received, to any node.
func (s *Server) reportedHead(ctx context.Context) uint64 {
	if !s.isAssembled() {
		return 0
	}
	return s.services.pollers.ReportedHead(ctx)
}

func (s *Server) isAssembled() bool {
	select {
	case <-s.assembled:
		return true
	default:
		return false
	}
}
