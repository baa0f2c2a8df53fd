package importer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/sdk/admin"
)

var errDeleted = errors.New("an earlier import created or found it, and it has been deleted or renamed here")

// fixDeleted is the advice for errDeleted.
const fixDeleted = "take it out of the export, or import with --recreate NAME to give it its access back"

// createOnce creates the row's record. It returns errDeleted if an earlier import has done so, and the record is gone.
func (m *Importer) createOnce(ctx context.Context, r *Row) (json.RawMessage, error) {
	imported, _ := r.Body["imported"].(map[string]any)
	id, _ := imported["id"].(string) // it outlasts a new name at the other server
	if id == "" && r.Kind == KindUser {
		id, _ = identity.FoldName(r.Name) // the server refuses an invalid name
	}
	creation := NewCreation(r.Kind, r.Body)
	// A hash fits into a URL, and keeps people's names out of logs.
	creation.Query = url.Values{"once": {fmt.Sprintf("%x", sha256.Sum256([]byte(cmp.Or(id, r.Name))))}}
	answer, err := m.Send(ctx, creation)
	if refusal, ok := errors.AsType[*admin.Error](err); !ok || refusal.Problem.Code != "exists" || refusal.Problem.Field != "once" {
		return answer, err
	}
	if existing, errFind := m.findRecord(ctx, r); existing != nil || errFind != nil {
		return nil, cmp.Or(errFind, err)
	}
	if slices.Contains(m.Recreate, r.Name) || slices.Contains(m.Recreate, "*") {
		return m.Send(ctx, NewCreation(r.Kind, r.Body))
	}
	return nil, errDeleted
}
