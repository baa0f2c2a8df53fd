package config

import (
	"fmt"
	"slices"
	"time"

	"github.com/keyraft/keyraft/internal/net/member"
)

// checkRegion checks the name of a region in the setting key. An empty name means no region.
func (k *checker) checkRegion(key, name string) {
	if name != "" && !member.IsRegion(name) {
		k.addError(key, fmt.Sprintf("%q is not the name of a region", truncateLine(name)), "use 1 to 63 of a-z, 0-9 and the hyphen, such as eu-west")
	}
}

// validatePlacement checks the settings that decide who leads and who votes.
func (c Config) validatePlacement(k *checker) {
	k.checkRegion("region", c.Region)
	for i, name := range c.LeaderRegions {
		k.checkRegion("leader_regions", name)
		if name == "" || slices.Index(c.LeaderRegions, name) < i {
			k.addError("leader_regions", fmt.Sprintf("item %d is empty or repeated", i+1), "list each region once, the best first")
		}
	}
	if timeout := c.Raft.DeadVoterTimeout; timeout != 0 && timeout < 5*time.Second {
		k.addError("raft.dead_voter_timeout", "is shorter than a restart", "use 5s or more, or 0 to let dead voters keep their votes")
	}
}
