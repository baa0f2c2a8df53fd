package apply

import (
	"context"
	"net/http"
	"slices"
)

// devGateway is the ID of the gateway that "keyraft server --dev" registers by itself.
const devGateway = "dev-gateway"

// checkGateway refuses a gateway that nobody could use, and changes that the server would refuse halfway through the run.
func (p *Plan) checkGateway(s *Step) {
	if s.kind.name != kindGateway {
		return
	}
	if s.live == nil && len(s.doc.secrets) == 0 && isEmpty(s.doc.spec["certificate_name"]) {
		p.problems.add(s.doc.locate(""), "credential: a generated one would not be shown; write {env: NAME} or {file: PATH}")
	}
	for _, c := range s.Changes {
		if s.live != nil && c.Secret == "" {
			p.problems.add(s.doc.locate(c.top), "%s: only a gateway's credential can change; give it a new name and credential", c.top)
		}
	}
}

// readGateways returns the registered gateways, which only operators see. They go into the default tenant's files.
func (e *Export) readGateways(ctx context.Context, tenant string) ([]object, error) {
	if tenant != defaultTenant {
		return nil, nil
	}
	processes, err := listAll[object](ctx, e.cluster, findKind(kindGateway).path)
	all := slices.CompactFunc(processes, func(a, b object) bool { return a["id"] == b["id"] })
	all = slices.DeleteFunc(all, func(g object) bool { return g["name"] == "" || g["id"] == devGateway })
	slices.SortFunc(all, findKind(kindGateway).compareNames)
	return all, ignoreStatus(err, http.StatusForbidden, http.StatusNotFound)
}
