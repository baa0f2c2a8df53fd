package adminapi

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/valyala/fasthttp"
	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/apis/apiimport"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
)

// documentBody is the JSON form of an API's OpenAPI document. Unlike an import, setting it changes no other member of the API.
type documentBody struct {
	Text    string            `json:"text,omitempty"`
	Digest  string            `json:"digest,omitempty"`
	Schemes map[string]string `json:"schemes,omitempty"`
}

// readDocument returns the stored document of an API, which may be nil, or nil if it has none.
func (r *request) readDocument(api *state.API) (*documentBody, error) {
	if api == nil {
		return nil, nil
	}
	stored, err := r.view.APIDocumentation(r.tenant, api.GetName())
	if err != nil || len(stored.GetDocument()) == 0 {
		return nil, err
	}
	text, err := apiimport.Unpack(stored.GetDocument())
	if err != nil {
		return nil, err
	}

	d := &documentBody{Text: string(text), Digest: apiimport.Digest(text), Schemes: map[string]string{}}
	for _, scheme := range api.GetLastImport().GetSchemes() {
		d.Schemes[scheme.GetRemote()] = scheme.GetLocal()
	}
	return d, nil
}

// getAPIDocument sends the whole document, with the operations that the catalogue leaves out.
func (a *api) getAPIDocument(r *request) error {
	api, err := r.pathAPI()
	if err != nil {
		return err
	}
	if !r.mayDecideFor(api.GetName()) {
		return httpapi.NewProblem(fasthttp.StatusForbidden, "forbidden", "", "only the API's owner can read its whole document; see the catalogue")
	}

	d, err := r.readDocument(api)
	if err != nil {
		return err
	}
	if d == nil {
		return notFound("the API has no OpenAPI document; import one")
	}
	return r.writeJSON(fasthttp.StatusOK, json.RawMessage(d.Text))
}

// takeDocument prepares what is stored of the document that a request has sent. The next import compares with it, as if it
// had been imported.
func (a *api) takeDocument(r *request, name string, in *apiBody) error {
	sent := in.OpenAPI
	switch {
	case sent == nil || sent.Text == "":
		return nil
	case in.toRecord(r.tenant, name).IsMCP():
		return invalidField("openapi", "this is an MCP server, and a document describes none")
	case len(sent.Schemes) > maxListed:
		return invalidField("openapi.schemes", "at most 100 names")
	}

	release, err := a.awaitImportSlot(r)
	if err != nil {
		return err
	}
	defer release()
	document, err := apiimport.Convert(sent.Text, func(apiimport.Heading) map[string]string { return sent.Schemes })
	if err != nil {
		return unreadableDocument("openapi", err)
	}

	merged := apiimport.Merge(apiimport.Import{Stored: in.toDefinition(), Document: document.Definition})
	in.lastImport = describeImport(merged.Baseline, sent.Schemes)
	found := document.Document(command.MaxAPI - proto.Size(in.toRecord(r.tenant, name)) - commandFraming)
	if found == nil {
		return invalidField("openapi", "this is no OpenAPI document; of an apictl project, name its swagger.yaml")
	}
	if len(found.Document) == 0 {
		return invalidField("openapi", "the catalogue has no room for this document; link to it with documentation_url")
	}
	in.documentation = &state.APIDocumentation{Operations: found.Operations, Document: found.Document}
	return nil
}

func describeImport(baseline []byte, standIns map[string]string) *state.APIImport {
	record := &state.APIImport{Baseline: baseline}
	for _, scheme := range slices.Sorted(maps.Keys(standIns)) {
		record.Schemes = append(record.Schemes, &state.ClaimMapping{Remote: scheme, Local: standIns[scheme]})
	}
	return record
}

// unreadableDocument refuses a document. The reason may quote any part of it, so only the caller learns it.
func unreadableDocument(field string, reason error) error {
	return invalidField(field, "%s", oauth.WithStandIn(reason.Error(), "it cannot be converted; the caller was told why"))
}
