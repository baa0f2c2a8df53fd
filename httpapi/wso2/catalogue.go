package wso2

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/apis/applications"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/httpapi/access"
)

// APIsPath is the catalogue in API Manager's developer portal API. An API's ID is its name here.
const APIsPath = DeveloperPath + "/apis"

// unlimitedTier is WSO2's name for no plan.
const unlimitedTier = "Unlimited"

type apiInfo struct {
	ID          string   `json:"id"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	Context     string   `json:"context"`
	Version     string   `json:"version"`
	Type        string   `json:"type"`
	Status      string   `json:"lifeCycleStatus"`
	Tiers       []string `json:"throttlingPolicies"`
	Policies    []string `json:"policies"` // the same, as the publisher API names them
}

func apiInfoOf(a *state.API) apiInfo {
	tiers, kind := a.GetPlans(), "HTTP"
	if len(tiers) == 0 {
		tiers = []string{unlimitedTier}
	}
	if a.IsMCP() {
		kind = "MCP"
	}
	status := "PUBLISHED"
	if a.IsDeprecated() {
		status = "DEPRECATED"
	}
	summary := applications.Summarize(a.GetDescription())
	return apiInfo{a.GetName(), a.GetName(), summary, a.ExpandedContext(), a.GetVersion(), kind, status, tiers, tiers}
}

// writePage responds with the part of all that limit and offset select, each in the form that describe gives it.
func writePage[Record, Line any](r *DeveloperRequest, all []Record, describe func(Record) (Line, error)) error {
	limit, offset, err := r.pageBounds()
	if err != nil {
		return err
	}
	page := []Line{}
	for _, record := range all[min(offset, len(all)):min(offset+limit, len(all))] {
		line, err := describe(record)
		if err != nil {
			return err
		}
		page = append(page, line)
	}
	pagination := map[string]any{"offset": offset, "limit": limit, "total": len(all)}
	return r.writeJSON(fasthttp.StatusOK, map[string]any{"count": len(page), "list": page, "pagination": pagination})
}

// searchTerm is one condition of a search for APIs, such as name:"Pizza".
type searchTerm struct {
	field, text string
	isExact     bool
}

// searchField finds where a term begins.
var searchField = regexp.MustCompile(`(?:^|\s)([A-Za-z-]+):`)

// parseSearch reads WSO2's search for APIs. Text before the first field is a part of the name, and quotes ask for the whole value.
func parseSearch(query string) (terms []searchTerm, err error) {
	fields := searchField.FindAllStringSubmatch(query, -1)
	for i, text := range searchField.Split(query, -1) {
		term := searchTerm{field: "name"}
		if i > 0 {
			term.field = strings.ToLower(fields[i-1][1])
		}
		if !slices.Contains([]string{"name", "version", "context", "description", "type", "status", "provider"}, term.field) {
			return nil, access.InvalidField("query", "search by name, version, context, description, type or status")
		}
		text = strings.ToLower(strings.TrimSpace(text))
		term.text = strings.Trim(text, `"$*`)
		term.isExact = strings.HasSuffix(text, `"`) || strings.HasSuffix(text, "$")
		if term.text != "" && term.field != "provider" { // a name is unique here, whoever provides it
			terms = append(terms, term)
		}
	}
	return terms, nil
}

// compare reports whether an API meets the term, and whether it has just that value.
func (t searchTerm) compare(api apiInfo) (isMatch, isEqual bool) {
	values := map[string]string{
		"version": api.Version, "context": api.Context, "description": api.Description, "type": api.Type, "status": api.Status,
	}
	value, text := strings.ToLower(values[t.field]), t.text
	if t.field == "name" { // as an import has made it of WSO2's
		value = strings.TrimSuffix(apiimport.SuggestName(api.Name), "-"+apiimport.SuggestName(api.Version))
		if text = cmp.Or(apiimport.SuggestName(text), text); text == apiimport.SuggestName(api.Name) {
			return true, true
		}
	}
	return value == text || !t.isExact && strings.Contains(value, text), value == text
}

