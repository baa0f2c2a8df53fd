package config

import (
	"fmt"

	"github.com/keyraft/keyraft/internal/net/member"
)

// checkRegion checks the name of a region in the setting key. An empty name means no region.
func (k *checker) checkRegion(key, name string) {
	if name != "" && !member.IsRegion(name) {
		k.addError(key, fmt.Sprintf("%q is not the name of a region", truncateLine(name)), "use 1 to 63 of a-z, 0-9 and the hyphen, such as eu-west")
	}
}
