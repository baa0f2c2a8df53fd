package access

import (
	"fmt"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

func missingProblem(e *state.MissingError) error {
	detail := fmt.Sprintf("there is no %s; correct the name, or create it first", listRefs(e.Missing))
	type record struct {
		state.Ref
		API string `json:"api,omitempty"` // that a scope would belong to
	}
	missing := make([]record, len(e.Missing))
	for i, ref := range e.Missing {
		if missing[i].Ref = ref; ref.Kind == state.RefScope {
			missing[i].API = e.API
		}
	}
	members := map[string]any{"missing": missing}
	return httpapi.NewProblemWith(fasthttp.StatusBadRequest, string(oauth.InvalidRequest), e.Field, detail, members)
}

func inUseProblem(e *state.InUseError) error {
	users := make([]map[string]string, len(e.UsedBy))
	for i, ref := range e.UsedBy {
		users[i] = map[string]string{"kind": ref.Kind, "tenant": e.Tenant, "name": ref.Name}
	}
	return httpapi.NewProblemWith(fasthttp.StatusConflict, "in_use", "", ExplainUse(e), map[string]any{"used_by": users})
}

// ExplainUse says why a record cannot be deleted, and what to do.
func ExplainUse(e *state.InUseError) string {
	switch {
	case len(e.UsedBy) == 0:
		return "this scope needs no registration, so deleting it would only lift its restriction; if you intend that, remove its roles and assigned_only first"
	case e.Kind == state.RefAPI:
		return fmt.Sprintf("without this API, its audience or its paths would be open through %s; first change the audience or context there, or keep the API and disable it", listRefs(e.UsedBy))
	case e.Kind == state.RefAudience:
		return fmt.Sprintf("an audience that this API gives up would be open through %s; keep it beside the new ones until you have removed it there", listRefs(e.UsedBy))
	case e.Kind == state.RefIssuer:
		return fmt.Sprintf("without these rules, %s would exchange all tokens of the issuer; disable the issuer instead, or first set that token_type to direct", listRefs(e.UsedBy))
	case e.Kind == state.RefRole:
		return fmt.Sprintf("the role is still used by %s; remove it there first; to delete it anyway and keep those rules restricted, use the option force", listRefs(e.UsedBy))
	}
	return fmt.Sprintf("it is still used by %s; remove it there first", listRefs(e.UsedBy))
}

// listRefs names the first records for a message.
func listRefs(refs []state.Ref) string {
	const limit = 10
	var names []string
	for _, ref := range refs[:min(len(refs), limit)] {
		names = append(names, fmt.Sprintf("%s %.100q", strings.ReplaceAll(ref.Kind, "_", " "), ref.Name))
	}
	if len(refs) > limit {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
