package wso2

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/grants"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/sdk/admin"
)

// noteKeptAccess reports the applications of earlier imports that the export lacks, and their subscriptions to its APIs that it lacks.
func (m *migration) noteKeptAccess(ctx context.Context) error {
	apis := map[string]string{} // to their names at WSO2
	for _, p := range m.projects {
		apis[p.here.Name] = p.Name
	}
	given := map[[2]string]bool{}
	for _, s := range m.subscriptions {
		if s.status != "REJECTED" {
			given[[2]string{s.application, s.api}] = true
		}
	}

	for _, origin := range slices.Sorted(maps.Keys(m.earlier)) {
		uuid, isOurs := strings.CutPrefix(origin, product+"/")
		id, caller := fmt.Sprint(m.earlier[origin]["id"]), fmt.Sprint("the application ", m.earlier[origin]["name"])
		if isOurs && m.byUUID[uuid] == nil {
			m.NoteKeptAccess(product, caller, "all its access", "keyraft application delete "+id)
		}
		if !isOurs || m.byUUID[uuid] == nil || m.files.Subscriptions == "" {
			continue
		}

		held, err := m.ListSubscriptions(ctx, id)
		if err != nil {
			return err
		}
		for _, s := range held {
			if apis[s.API] != "" && !given[[2]string{uuid, apis[s.API]}] {
				m.NoteKeptSubscription(product, caller, s)
			}
		}
	}
	return nil
}

// rememberGrants collects what noteGrants reports. isKey says whether the client belongs to an application.
func (m *migration) rememberGrants(client *importer.Row, isKey bool) {
	types, _ := client.Body["grant_types"].([]string)
	for _, name := range types {
		m.grants[name] = true
	}
	m.hasScripts = m.hasScripts || !isKey && slices.Contains(types, string(oauth.GrantPassword))
}

// noteGrants reports what keeps the clients from getting the tokens that WSO2 gave them.
func (m *migration) noteGrants(ctx context.Context) error {
	if len(m.grants) == 0 {
		return nil
	}
	if m.hasScripts {
		m.NoteServerGap(product, "no client gets apim:subscribe or another scope of the developer API",
			"for the client of each script that needs one, run 'keyraft client update ID --scope keyraft:applications --set skip_consent=true'")
	}

	answer, err := m.Send(ctx, admin.GetTenant(m.Tenant))
	if slices.Contains([]int{http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound}, admin.StatusOf(err)) {
		return nil // the caller may import without reading the settings
	}
	if err != nil {
		return fmt.Errorf("read the tenant: %w", err)
	}

	var tenant struct {
		Allowed []string `json:"grant_types"`
	}
	if err := json.Unmarshal(answer, &tenant); err != nil {
		return fmt.Errorf("read the tenant: %w", err)
	}
	if len(tenant.Allowed) == 0 {
		for _, grant := range grants.SupportedTypes() {
			if grants.TenantAllows(nil, grant) {
				tenant.Allowed = append(tenant.Allowed, string(grant))
			}
		}
	}

	off := slices.DeleteFunc(slices.Sorted(maps.Keys(m.grants)), func(name string) bool { return slices.Contains(tenant.Allowed, name) })
	if len(off) > 0 {
		m.NoteServerGap(product, "clients have grants that the tenant does not allow: "+strings.Join(off, ", "),
			fmt.Sprintf("run 'keyraft tenant set %s grant_types=%s', without those that no client uses",
				m.Tenant, wording.ShellWord(strings.Join(slices.Concat(off, tenant.Allowed), ","))))
	}
	return nil
}

// notePortalAccess says how WSO2's subscribers get into the portal. The import does not give them the role developer, because scopes and
// backends may know that name from WSO2, and give it other rights.
func (m *migration) notePortalAccess(ctx context.Context) error {
	if !m.hasSubscribers {
		return nil
	}
	scopes, err := m.ListRecords(ctx, importer.KindScope)
	scope, exists := scopes[oauth.ScopeApplications]
	if err != nil || slices.Contains(scope.Roles, importer.SubscriberRole) {
		return err
	}
	verb, roles := "create", []string{importer.SubscriberRole}
	if exists {
		verb = "update"
	}
	if len(scope.Roles) == 0 { // naming a role replaces those that have the scope by default
		roles = append(roles, oauth.RoleDeveloper, oauth.RolePartner,
			cmp.Or(strings.Join(scopes[oauth.ScopeAdmin].Roles, ","), oauth.RoleAdmin))
	}
	m.NoteServerGap(product, "users with the role "+importer.SubscriberRole+" cannot see their applications in the portal",
		fmt.Sprintf("run 'keyraft scope %s %s --role %s'", verb, oauth.ScopeApplications, wording.ShellWord(strings.Join(roles, ","))))
	return nil
}
