package config

import (
	"time"

	"github.com/keyraft/keyraft/cluster/backup"
)

// Backup configures the backups that the leader stores.
type Backup struct {
	To    string        `key:"to" help:"A folder, or s3://BUCKET/PATH with the optional parameters endpoint and region. S3 takes the usual AWS credentials. Without it, no backups are scheduled."`
	Every time.Duration `key:"every" default:"24h" min:"1s" max:"744h" help:"Time between two backups. The alert KeyraftNoBackup allows twice this time, also for backups that you take yourself."`
	Keep  int           `key:"keep" default:"14" min:"0" max:"10000" help:"How many of this cluster's backups stay in the folder. The value 0 keeps all."`
}

// validate checks the form of the destination. It opens no file and no connection.
func (b Backup) validate(k *checker) {
	if b.To == "" {
		return
	}
	if _, err := backup.ParseFolder(b.To, nil); err != nil {
		k.addError("backup.to", err.Error(), "write it as /var/backups/keyraft or s3://BUCKET/PATH?endpoint=https://HOST")
	}
}
