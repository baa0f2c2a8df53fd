package accesschange

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/fsm/state"
)

// announcesRetirement reports whether a write deprecates an API or moves its sunset. One that changes nothing of a deprecated API counts
// too, so that the command can be repeated to see who is left. Either side may be nil.
func announcesRetirement(old, next *state.API) bool {
	if old == nil || !next.IsDeprecated() {
		return false
	}

	repeated := proto.CloneOf(next)
	repeated.Generation = old.GetGeneration()
	repeated.UpdatedAt = old.GetUpdatedAt()
	return !old.IsDeprecated() || old.GetSunsetAt() != next.GetSunsetAt() || proto.Equal(old, repeated)
}

// listStranded adds the callers of a deprecated API whom its newest version would refuse. Without one, there is nowhere to move.
func (x *comparison) listStranded(name string) error {
	pair, err := x.newPair(name)
	if err != nil {
		return err
	}
	newest, err := x.after.v.NewestVersionOf(pair.after.api, x.after.now, nil)
	if newest == nil {
		return err
	}

	beforeSunset := *x.after
	beforeSunset.now = 0
	from, errFrom := beforeSunset.readVersion(name)
	to, errTo := x.after.readVersion(newest.GetName())
	holders, err := x.listHolders(pair, &question{isWhole: true})
	if err := errors.Join(errFrom, errTo, err); err != nil {
		return err
	}

	for _, holder := range holders {
		if *x.budget--; *x.budget < 0 {
			return errTooMany
		}
		callers, err := x.callersAt(pair, holder)
		if err := errors.Join(err, x.ctx.Err()); err != nil {
			return err
		}

		var obstacle *change
		for _, c := range callers {
			found, err := findObstacle(c, from, to)
			if err != nil {
				return err
			}
			obstacle = cmp.Or(obstacle, found)
		}
		x.add(&x.report.CannotMove, pair, holder, obstacle)
	}
	if x.report.CannotMove.Count > 0 && x.report.CannotMove.Items == nil { // the reader may see none of them
		x.report.CannotMove.Items = []Entry{}
	}
	return nil
}

// findObstacle returns why a caller of one version cannot do the same at another, or nil.
func findObstacle(c caller, from, to *version) (*change, error) {
	if c.apiKey != nil && !c.apiKey.IsFor(from.api.GetName()) {
		return nil, nil
	}
	had, errHad := from.findRights(c, from.scopes)
	has, errHas := to.findRights(c, to.scopes)
	if err := errors.Join(errHad, errHas); err != nil || !from.allowsAny(had) || len(to.guarded) == 0 {
		return nil, err
	}

	obstacle := &change{Reason: has.refusal, OtherAPI: to.api.GetName()}
	if obstacle.Reason == "" && c.apiKey != nil && !c.apiKey.IsFor(to.api.GetName()) {
		obstacle.Reason = keyForOtherAPIs
	}
	if obstacle.Reason != "" {
		return obstacle, nil
	}

	// Of the operations that both versions have, it must keep those that it can call. Otherwise any one will do.
	passes := func(at *version, r rights, op sample) bool {
		own, user := at.allows(r, op)
		return own || user
	}
	var usable []string
	for _, op := range from.guarded {
		if passes(from, had, op) {
			usable = append(usable, op.operation)
		}
	}
	slices.Sort(usable)

	admitted := to.allowsAny(has)
	for _, op := range to.guarded {
		if _, isUsed := slices.BinarySearch(usable, op.operation); !admitted || isUsed && !passes(to, has, op) {
			obstacle.Reason = operationRefused
			obstacle.Operation = op.operation
			return obstacle, nil
		}
	}
	return nil, nil
}
