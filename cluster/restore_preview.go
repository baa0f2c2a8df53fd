package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"

	"github.com/keyraft/keyraft/fsm"
	"github.com/keyraft/keyraft/internal/net/member"
)

var errOutdatedPreview = member.Refuse(member.Conflict, member.CodeOutdatedPreview,
	"the cluster has changed since the preview, so nothing was restored; look at the differences again")

// accountKinds are the kinds of records that users change by themselves, as they sign up and sign in.
var accountKinds = []string{"user", "credential", "consent"}

// fingerprintOf identifies what a restore would change. Users' accounts count only where they may give access, or no preview of a busy
// cluster would last until its restore.
func fingerprintOf(report fsm.RestoreReport) string {
	sum := sha256.New()
	add := func(change any, kind, outcome string, givesAccess bool) {
		if givesAccess || !fsm.StaysAsItIs(outcome) && !slices.Contains(accountKinds, kind) {
			_ = json.NewEncoder(sum).Encode(change) // plain values into a hash
		}
	}

	for _, c := range report.Changes {
		add(c, c.Kind, c.Outcome, c.GivesAccess)
	}
	for _, u := range report.Unlisted {
		add(u, u.Kind, u.Outcome, u.GivesAccess)
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}
