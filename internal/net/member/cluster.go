package member

// Status describes a node's own state and its view of the cluster.
type Status struct {
	NodeID       string `json:"node_id"`
	State        string `json:"state"`
	LeaderID     string `json:"leader_id"`
	Term         uint64 `json:"term"`
	AppliedIndex uint64 `json:"applied_index"`
	CommitIndex  uint64 `json:"commit_index"`
	LastIndex    uint64 `json:"last_index"`
	Head         uint64 `json:"revocation_head"`
	Epoch        uint64 `json:"epoch"`
	FeatureLevel uint64 `json:"feature_level"`
	Healthy      bool   `json:"healthy"`
	Reason       string `json:"reason,omitempty"`
	// Warnings lists problems that an operator should fix, although the node works.
	Warnings    []string `json:"warnings,omitempty"`
	ClusterID   string   `json:"cluster_id"`
	Version     string   `json:"version"`
	Queued      int      `json:"queued_writes"`
	ClockMillis int64    `json:"clock_ms"` // the node's local clock
	LastContact int64    `json:"last_contact_ms"`
	Chain       string   `json:"chain"` // hex hash; equal on all nodes at the same applied index (I4)

	Region        string        `json:"region,omitempty"`
	LeaderRegions []string      `json:"leader_regions,omitempty"`
	LastBackup    *StoredBackup `json:"last_backup,omitempty"`  // set only for the admin API
	LastRestore   *RestoreJob   `json:"last_restore,omitempty"` // the same

	*Quorum // set only by the admin API, and only if the leader answers
}

// StoredBackup describes a backup that was stored and verified.
type StoredBackup struct {
	TakenAt  int64  `json:"taken_at"` // Unix seconds
	Location string `json:"location"`
	Bytes    int64  `json:"bytes"`
	Node     string `json:"node_id,omitempty"` // the leader that stored it by schedule
}

// Node describes one cluster member in the member list.
type Node struct {
	ID           string `json:"id"`
	Role         string `json:"role"`     // leader, follower, or unknown when it doesn't answer
	Suffrage     string `json:"suffrage"` // voter, nonvoter
	State        string `json:"state"`    // ready, not_ready, unreachable, removed, joining
	Reason       string `json:"reason,omitempty"`
	Region       string `json:"region,omitempty"`
	APIAddr      string `json:"api_addr"`
	ClusterAddr  string `json:"cluster_addr"`
	GossipAddr   string `json:"gossip_addr"`
	AppliedIndex uint64 `json:"applied_index"`
	LastContact  int64  `json:"last_contact_ms"`
	Version      string `json:"version"`
	FeatureLevel uint32 `json:"feature_level"`
	Head         uint64 `json:"revocation_head"`
	Epoch        uint64 `json:"epoch"`
	ClockOffset  int64  `json:"clock_offset_ms"`
	DiskSize     uint64 `json:"disk_size_bytes,omitempty"` // size of the data folder's file system; 0 if unknown
	DiskFree     uint64 `json:"disk_free_bytes,omitempty"`
}

// RestoreOptions says how to restore a backup.
type RestoreOptions struct {
	Foreign bool // accept a backup of another cluster
	Replace bool // this cluster takes the place of the backup's, and is no silent copy
	Exact   bool // also set blocks, disabled states, secrets and lost roles back
	DryRun  bool // only report what the restore would do

	Expect string // the Fingerprint of a dry run, or "" for a restore that goes on whatever it changes
}

// CodeOutdatedPreview is the code of a restore's refusal because it would not do what RestoreOptions.Expect stands for.
const CodeOutdatedPreview = "outdated_preview"

