package fsm

import (
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
)

func (s step) recordUses(c *command.RecordUses) command.Result {
	for _, use := range c.GetUses() {
		at := min(use.GetUsedAt(), s.now) // a time in the future would hide all later uses
		if at <= 0 || len(use.GetTenant())+len(use.GetClient())+len(use.GetCredential()) > maxUseNames {
			continue
		}
		record := s.recordClientUse
		if use.GetClient() == "" {
			record = s.recordAPIKeyUse
		}
		record(use, at)
	}
	return command.Result{}
}

// maxUseNames is more bytes than the names of any existing credential have, and fewer than a key may have.
const maxUseNames = 4096

func (s step) recordClientUse(use *command.CredentialUse, at int64) {
	client := s.Client(use.GetTenant(), use.GetClient())
	if client == nil || client.GetCreatedAt() != use.GetClientCreatedAt() {
		return
	}
	old := s.LastUse(use.GetTenant(), state.UseOfClient, use.GetClient())
	if old.GetCreatedAt() != client.GetCreatedAt() { // a restore has left the row of another client
		old = nil
	}
	next := &state.LastUse{CreatedAt: client.GetCreatedAt(), UsedAt: max(old.GetUsedAt(), at)}
	for _, secret := range client.GetSecrets() {
		usedAt := old.OfSecret(secret.GetId())
		if secret.GetId() == use.GetCredential() {
			usedAt = max(usedAt, at)
		}
		if usedAt != 0 {
			next.Secrets = append(next.Secrets, &state.SecretUse{Id: secret.GetId(), UsedAt: usedAt})
		}
	}
	s.PutLastUse(use.GetTenant(), state.UseOfClient, use.GetClient(), next)
}

func (s step) recordAPIKeyUse(use *command.CredentialUse, at int64) {
	key := s.APIKey(use.GetTenant(), use.GetCredential())
	if key == nil {
		return
	}
	old := s.LastUse(key.GetTenant(), state.UseOfAPIKey, key.GetId())
	if at > old.GetUsedAt() {
		s.PutLastUse(key.GetTenant(), state.UseOfAPIKey, key.GetId(), &state.LastUse{UsedAt: at})
	}
}
