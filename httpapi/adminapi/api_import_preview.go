package adminapi

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/httpapi"
)

var errOutdatedPreview = httpapi.NewProblem(fasthttp.StatusPreconditionFailed, "precondition_failed", "expect",
	"the API has changed since the preview, so nothing was imported; preview the import again")

// checkPreview gives a dry run its fingerprint, and refuses an import that expects another one.
func (x *apiImport) checkPreview() error {
	fingerprint, err := x.fingerprint()
	if err != nil {
		return err
	}
	if x.in.DryRun {
		x.report.Fingerprint = fingerprint
	}

	// An import that changes nothing does no harm, and may be the repeat of one whose answer was lost.
	if x.in.Expect != "" && x.in.Expect != fingerprint && x.report.Result != "unchanged" {
		return errOutdatedPreview
	}
	return nil
}

// fingerprint identifies the changes of an import, and the records from which they start.
func (x *apiImport) fingerprint() (string, error) {
	start := x.stored
	if start == nil && x.in.Succeeds != "" { // a new version copies settings that its report does not list
		var err error
		if start, err = x.view.API(x.tenant, x.in.Succeeds); err != nil {
			return "", err
		}
	}

	text, err := json.Marshal([]any{x.report.Name, x.report.Result, start.GetGeneration(), x.report.Changes})
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16]), err
}
