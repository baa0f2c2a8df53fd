package adminapi

import (
	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
)

type differenceLine struct {
	Only        string `json:"only"` // here, there
	Application string `json:"application,omitempty"`
	Key         string `json:"key,omitempty"`
	ConsumerKey string `json:"consumer_key,omitempty"`
	ClientName  string `json:"client_name,omitempty"`
	Repaired    bool   `json:"repaired"`
	Error       string `json:"error,omitempty"`
}

func (a *api) reconcileClients(r *request, repair bool) error {
	manager := httpapi.PathParam(r.RequestCtx, "id")
	found, isComplete, err := a.Applications.ReconcileKeys(r.ctx, r.view, r.tenant, manager, repair)
	if err != nil {
		return err
	}
	lines := []differenceLine{}
	for _, d := range found {
		lines = append(lines, differenceLine{d.Only, d.Application, d.Key, d.ConsumerKey, d.ClientName, d.Repaired, d.Detail})
	}
	return r.writeJSON(fasthttp.StatusOK, struct {
		Items []differenceLine `json:"items"`
		Both  bool             `json:"both_sides"` // false if the key manager cannot list clients; then only keys without a client are found
	}{lines, isComplete})
}
