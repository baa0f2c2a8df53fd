package applications

import (
	"context"
	"encoding/hex"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keyraft/keyraft/clients"
	"github.com/keyraft/keyraft/fsm/command"
	"github.com/keyraft/keyraft/fsm/state"
	"github.com/keyraft/keyraft/internal/crypto/seal"
	"github.com/keyraft/keyraft/internal/validation"
	"github.com/keyraft/keyraft/keymanagers"
	"github.com/keyraft/keyraft/tenants/authz"
)

// RegenerateSecret replaces the secret of one of an application's OAuth clients. id is the ID of the
// application's record of that client (state.ApplicationKey). The result contains the new secret. If the key
// manager has made one that nobody has seen yet, it is that one.
func (s *Service) RegenerateSecret(ctx context.Context, v *state.View, dev *Developer, application, id string) (*Key, error) {
	return s.replaceSecret(ctx, v, dev, application, id, false)
}

// ReplaceLeakedSecret is RegenerateSecret for a secret that must stop working. hasEnded reports whether it is known to have.
func (s *Service) ReplaceLeakedSecret(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) (key *Key, hasEnded bool, err error) {
	if key, err = s.replaceSecret(ctx, v, dev, application, id, true); err != nil || key.Secret == "" {
		return key, false, err
	}
	secrets, errOpen := s.open(v, key.ApplicationKey)
	return key, key.GetKeyManagerId() == 0 || errOpen == nil && secrets.EndedOld, nil
}

func (s *Service) replaceSecret(ctx context.Context, v *state.View, dev *Developer, application, id string, hasLeaked bool) (*Key, error) {
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	r.hasLeaked = hasLeaked && r.key.GetKeyManagerId() != 0 // the built-in key manager keeps no old secret
	key, err := s.issueSecret(ctx, v, dev, r, func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
		return keymanagers.RenewSecret(ctx, r.connector, c)
	})
	if errors.Is(err, keymanagers.ErrNoRotation) {
		return nil, s.unsupportedError(r.manager, "give a client a new secret")
	}
	return key, err
}

// maxSecretLifetime is the maximum lifetime of a secret that expires.
const maxSecretLifetime = 10 * 365 * 24 * time.Hour

