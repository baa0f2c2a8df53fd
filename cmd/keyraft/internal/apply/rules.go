package apply

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/oauth"
)

const rulePreviewPath = "/admin/v1/rules/preview"

// rulePreview is the server's verdict on an API or a deletion.
type rulePreview struct {
	Warnings []string
	Refusal  string
	UsedBy   []struct{ Kind, Name string } `json:"used_by"`
}

// previewRule returns an empty verdict if the server is too old to give one, or the caller is no administrator.
func (p *Plan) previewRule(ctx context.Context, tenant string, body object) (found rulePreview, err error) {
	answer, err := p.cluster.call(ctx, Request{Method: http.MethodPost, Path: tenantPrefix(tenant) + rulePreviewPath, Body: body})
	if err != nil {
		return found, ignoreStatus(err, http.StatusNotFound, http.StatusForbidden)
	}
	err = decodeJSON(answer.Body, &found)
	return found, err
}

// previewAPI asks the server to check an API without storing it.
func (p *Plan) previewAPI(ctx context.Context, s *Step) error {
	members, _ := buildBody(s.finalMembers(), nil, false).(object)
	members["name"] = s.name
	delete(members, "key_managers") // an earlier step may create them
	tenant := s.tenant
	if p.newTenants[tenant] {
		tenant = defaultTenant
	}
	found, err := p.previewRule(ctx, tenant, object{"api": members})
	if refusal, ok := errors.AsType[*Refusal](err); ok && refusal.Status == http.StatusBadRequest {
		p.problems.add(s.doc.locate(refusal.Field), "%s", refusal.Text)
		return nil
	}
	for _, warning := range found.Warnings {
		s.addNote("%s", warning)
	}
	return err
}

// previewDeletion finds the objects that will still depend on the one that s deletes, also outside the files.
func (p *Plan) previewDeletion(ctx context.Context, s *Step, earlier []*Step) error {
	if !slices.Contains([]string{kindScope, kindRole, kindGroup, kindAPI, kindIssuer}, s.kind.name) {
		return nil
	}
	kind := strings.ToLower(strings.ReplaceAll(s.kind.noun, " ", "_"))
	found, err := p.previewRule(ctx, s.tenant, object{"delete": object{"kind": kind, "name": s.name}})
	if found.Refusal != "" && len(found.UsedBy) == 0 {
		p.problems.add("--prune", "cannot delete %s: %s", s.target, found.Refusal)
	}
	for _, user := range found.UsedBy {
		record := strings.ReplaceAll(user.Kind, "_", "") + "/" + user.Name
		isHandled := func(other *Step) bool {
			isUser := other.tenant == s.tenant && other.name == user.Name && strings.EqualFold(other.identify().record, record)
			return isUser && other.IsChange()
		}
		if !slices.ContainsFunc(earlier, isHandled) {
			p.problems.add("--prune", "cannot delete %s, because the %s %s depends on it; change that first, or keep it in the files",
				s.target, strings.ReplaceAll(user.Kind, "_", " "), formatValue(user.Name))
		}
	}
	return err
}

// needsNoRecord reports whether a name is that of a role or a scope that works without an object.
func (p *Plan) needsNoRecord(ctx context.Context, tenant string, r reference, name string) (bool, error) {
	if r == mappedRoles || r == permittedRoles {
		return name == adminRole, nil
	}
	if r.kind != kindScope || r.path == "includes" {
		return false, nil
	}
	if oauth.IsBuiltInScope(name) {
		return true, nil
	}
	settings, err := p.finalSettings(ctx, tenant)
	matches := func(pattern string) bool {
		compiled, err := oauth.ScopePattern(pattern)
		return err == nil && compiled.MatchString(name)
	}
	return settings["refuse_unknown_scopes"] == false || slices.ContainsFunc(collectTexts(settings["scope_patterns"], nil), matches), err
}

// finalSettings returns the settings that a tenant has after the plan.
func (p *Plan) finalSettings(ctx context.Context, tenant string) (object, error) {
	t := target{findKind(kindTenant), tenant, tenant}
	if s := p.described[t.identify()]; s != nil {
		return s.finalMembers(), nil
	}
	live, err := p.cluster.read(ctx, t)
	if live == nil {
		return nil, err
	}
	return live.members, err
}
