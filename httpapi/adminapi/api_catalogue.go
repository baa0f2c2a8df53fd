package adminapi

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/oauth"
)

// catalogueSettings holds the members of an API that say who finds it in the catalogue, and where she gets help.
type catalogueSettings struct {
	Title            string   `json:"title,omitempty"`
	Visibility       string   `json:"visibility,omitempty"`
	VisibleRoles     []string `json:"visible_roles,omitempty"`
	Partners         bool     `json:"partners,omitempty"`
	PublicDocs       bool     `json:"public_docs,omitempty"`
	ContactName      string   `json:"contact_name,omitempty"`
	ContactEmail     string   `json:"contact_email,omitempty"`
	ContactURL       string   `json:"contact_url,omitempty"`
	DocumentationURL string   `json:"documentation_url,omitempty"`
}

func catalogueSettingsOf(s *state.API) catalogueSettings {
	return catalogueSettings{
		Visibility: cmp.Or(s.GetVisibility(), state.VisibleToAll), VisibleRoles: s.GetVisibleRoles(), DocumentationURL: s.GetDocumentationUrl(),
		ContactName: s.GetContactName(), ContactEmail: s.GetContactEmail(), ContactURL: s.GetContactUrl(), Partners: s.IsOpenToPartners(),
		Title: s.GetTitle(), PublicDocs: s.GetPublicDocs(),
	}
}

// warnOfVisibility returns the warnings about an API that its role partner does not show to partners.
func warnOfVisibility(s *state.API) []string {
	if s.IsOpenToPartners() || !slices.Contains(s.GetVisibleRoles(), oauth.RolePartner) {
		return nil
	}
	return []string{"visible_roles: partners do not find this API until it is opened to them; turn on its setting partners"}
}

func (c *catalogueSettings) storeCatalogueSettings(s *state.API) {
	s.Title = c.Title
	s.PublicDocs = c.PublicDocs
	if c.Visibility != state.VisibleToAll {
		s.Visibility = c.Visibility
		s.VisibleRoles = c.VisibleRoles
	}
	s.ContactName = c.ContactName
	s.ContactEmail = c.ContactEmail
	s.ContactUrl = c.ContactURL
	s.DocumentationUrl = c.DocumentationURL
}

// checkCatalogueSettings validates the members of catalogueSettings and the description.
func (in *apiBody) checkCatalogueSettings() error {
	const linkRule = "an https or http URL of at most 2000 bytes, without a user"
	in.Visibility = cmp.Or(in.Visibility, state.VisibleToAll)

	switch {
	case !slices.Contains([]string{state.VisibleToAll, state.VisibleToRoles, state.VisibleToSubscribers}, in.Visibility):
		return invalidField("visibility", "all, roles or subscribers")
	case in.Visibility == state.VisibleToRoles && len(in.VisibleRoles) == 0:
		return invalidField("visible_roles", "name at least one role, or choose another visibility")
	case in.Visibility != state.VisibleToRoles && len(in.VisibleRoles) > 0:
		return invalidField("visible_roles", "these count only if visibility is roles; set that, or remove them")
	case in.Visibility != state.VisibleToAll && in.Subscription == state.Open:
		return invalidField("visibility", "every key can call an open API, so hiding it would protect nothing; show it to all, or require a subscription")
	case in.PublicDocs && in.Visibility != state.VisibleToAll:
		return invalidField("public_docs", "an API that everybody can read cannot be hidden; set visibility to all, or turn this off")
	case in.PublicDocs && !in.Partners:
		return invalidField("public_docs", "those who read it would not find it after signing up; turn on partners too, or turn this off")
	case len(in.Title) > maxNameLength || strings.ContainsFunc(in.Title, unicode.IsControl):
		return invalidField("title", "at most %d bytes without control characters", maxNameLength)
	case len(in.Description) > apiimport.MaxDescription:
		return invalidField("description", "at most %d bytes", apiimport.MaxDescription)
	case len(in.ContactName) > maxNameLength || strings.ContainsFunc(in.ContactName, unicode.IsControl):
		return invalidField("contact_name", "at most %d bytes without control characters", maxNameLength)
	case in.ContactEmail != "" && !apiimport.IsEmail(in.ContactEmail):
		return invalidField("contact_email", "one address, such as orders@example.com")
	case in.ContactURL != "" && !apiimport.IsLink(in.ContactURL):
		return invalidField("contact_url", linkRule)
	case in.DocumentationURL != "" && !apiimport.IsLink(in.DocumentationURL):
		return invalidField("documentation_url", linkRule)
	}
	return checkList("visible_roles", in.VisibleRoles)
}

