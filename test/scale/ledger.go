package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// ledger makes writes whose fate is known: it creates clients until the backup, and from then on disables them, which no restore undoes.
type ledger struct {
	isClosed          atomic.Bool
	created, disabled []string // acknowledged
}

// keep writes at each of the nodes in turn, until ctx ends.
func (l *ledger) keep(ctx context.Context, nodes []proc.API) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		at := nodes[n%len(nodes)]
		switch id := fmt.Sprint("ledger-", n); {
		case !l.isClosed.Load():
			if _, err := at.CreateClient(ctx, map[string]any{"client_id": id}); err == nil {
				l.created = append(l.created, id)
			}
		case len(l.disabled) < len(l.created):
			id = l.created[len(l.disabled)]
			if at.Call(ctx, http.MethodPatch, "/admin/v1/clients/"+id, map[string]bool{"enabled": false}, nil) == nil {
				l.disabled = append(l.disabled, id)
			}
		}
		<-ticker.C
	}
}

// check returns an error if a node lacks an acknowledged write. Call it after keep has returned.
func (l *ledger) check(ctx context.Context, at proc.API) error {
	clients, err := proc.List[struct {
		ID      string `json:"client_id"`
		Enabled bool   `json:"enabled"`
	}](ctx, at, "/admin/v1/clients")
	if err != nil {
		return err
	}
	isEnabled := map[string]bool{}
	for _, c := range clients {
		isEnabled[c.ID] = c.Enabled
	}

	if len(l.disabled) == 0 {
		return errors.New("no write was acknowledged after the backup")
	}
	for i, id := range l.created {
		if enabled, exists := isEnabled[id]; !exists || enabled && i < len(l.disabled) {
			return fmt.Errorf("an acknowledged write of the client %s is lost at %s", id, at)
		}
	}
	return nil
}
