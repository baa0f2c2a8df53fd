package gatewayserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"math/rand/v2"
	"strings"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/internal/refusals"
)

// headerRequestID carries the ID under which a refusal is logged. The gateway adopts the ID of a proxy or client.
const headerRequestID = "X-Request-Id"

// logRefusal logs and reports a request's first refusal, and returns the request's ID.
func (s *Server) logRefusal(in *inputs, refused *core.Refusal) string {
	if in.isLogged {
		return in.chooseRequestID()
	}
	in.isLogged = true
	in.chooseRequestID()

	if in.who != nil {
		refused = new(*refused) // it may be shared
		refused.Tenant = in.who.Tenant
		refused.ClientID = in.who.ClientID
	}
	in.outcome.refusal = refused
	in.outcome.reason = refused.Reason

	key, keyID := in.findKey()
	r := refusals.Record{
		RequestID: in.requestID, Tenant: refused.Tenant, Client: refused.ClientID, APIKey: keyID,
		API: in.values[inAPI], Method: in.values[inMethod], Path: in.values[inURI],
		Status: refused.Status, Error: refused.Code, Reason: string(refused.Reason), Cause: refused.Message,
	}
	address := in.callerAddress()
	if address.IsValid() {
		r.Remote = address.String()
	}

	if s.cfg.ReportRefusal != nil {
		request := core.Request{Tenant: in.values[inTenant], API: r.API, Method: r.Method, URL: r.Path, APIKey: key, ClientAddress: address}
		r.Tenant = cmp.Or(s.cfg.ReportRefusal(r.RequestID, request, refused), r.Tenant)
	}

	if refused.Reason == core.UnknownAPI && r.API != "" {
		r.API = refusals.Hidden
	}
	r.CleanAtGateway()
	in.traceRefusal(&r)
	s.refusals.Add(&r)
	return in.requestID
}

// chooseRequestID returns the request's ID: that of the proxy or client, unless it is malformed or repeats a credential.
func (in *inputs) chooseRequestID() string {
	if in.hasChosenID {
		return in.requestID
	}
	in.hasChosenID = true

	if secrets := in.listSecrets(); !refusals.IsRequestID(in.requestID) || secrets.overlap(in.requestID) {
		var random [8]byte
		binary.BigEndian.PutUint64(random[:], rand.Uint64())
		in.requestID = hex.EncodeToString(random[:])
	}
	return in.requestID
}

// logAcceptance writes one line at debug level.
func (s *Server) logAcceptance(in *inputs, who *core.Identity) {
	if !s.cfg.Logger.Enabled(context.Background(), slog.LevelDebug) {
		return
	}
	fields := []any{"api", in.values[inAPI], "method", refusals.KnownMethod(in.values[inMethod]), "path", refusals.PlainPath(in.values[inURI])}
	switch {
	case who.Principal == core.PrincipalAPIKey:
		fields = append(fields, "api_key_id", who.ClientID, "application", who.Application)
	case !who.Anonymous:
		fields = append(fields, "client", who.ClientID, "subject", who.Subject)
	}
	s.cfg.Logger.Debug("request accepted", fields...)
}

// findKey returns the request's first well-formed API key and its ID, or "". The key need not exist any more.
func (in *inputs) findKey() (key, id string) {
	_, key, _ = strings.Cut(in.values[inAuthorization], " ")
	key = strings.TrimLeft(key, " ")
	for i := 0; ; i++ {
		if hash, found := match.HashAPIKey(key); found {
			return key, hash.ID()
		}
		if i == len(in.keys.all) {
			return "", ""
		}
		key = in.keys.all[i].value
	}
}