// viewer returns what decides which APIs the caller may read. An API developer sees another's as any developer does.
func (r *request) viewer() *applications.Viewer {
	dev := &applications.Developer{Tenant: r.tenant, Admin: r.caller.IsAdmin()}
	if !dev.Admin {
		dev.Owner = r.caller.AsOwner()
	}
	if user := r.caller.User; !dev.Admin && user != nil {
		dev.Groups = user.GetGroups()
		dev.Roles = r.view.RolesOf(user)
		dev.Partner = r.view.IsPartner(user)
	}
	return applications.NewViewer(r.view, dev)
}

// addToDefinition adds the members to the settings of an apiimport.Definition.
func (c *catalogueSettings) addToDefinition(settings map[string]string) {
	settings["visibility"] = apiimport.VisibilityOf(c.Visibility, c.VisibleRoles)
	settings["title"] = c.Title
	settings["contact_name"], settings["contact_email"] = c.ContactName, c.ContactEmail
	settings["contact_url"], settings["documentation_url"] = c.ContactURL, c.DocumentationURL
}

// setFromDefinition reverses addToDefinition.
func (c *catalogueSettings) setFromDefinition(settings map[string]string) {
	if text := settings["visibility"]; text != apiimport.VisibilityOf(c.Visibility, c.VisibleRoles) {
		c.Visibility, c.VisibleRoles = apiimport.ParseVisibility(text)
	}
	c.Title = settings["title"]
	c.ContactName = settings["contact_name"]
	c.ContactEmail = settings["contact_email"]
	c.ContactURL = settings["contact_url"]
	c.DocumentationURL = settings["documentation_url"]
}

// chooseVisibility applies the visibility that an import's request names, if any. It returns changes with that one.
func (x *apiImport) chooseVisibility(body *apiBody, changes []apiimport.Change) []apiimport.Change {
	if x.in.Visibility == "" && len(x.in.VisibleRoles) == 0 {
		return changes
	}
	body.Visibility = x.in.Visibility
	body.VisibleRoles = x.in.VisibleRoles
	changes = slices.DeleteFunc(changes, func(c apiimport.Change) bool { return c.Kind == "setting" && c.Name == "visibility" })
	var before string
	if x.old != nil {
		before = cmp.Or(apiimport.VisibilityOf(x.old.GetVisibility(), x.old.GetVisibleRoles()), state.VisibleToAll)
	}
	after := cmp.Or(apiimport.VisibilityOf(body.Visibility, body.VisibleRoles), state.VisibleToAll)
	return append(changes, setChosen("visibility", &before, &after)...)
}

// planVisibleRoles adds the missing roles to which the document shows the API. A role that the request names must exist.
func (x *apiImport) planVisibleRoles() error {
	for _, role := range x.put.GetApi().GetVisibleRoles() {
		if slices.Contains(x.old.GetVisibleRoles(), role) || slices.Contains(x.in.VisibleRoles, role) {
			continue
		}
		if err := x.planRole(role); err != nil {
			return err
		}
	}
	return nil
}

// commandFraming is what a command needs beside an API and its documentation, in bytes.
const commandFraming = 1 << 10

// planDocumentation adds what the catalogue keeps of the document, in the room that the API leaves in the command.
func (x *apiImport) planDocumentation() error {
	found := x.document.Document(command.MaxAPI - proto.Size(x.put) - commandFraming)
	if found == nil {
		return nil
	}
	x.report.Notes = append(x.report.Notes, found.Notes...)
	stored, err := x.view.APIDocumentation(x.tenant, x.report.Name)
	next := &state.APIDocumentation{Operations: found.Operations, Document: found.Document}
	if err != nil || proto.Equal(next, cmp.Or(stored, &state.APIDocumentation{})) {
		return err
	}
	if x.put.Documentation = next; x.report.Result == "unchanged" {
		x.report.Result = "updated"
		x.note("the rules stay as they are, and the catalogue gets the new document")
	}
	return nil
}