// RestoreResult describes a restore, and the cluster state after it.
type RestoreResult struct {
	Epoch  uint64 `json:"epoch"`
	Index  uint64 `json:"index"`
	Head   uint64 `json:"revocation_head"`
	DryRun bool   `json:"dry_run,omitempty"`
	// Fingerprint identifies the changes that a dry run has found. A leader of an older release gives none.
	Fingerprint string `json:"fingerprint,omitempty"`
	// SafetyBackup is nil after a dry run.
	SafetyBackup *SafetyBackup     `json:"safety_backup,omitempty"`
	Changes      []RestoreChange   `json:"changes,omitempty"`
	Unlisted     []UnlistedChanges `json:"unlisted,omitempty"`
	// Warnings lists consequences of the restore that the operator may not expect.
	Warnings []string `json:"warnings,omitempty"`
}

// UnlistedChanges counts the changes of one kind and outcome for which a RestoreResult has no room.
type UnlistedChanges struct {
	Kind        string `json:"kind"`
	Outcome     string `json:"outcome"`
	GivesAccess bool   `json:"gives_access,omitempty"`
	Count       int    `json:"count"`
}

// RestoreJob says how far a restore has come, or how it has ended. Times are in Unix seconds.
type RestoreJob struct {
	State   string `json:"state"`
	Phase   string `json:"phase,omitempty"` // while it runs
	Bytes   int64  `json:"bytes,omitempty"` // done in this phase
	Size    int64  `json:"size,omitempty"`  // of this phase, if that is known
	DryRun  bool   `json:"dry_run,omitempty"`
	Node    string `json:"node_id,omitempty"` // the leader that does it
	BeganAt int64  `json:"began_at,omitempty"`
	EndedAt int64  `json:"ended_at,omitempty"`
	Epoch   uint64 `json:"epoch,omitempty"` // the one that it has begun
	Error   string `json:"error,omitempty"`

	SafetyBackup *SafetyBackup `json:"safety_backup,omitempty"`
}

// The values of RestoreJob.State.
const (
	RestoreRunning = "running"
	RestoreDone    = "done"
	RestoreFailed  = "failed"  // nothing was changed
	RestoreUnknown = "unknown" // the leader has lost its office in the last step, and the epoch tells the outcome
)

// The values of RestoreJob.Phase, in their order.
const (
	PhaseReading    = "reading"
	PhaseCopying    = "copying" // the audit log
	PhaseSending    = "sending" // to the other nodes
	PhaseComparing  = "comparing"
	PhaseInstalling = "installing" // only this one pauses writes
	PhaseSaving     = "saving"     // the safety backup
)

// SafetyBackup says where to find the state that a restore has replaced.
type SafetyBackup struct {
	Node string `json:"node_id"`
	File string `json:"file"` // within the node's data folder
}

// RestoreChange says what a restore does with a record that has changed since the backup.
type RestoreChange struct {
	Tenant      string `json:"tenant,omitempty"`
	Kind        string `json:"kind"`
	ID          string `json:"id,omitempty"`
	Name        string `json:"name,omitempty"`
	Outcome     string `json:"outcome"`                // reverted, returned, disabled, removed, kept or deleted
	GivesAccess bool   `json:"gives_access,omitempty"` // it may
	// Fields lead to the restored record: from the running one, or from the backup's if the outcome is "kept".
	Fields []RestoreField `json:"fields,omitempty"`
}

// RestoreField is one difference between two versions of a record. A list has Added and Removed, any other field From and To,
// and a secret no value at all.
type RestoreField struct {
	Name        string   `json:"name"`
	From        string   `json:"from,omitempty"`
	To          string   `json:"to,omitempty"`
	Added       []string `json:"added,omitempty"`
	Removed     []string `json:"removed,omitempty"`
	Secret      bool     `json:"secret,omitempty"`
	GivesAccess bool     `json:"gives_access,omitempty"`
}

// Sealing holds the IDs of a node's sealing keys. Both lists are empty if the node did not answer.
type Sealing struct {
	Node  string   `json:"node_id"`
	Keys  []string `json:"keys"`  // it encrypts with the first
	Needs []string `json:"needs"` // those with which its state or its own key is encrypted
}
