package importer

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/keyraft/keyraft/identity"
	"github.com/keyraft/keyraft/internal/wording"
	"github.com/keyraft/keyraft/sdk/admin"
)

// holder is a user or a client of the tenant.
type holder struct {
	ID, Username   string
	ClientID       string `json:"client_id"`
	Enabled        bool
	SelfRegistered bool   `json:"self_registered"`
	SCIMSource     string `json:"scim_source"`
	UserStore      string `json:"user_store"`
}

// NoteGone reports the users and clients that an earlier import has created, and that still work although this export lacks
// them. server names the export, and kinds are those of the two that it covers. Call it after all rows were imported.
func (m *Importer) NoteGone(ctx context.Context, server string, kinds ...string) error {
	found := 0
	for _, results := range m.count {
		found += results[ResultExists] + results[ResultDiffers]
	}
	if found == 0 { // the first import of its source
		return nil
	}

	for _, kind := range kinds {
		holders, err := m.listHolders(ctx, kind)
		if err != nil {
			return err
		}

		for _, h := range holders {
			if err := m.noteIfGone(ctx, server, kind, h); err != nil {
				return err
			}
		}
	}
	return nil
}

// listHolders returns the users or clients that an earlier import may have created.
func (m *Importer) listHolders(ctx context.Context, kind string) ([]holder, error) {
	if kind == KindUser {
		if err := m.readEarlierUsers(ctx); err != nil || m.earlier.all != nil {
			return m.earlier.all, err
		}
	}
	return listAll[holder](ctx, m, collectionOf(kind), url.Values{})
}

func (m *Importer) noteIfGone(ctx context.Context, server, kind string, h holder) error {
	name, key, command := h.ClientID, h.ClientID, "keyraft client disable "+wording.ShellWord(h.ClientID)
	if kind == KindUser {
		name, key, command = h.Username, identity.ImportKey(h.ID, h.Username), "keyraft user disable "+wording.ShellWord("@"+h.Username)
	}
	if !h.Enabled || h.SelfRegistered || h.SCIMSource != "" || h.UserStore != "" || m.exported[[2]string{kind, key}] {
		return nil
	}

	// With a body that is no record, a creation only tells whether its name has been used.
	_, err := m.Send(ctx, admin.Request{Method: http.MethodPost, Path: collectionOf(kind), Query: onceQuery(key), Body: []any{}})
	if wasCreatedBefore(err) {
		m.NoteKeptAccess(server, "the "+kind+" "+name, "all its access", command)
		return nil
	}
	if isRowError(err) {
		return nil
	}
	return err
}

func wasCreatedBefore(err error) bool {
	refusal, ok := errors.AsType[*admin.Error](err)
	return ok && refusal.Problem.Code == "exists" && refusal.Problem.Field == "once"
}