// ListAPIs responds with the APIs of the catalogue that the parameter query finds. Those with just the values that it names come
// first, because scripts take the first.
func ListAPIs(r *DeveloperRequest) error {
	terms, err := parseSearch(r.Query.Get("query"))
	if err != nil {
		return err
	}

	catalogue := r.Applications.OpenCatalogue(r.View, r.Developer)
	var equal, similar []apiInfo
	for after, hasMore := "", true; hasMore; {
		page, err := r.View.ListAPIs(r.Developer.Tenant, after, maxLimit)
		if err != nil {
			return err
		}
		for _, api := range page {
			info := apiInfoOf(api)
			switch isMatch, isEqual := compareAll(terms, info); {
			case !isMatch || !catalogue.Shows(api):
			case isEqual:
				equal = append(equal, info)
			default:
				similar = append(similar, info)
			}
			after = api.GetName()
		}
		hasMore = len(page) == maxLimit
	}
	if err := catalogue.Err(); err != nil {
		return err
	}

	return writePage(r, append(equal, similar...), func(info apiInfo) (apiInfo, error) { return info, nil })
}

func compareAll(terms []searchTerm, api apiInfo) (isMatch, isEqual bool) {
	isEqual = true
	for _, term := range terms {
		matches, equals := term.compare(api)
		if !matches {
			return false, false
		}
		isEqual = isEqual && equals
	}
	return true, isEqual
}

// GetAPI responds with the API in the path, if the catalogue shows it to the developer.
func GetAPI(r *DeveloperRequest) error {
	api, err := r.Applications.OpenCatalogue(r.View, r.Developer).Find(httpapi.PathParam(r.RequestCtx, "id"))
	if err != nil {
		return err
	}
	if api == nil {
		return command.NotFound
	}
	return r.writeJSON(fasthttp.StatusOK, apiInfoOf(api))
}

// ListApplicationTiers responds with the one tier that applications have, since only subscriptions have plans.
func ListApplicationTiers(r *DeveloperRequest) error {
	return writePage(r, []string{unlimitedTier}, func(name string) (map[string]string, error) {
		return map[string]string{"name": name, "policyLevel": "APPLICATION"}, nil
	})
}

type offeredManager struct {
	ID              string   `json:"id"` // the name, since clients send either, and expect it back
	Name            string   `json:"name"`
	Type            string   `json:"type"`
	DisplayName     string   `json:"displayName"`
	Description     string   `json:"description"`
	Enabled         bool     `json:"enabled"`
	GrantTypes      []string `json:"availableGrantTypes"`
	TokenEndpoint   string   `json:"tokenEndpoint"`
	RevokeEndpoint  string   `json:"revokeEndpoint"`
	TokenGeneration bool     `json:"enableTokenGeneration"`
	Registration    bool     `json:"enableOAuthAppCreation"`
	Mapping         bool     `json:"enableMapOAuthConsumerApps"`
}

// ListOfferedManagers responds with the key managers at which the developer can get keys.
func ListOfferedManagers(r *DeveloperRequest) error {
	lines := []offeredManager{}
	for _, m := range r.Applications.OfferedManagers(r.View, r.Developer) {
		name, kind, e := m.GetName(), m.GetType(), m.GetEndpoints()
		if name == state.ResidentKeyManager {
			name, kind = residentName, "default"
		}
		lines = append(lines, offeredManager{
			ID: name, Name: name, Type: kind, DisplayName: cmp.Or(m.GetDisplayName(), name), Description: m.GetDescription(), Enabled: true,
			GrantTypes:    access.NonNil(r.Developer.OfferedGrants(m)),
			TokenEndpoint: cmp.Or(e.GetDisplayToken(), e.GetToken()), RevokeEndpoint: cmp.Or(e.GetDisplayRevoke(), e.GetRevoke()),
			TokenGeneration: m.GetTokenGeneration(), Registration: m.GetRegistration(), Mapping: m.GetOutOfBand(),
		})
	}
	return r.writeJSON(fasthttp.StatusOK, ListOf(lines))
}
