package adminapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/internal/oauth"
	"github.com/keyraft/keyraft/tokens"
)

// secretMembers holds the members with which a request chooses a client's secret and its end.
type secretMembers struct {
	Secret          *string         `json:"client_secret"`
	SecretSHA256    string          `json:"client_secret_sha256"` // alternative if only a hash is known
	SecretHash      string          `json:"client_secret_hash"`   // the same, for bcrypt or PBKDF2
	SecretExpiresAt json.RawMessage `json:"client_secret_expires_at"`
}

// toChange converts the members. keep is the value of the member keepName, which limits the previous secret.
func (m *secretMembers) toChange(keepName string, keep json.RawMessage) (clients.SecretChange, error) {
	change := clients.SecretChange{Chosen: clients.Secret{SHA256: m.SecretSHA256, SlowHash: m.SecretHash}}
	if m.Secret != nil {
		change.Chosen.Text = *m.Secret
		if change.Chosen == (clients.Secret{}) { // probably from an unset variable
			return change, invalidField("client_secret", "it is empty; send the secret, or leave the member out")
		}
	}
	switch string(m.SecretExpiresAt) {
	case "":
	case "0", "null":
		change.ExpiresAt = new(int64)
	default:
		change.ExpiresAt = new(cmp.Or(parseInstant(m.SecretExpiresAt), -1)) // the registry refuses -1
	}
	if keep == nil {
		return change, nil
	}
	overlap, err := decodeDuration(keepName, keep, 0)
	change.Keep = &overlap
	return change, err
}

// clientBody is the request body that creates or changes a client.
type clientBody struct {
	clients.Registration
	secretMembers
	Keep json.RawMessage `json:"previous_secret_keep"`
}

// readSecretChange fills the registration's SecretChange from the other members.
func (b *clientBody) readSecretChange() (err error) {
	b.SecretChange, err = b.toChange("previous_secret_keep", b.Keep)
	return err
}

func (r *request) decodeClient() (*clients.Registration, error) {
	body := new(clientBody)
	if err := httpapi.DecodeJSON(r.RequestCtx, body); err != nil {
		return nil, err
	}
	if r.IsPost() && body.Secret != nil && *body.Secret == "" { // a new client has no secret to lose, and gets a generated one
		body.Secret = nil
	}
	return &body.Registration, body.readSecretChange()
}

func (a *api) rotateClientSecret(r *request) error {
	var in struct {
		secretMembers
		Keep json.RawMessage `json:"keep"`
	}
	if err := r.decodeOptional(&in); err != nil {
		return err
	}
	change, err := in.toChange("keep", in.Keep)
	if err != nil {
		return err
	}
	change.Generate = true
	return a.changeClient(r, func(c *clients.Registered, expect uint64) (*clients.Registered, error) {
		return a.Clients.UpdateSecrets(r.ctx, r.view, r.tenant, c.ClientID, change, expect)
	})
}

func (a *api) endLeakedSecret(r *request) error {
	timeout, err := r.receiptTimeout()
	if err != nil {
		return err
	}
	c, err := r.pathClient()
	if err != nil {
		return err
	}
	cond, err := r.ifMatch(c.Generation)
	if err != nil {
		return err
	}

	start := time.Now()
	ctx, cancel := context.WithDeadline(r.ctx, r.Time().Add(a.WriteTimeout)) // leave the remaining time for the receipt
	defer cancel()
	result, err := a.Clients.EndLeakedSecrets(ctx, r.tenant, c.ClientID, cond.NamedGeneration())
	switch {
	case errors.Is(err, clients.ErrNotRotated):
		return conflictError("conflict", "", "%s", oauth.Fixed(clients.ErrNotRotated.Error()))
	case errors.Is(err, command.Stale):
		return errChanged
	case err != nil:
		return err
	}
	done := revokeResponse{Revoked: tokens.Revoked{Epoch: result.Epoch, Seq: result.Seq, Head: result.Head}}
	done.CurrentSecretCreatedAt = r.view.Client(r.tenant, c.ClientID).CurrentSecret().GetCreatedAt() / 1000
	return a.writeReceipt(r, done, start, timeout)
}
