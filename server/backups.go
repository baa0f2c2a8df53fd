package server

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keyraft/keyraft/cluster/backup"
	"github.com/keyraft/keyraft/internal/net/member"
	"github.com/keyraft/keyraft/tenants/audit"
	"github.com/keyraft/keyraft/tokens"
)

// buildBackups registers the metrics of backups, and creates the schedule if backup.to is set.
func (s *Server) buildBackups() {
	s.reg.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keyraft_backup_age_seconds", Help: "Age of the newest backup that was stored and verified, or of the cluster if there is none.",
		}, func() float64 { return s.backupAge().Seconds() }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "keyraft_backup_interval_seconds", Help: "The setting backup.every.",
		}, s.cfg.Backup.Every.Seconds),
	)
	if s.cfg.Backup.To == "" {
		return
	}
	s.backups = &backup.Schedule{
		Folder: s.openBackupFolder, Every: s.cfg.Backup.Every, Keep: s.cfg.Backup.Keep,
		Node: s.node.ID(), View: s.node.LocalView, Propose: s.services.Propose, Snapshot: s.node.Backup, Now: s.cfg.Now, Log: s.log,
	}
}

func (s *Server) openBackupFolder() (backup.Location, error) {
	proxy, err := s.cfg.ForwardProxy()
	if err != nil {
		return backup.Location{}, err
	}
	return backup.ParseFolder(s.cfg.Backup.To, proxy.ForRequest)
}

func (s *Server) backupAge() time.Duration {
	cluster := s.node.LocalView().Cluster()
	since := cmp.Or(cluster.GetLastBackup().GetTakenAt(), cluster.GetCreatedAt())
	return s.cfg.Now().Sub(time.UnixMilli(since)).Abs() // a time in the future must not silence the alert
}

// runBackups is the leader's job. It waits for the first signing key, so that a new cluster's first backup has it.
func (s *Server) runBackups(ctx context.Context) error {
	if s.backups == nil || len(s.node.LocalView().SigningKeys(tokens.DefaultTenant)) == 0 {
		return nil
	}
	return s.backups.Run(audit.WithOrigin(ctx, audit.Origin{Actor: audit.Server}))
}

// backupCheckInterval is how often the leader looks whether a backup is due.
func (s *Server) backupCheckInterval() time.Duration {
	if s.cfg.Backup.To == "" {
		return time.Hour
	}
	return time.Second
}

func (s *Server) checkBackups() error {
	if s.backups == nil {
		return nil
	}
	return s.backups.Err()
}

// statusWithBackup returns the node's status with the cluster's newest backup.
func (s *Server) statusWithBackup() member.Status {
	status := s.node.Status()
	cluster := s.node.LocalView().Cluster()
	if b := cluster.GetLastBackup(); b != nil {
		status.LastBackup = &member.StoredBackup{
			TakenAt: b.GetTakenAt() / 1000, Location: b.GetLocation(), Bytes: b.GetBytes(), Node: b.GetNode(),
		}
	}
	return status
}
