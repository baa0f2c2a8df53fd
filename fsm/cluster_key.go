package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

// maxKeyVersions limits how many versions of a cluster key are stored. Looking up a presented secret may
// require hashing it with every version.
const maxKeyVersions = 64

// rotateClusterKey adds the next version of an existing cluster key. If two rotations race, the second is
// rejected with Exists.
func (s step) rotateClusterKey(c *command.RotateClusterKey) (command.Result, error) {
	k := c.GetKey()
	if !validIDs(k.GetName()) || len(k.GetSealed()) == 0 || len(k.GetPublicPart()) != 0 {
		return reject(command.Invalid)
	}
	versions := s.ClusterKeys(k.GetName())
	if len(versions) == 0 {
		return reject(command.NotFound)
	}
	if k.GetVersion() != versions[len(versions)-1].GetVersion()+1 {
		return reject(command.Exists)
	}
	if len(versions) >= maxKeyVersions {
		return reject(command.NotReady)
	}
	for _, old := range versions {
		if c.GetRetireOld() && old.GetStatus() != state.ClusterKeyRetired {
			old = cloneOf(old)
			old.Status = state.ClusterKeyRetired
			s.PutClusterKey(old)
		}
	}
	s.PutClusterKey(&state.ClusterKey{
		Name: k.GetName(), Version: k.GetVersion(), Sealed: k.GetSealed(), Status: state.ClusterKeyActive, CreatedAt: s.now,
	})
	return command.Result{Generation: s.index}, nil
}
