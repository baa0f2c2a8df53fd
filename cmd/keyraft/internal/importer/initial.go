package importer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"github.com/keyraft/keyraft/sdk/admin"
)

// SetIfSupported adds a member to r.Initial that needs a newer feature level. A cluster that lacks that gets the record without it.
func (r *Row) SetIfSupported(member string, value any) {
	r.Initial[member] = value
	r.newer = append(r.newer, member)
}

func (r *Row) fieldsToCreate() map[string]any {
	if len(r.Initial) == 0 {
		return r.Body
	}
	fields := maps.Clone(r.Body)
	maps.Copy(fields, r.Initial)
	return fields
}

// sendCreation sends the creation of the row's record. It reports the members of SetIfSupported if the cluster cannot store them.
func (m *Importer) sendCreation(ctx context.Context, r *Row, creation admin.Request) (json.RawMessage, error) {
	answer, err := m.Send(ctx, creation)
	if refusal, ok := errors.AsType[*admin.Error](err); !ok || refusal.Problem.Code != "feature_level" || len(r.newer) == 0 {
		return answer, err
	}

	if r.Kind == KindAPIKey { // it works as it did at its gateway all the same
		r.Initial = nil
		r.noteUnlimitedKey()
	}
	for _, member := range r.newer {
		if value, isSet := r.Initial[member]; isSet {
			r.NoteGap(fmt.Sprintf("%s %v, which the cluster's feature level cannot store", member, value), "set it once the level has risen")
			delete(r.Initial, member)
		}
	}
	creation.Body = r.fieldsToCreate()
	return m.Send(ctx, creation)
}