// AddSecret adds a client secret to an application key, so that the secret can be rotated without downtime.
// life is the new secret's lifetime; 0 means that it never expires. keep is as in clients.SecretChange.
func (s *Service) AddSecret(
	ctx context.Context, v *state.View, dev *Developer, application, id string, life time.Duration, keep *time.Duration,
) (*Key, error) {
	if life < 0 || life > maxSecretLifetime {
		return nil, validation.Errorf("expires_in", "at most ten years; leave it out for a secret that never expires")
	}
	r, err := s.loadKeyToChange(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	keeper, ok := r.connector.(keymanagers.SecretKeeper)
	if !ok {
		return nil, s.unsupportedError(r.manager, "store several secrets for a client")
	}
	return s.issueSecret(ctx, v, dev, r, func(ctx context.Context, c keymanagers.Client) (keymanagers.Client, error) {
		if life > 0 {
			c.ExpiresAt = s.cfg.Now().Add(life)
		}
		return keeper.AddSecret(ctx, c, keep)
	})
}

func (s *Service) issueSecret(
	ctx context.Context, v *state.View, dev *Developer, r readyKey,
	generate func(context.Context, keymanagers.Client) (keymanagers.Client, error),
) (*Key, error) {
	if err := s.mayObtainCredentials(ctx, v, dev, r); err != nil {
		return nil, err
	}
	if err := authz.CheckEffectsIn(ctx, r.key.GetTenant(), authz.Secrets); err != nil {
		return nil, err // checked before the key manager is called
	}

	var by, body string
	if idem, ok := command.KeyFrom(ctx); ok {
		by, body = hex.EncodeToString(idem.Key[:]), hex.EncodeToString(idem.Body[:])
	}

	return s.runStep(ctx, v, dev, r.manager, r.key, func(ctx context.Context) (*Key, error) {
		secrets, err := s.open(v, r.key)
		if err != nil {
			return nil, err
		}
		retry := by != "" && secrets.By == by
		if retry && secrets.Body != body {
			return nil, command.KeyReused
		}
		if retry && secrets.New != "" { // the secret already exists
			return &Key{ApplicationKey: r.key, Secret: seal.Secret(secrets.New)}, nil
		}

		if r.key, err = s.lockKey(ctx, r.key); err != nil {
			return nil, err
		}
		ctx, remainingLock := s.watchWrites(ctx)
		defer s.unlockKey(ctx, r.key, remainingLock)

		next := proto.CloneOf(r.key)
		client := keymanagers.Client{Secret: seal.Secret(secrets.New)}
		var endedOld bool
		if !secrets.isWaiting() || r.hasLeaked {
			if client = clientOf(r.app.GetName(), r.key, secrets); r.hasLeaked {
				client, endedOld, err = keymanagers.ReplaceLeakedSecret(ctx, r.connector, client)
			} else {
				client, err = generate(ctx, client)
			}
			if err != nil {
				k := s.storeCredentials(ctx, v, r.key, secrets, keymanagers.Client{Management: client.Management})
				return nil, &KeyError{r.manager.GetName(), k, err}
			}
			next.SecretExpiresAt = expiryOf(client)
			next.SecretReplacedAt = s.cfg.Now().UnixMilli()
		}

		sent := *secrets
		if r.key.GetKeyManagerId() != 0 {
			secrets.noteReplaced()
		}
		if endedOld {
			first := clientOf("", r.key, secrets)
			first.Secret = seal.Secret(*secrets.First)
			endedOld = keymanagers.IsRefused(ctx, r.connector, first)
		}

		if secrets.copyFrom(r.connector, &client); !mayKeepSecret(r.key) {
			secrets.Secret = ""
		}
		if r.key.GetKeyManagerId() != 0 {
			secrets.New = client.Secret.Reveal()
			secrets.Shown = false
			secrets.Unasked = false
			secrets.By = by
			secrets.Body = body
			secrets.EndedOld = endedOld
		}

		if err := s.sealSecrets(v, next, secrets); err != nil {
			return nil, err
		}
		next.Until = remainingLock()
		stored, err := s.storeKey(ctx, next, r.key.GetGeneration())
		if err != nil {
			s.storeCredentials(ctx, v, r.key, &sent, keymanagers.Client{Management: client.Management})
			return nil, err
		}
		return &Key{ApplicationKey: stored, Secret: client.Secret}, nil
	})
}

// ListSecrets lists the client secrets of an application's OAuth client, without their values. The client's
// key manager must support multiple secrets.
func (s *Service) ListSecrets(
	ctx context.Context, v *state.View, dev *Developer, application, id string,
) ([]keymanagers.SecretInfo, error) {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	all, err := r.keeper.ListSecrets(ctx, r.client)
	if err != nil {
		return nil, &KeyError{r.manager.GetName(), nil, err}
	}
	return all, nil
}

// DropSecret revokes one client secret of an application's OAuth client. id is the ID of the application key
// that represents the client. secret is the secret's ID, not its value. The previous secret may stay valid for keep.
func (s *Service) DropSecret(ctx context.Context, v *state.View, dev *Developer, application, id, secret string, keep time.Duration) error {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return err
	}
	if err := mayManage(dev, r.manager, r.key); err != nil {
		return err
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Secrets); err != nil {
		return err
	}
	locked, err := s.lockKey(ctx, r.key)
	if err != nil {
		return err
	}
	ctx, remainingLock := s.watchWrites(ctx)
	defer s.unlockKey(ctx, locked, remainingLock)
	if err := r.keeper.DropSecret(ctx, r.client, secret, keep); err != nil {
		return &KeyError{r.manager.GetName(), nil, err}
	}
	return nil
}

// EndLeakedSecrets ends the previous secret of a key, and revokes the tokens of all its secrets but the current one.
func (s *Service) EndLeakedSecrets(ctx context.Context, v *state.View, dev *Developer, application, id string) (command.Result, error) {
	r, err := s.secretKeeperFor(v, dev, application, id)
	if err != nil {
		return command.Result{}, err
	}
	if err := mayManage(dev, r.manager, r.key); err != nil {
		return command.Result{}, err
	}
	if err := authz.CheckEffectsIn(ctx, dev.Tenant, authz.Secrets); err != nil {
		return command.Result{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	result, err := r.keeper.EndLeakedSecrets(ctx, r.client)
	switch {
	case errors.Is(err, clients.ErrNotRotated):
		return result, &Refused{CodeConflict, err.Error()}
	case err != nil:
		return result, &KeyError{r.manager.GetName(), nil, err}
	}
	return result, nil
}

// multiSecretKey is an application key whose OAuth client can have several secrets at once.
type multiSecretKey struct {
	readyKey
	keeper keymanagers.SecretKeeper
	client keymanagers.Client
}

func (s *Service) secretKeeperFor(v *state.View, dev *Developer, application, id string) (*multiSecretKey, error) {
	r, err := s.loadReadyKey(v, dev, application, id)
	if err != nil {
		return nil, err
	}
	keeper, ok := r.connector.(keymanagers.SecretKeeper)
	if !ok {
		return nil, s.unsupportedError(r.manager, "store several secrets for a client")
	}
	secrets, err := s.open(v, r.key)
	if err != nil {
		return nil, err
	}
	return &multiSecretKey{r, keeper, clientOf(r.app.GetName(), r.key, secrets)}, nil
}
