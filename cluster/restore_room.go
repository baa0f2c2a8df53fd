package cluster

import (
	"fmt"

	"github.com/keyraft/keyraft/cluster/space"
	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/internal/net/member"
)

// restoreRoom is what a restore has found out about the disks.
type restoreRoom struct {
	reserved uint64 // bytes that the leader will need besides the scratch store
	warnings []string
}

// reserveRoom refuses at once a restore whose safety backup would not fit.
func (x *restoration) reserveRoom() (err error) {
	if x.opts.DryRun || !x.space.IsActive() {
		return nil
	}
	if x.room.reserved, err = x.fsm.View().Store().RowBytes(); err != nil {
		return x.refuseUnsafe(err)
	}
	return x.checkOwnRoom()
}

// checkOwnRoom fails if the leader's disk lacks what is reserved, or has become so full that it refuses ordinary writes.
func (x *restoration) checkOwnRoom() error {
	if x.space.OwnLevel() == space.Enough && x.space.CheckRoom(x.room.reserved) == nil {
		return nil
	}
	return member.Refuse(member.Unavailable, "disk_full",
		"the disk of the leader %s is too full, so nothing was changed; it needs room for the backup as a store, and for %d MiB besides",
		x.id.NodeID, mebibytes(x.room.reserved))
}

// checkClusterRoom reserves what installing a state of this size takes at the leader, and fails unless a majority of the voters can
// store that state. Writes would otherwise stay paused until somebody frees space.
func (x *restoration) checkClusterRoom(size fsm.StagedSize, members []member.Node) error {
	voters := len(x.group.voterIDs())
	atFollower := size.Files
	switch {
	case x.needsPortableRows():
		x.room.reserved += size.Rows // the snapshot
		atFollower = 2 * size.Rows   // see space.Guard.AdmitFromLeader
	case voters == 1:
		x.room.reserved += size.Files // its snapshot shares no file with the state
	}
	if err := x.checkOwnRoom(); err != nil {
		return err
	}

	fullVoters := 0
	for _, m := range members {
		if m.ID == x.id.NodeID || m.DiskSize == 0 || m.DiskFree >= atFollower+atFollower/8 {
			continue
		}
		lack := fmt.Sprintf("node %s has %d MiB free, and needs more than %d MiB", m.ID, m.DiskFree>>20, mebibytes(atFollower))
		x.room.warnings = append(x.room.warnings, lack+" to catch up with the restore; free some space there")
		if m.Suffrage == "voter" {
			fullVoters++
		}
		if voters-fullVoters <= voters/2 {
			return member.Refuse(member.Unavailable, "disk_full", "too few voters have room for the backup, so nothing was changed: %s", lack)
		}
	}
	return nil
}

func mebibytes(bytes uint64) uint64 { return (bytes + 1<<20 - 1) >> 20 }
