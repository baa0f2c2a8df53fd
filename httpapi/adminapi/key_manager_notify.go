package adminapi

import (
	"bytes"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi/access"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/tokens"
)

// createNotifyCredential handles POST /admin/v1/key-managers/{id}/notify-credential. The key manager's server
// uses the credential to report revocations at /internal/data/v1/notify. It replaces the previous credential
// and is returned once; only its keyed hash is stored.
func (a *api) createNotifyCredential(r *request) error {
	name, err := r.pathName()
	if err != nil {
		return err
	}

	secret, err := a.deriveSecret(r.ctx, r.view, "notify credential")
	if err != nil {
		return err
	}
	credential := access.NotifyCredential(r.tenant, name, secret.Secret)
	key, err := a.Shared.NewestKey(r.view, tokens.KeyHash)
	if err != nil {
		return err
	}
	hash := seal.Hash(key, []byte(credential))

	for attempt := 1; ; attempt++ {
		m, ok := a.KeyManagers.StoredRecord(r.view, r.tenant, name)
		if !ok {
			return notFound("there is no such key manager")
		}
		if err := r.mayChangeGlobal(m); err != nil {
			return err
		}

		m.NotifyCredential = hash[:]
		err := a.Propose.Commit(r.ctx, &command.PutKeyManager{KeyManager: m, Expect: m.GetGeneration()})
		overtaken := errors.Is(err, command.Stale) || errors.Is(err, command.Exists)
		if err != nil && (!overtaken || attempt == maxAttempts) {
			return err
		}

		if err := a.refreshView(r); err != nil {
			return err
		}
		if !overtaken {
			break
		}
	}

	m := r.view.KeyManager(r.tenant, name)
	if !bytes.Equal(m.GetNotifyCredential(), hash[:]) {
		return conflictError("gone", "", "this credential has already been replaced; create a new one")
	}
	return r.writeJSON(fasthttp.StatusCreated, struct {
		Credential string `json:"credential"`
	}{credential})
}
