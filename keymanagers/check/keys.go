package check

import (
	"context"
	"strings"
	"time"

	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/net/outbound"
	"github.com/keyraft/keyraft/internal/verify"
	"github.com/keyraft/keyraft/keymanagers"
)

// checkKeySet adds to the report `out` whether there are usable keys to verify the tokens of key manager m.
// It returns the latest HTTP response from m's server, for later checks to inspect. That is the JWKS response
// if there is one, or else the earlier response `seen`.
func checkKeySet(
	ctx context.Context, out *report, client *outbound.Client, m *state.KeyManager, seen *outbound.Response, now time.Time,
) *outbound.Response {
	const step = "keys"
	url := keymanagers.KeysURL(m)
	if url == "" {
		if m.GetCertificatesKind() == keymanagers.CertificatesPEM {
			checkCertificate(out, m, now)
		} else {
			out.addOK(step, "none are needed: each token is introspected")
		}
		return seen
	}

	resp, err := client.GetDocument(ctx, outbound.JSON, url, keymanagers.MaxKeySet, outbound.Access{})
	if err != nil {
		out.addProblem(step, "look at certificates or endpoints.jwks, and whether this server may reach it", "%v", outbound.Explain(url, err))
		return seen
	}
	set, err := verify.ReadJWKS(resp.Body)
	if err != nil {
		out.addProblem(step, "ask the server's administrator for keys of ES256, ES384, ES512, EdDSA, RS256, PS256 or ML-DSA", "%v", err)
		return resp
	}

	if m.AllowsExchange() && len(resp.Body) > verify.MaxRemoteSet {
		out.addProblem(step, "ask the server's administrator to remove old keys", "a token exchange reads at most %d bytes of keys, and these are more", verify.MaxRemoteSet)
	}

	var algs []string
	for _, k := range set.Keys {
		algs = append(algs, k.WithAlg(m.GetSigningAlg()).Alg)
	}
	out.addOK(step, "%d for signatures: %s", len(set.Keys), strings.Join(algs, ", "))
	for _, key := range set.Skipped {
		out.addNote(step, "if the server signs tokens with this key, ask its administrator for another key", "%s", key.Message())
	}
	for _, warning := range set.Warnings {
		out.addNote(step, "tell the server's administrator; other software may refuse this key", "%s", warning)
	}
	return resp
}

func checkCertificate(out *report, m *state.KeyManager, now time.Time) {
	const step = "keys"
	all, err := verify.ParsePEM(m.GetCertificates())
	if err != nil {
		out.addProblem(step, "give the certificate again", "%v", err)
		return
	}
	key, err := verify.KeyOf(all[0])
	switch {
	case err != nil:
		out.addProblem(step, "give the certificate again", "%v", err)
	case key.Certificate != nil && now.After(key.Certificate.NotAfter):
		out.addProblem(step, "replace the certificate", "the certificate expired on %s", key.Certificate.NotAfter.Format(time.DateOnly))
	case key.Certificate != nil && key.Certificate.NotAfter.Sub(now) < expiryWarning:
		out.addProblem(step, "get the next certificate, or use a key set (jwks), which updates automatically", "the certificate expires on %s", key.Certificate.NotAfter.Format(time.DateOnly))
	default:
		out.addNote(step, "this stored copy was not compared with the server; a key set (jwks) follows a change of keys", "a certificate or key for %s", key.WithAlg(m.GetSigningAlg()).Alg)
	}
}
