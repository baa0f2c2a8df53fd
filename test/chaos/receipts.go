//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/keyraft/keyraft/tools/proc"
)

// This file holds the faults and requests for I9: after a complete receipt, no gateway accepts the token.

const (
	revocationsPath = "/admin/v1/revocations"
	gatewaysPath    = "/admin/v1/gateways/"
)

// checksReceipts is false if the round makes the cluster forget its writes.
func (r *round) checksReceipts() bool { return !r.schedule.has("forget") }

// revokeWithReceipt revokes a token, and asks the gateway about it before and afterwards.
func (w *workload) revokeWithReceipt(ctx context.Context, m *member, t *token) proc.Receipt {
	w.validate(ctx, t)
	receipt := w.revoke(ctx, m, t, revocationsPath+"?wait=gateways&timeout=500ms")
	w.validate(ctx, t)
	if !receipt.Complete {
		w.writeOffDead(ctx, m, receipt)
	}
	return receipt
}

// requireReceipt keeps a cluster whose receipts are never complete from passing I9.
func (w *workload) requireReceipt(ctx context.Context) error {
	if !w.checksReceipts() {
		return nil
	}
	m := w.pickNodeExcept(nil)
	t := w.issue(ctx, m, w.jwt)
	if t == nil {
		return errors.New("no token was issued")
	}
	if receipt := w.revokeWithReceipt(ctx, m, t); !receipt.Complete {
		return fmt.Errorf("the receipt is %+v", receipt)
	}
	return nil
}

// writeOffDead writes off the processes that a receipt misses and whose successor has synced, as an operator
// would.
func (r *round) writeOffDead(ctx context.Context, m *member, receipt proc.Receipt) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var running struct {
		Instance string `json:"instance"`
		HeadAge  int64  `json:"head_age_ms"`
	}
	if r.gateway.api.Call(ctx, http.MethodGet, "/status", nil, &running) != nil || running.HeadAge < 0 {
		return
	}
	for _, line := range receipt.Receipt {
		if line.OK || line.Instance == running.Instance {
			continue
		}
		for _, c := range r.listCredentials() {
			_ = m.api.Call(ctx, http.MethodDelete, gatewaysPath+c.ID+"/instances/"+line.Instance, nil, nil) // the next receipt shows a failure
		}
	}
}

func (r *round) credentialFile() string { return filepath.Join(r.dir, "gateway.credential") }

func (r *round) listCredentials() []proc.GatewayCredential {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.credentials)
}

func (r *round) lastCredential() proc.GatewayCredential {
	all := r.listCredentials()
	return all[len(all)-1]
}

// registerGateway gives the gateway a new credential, which it reads when its old one is refused.
func (r *round) registerGateway(ctx context.Context, m *member) error {
	credential, err := m.api.RegisterGateway(ctx, "chaos-"+rand.Text())
	if err != nil {
		return err
	}
	r.addSecret("the gateway's credential", credential.Credential)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.credentials = append(r.credentials, credential)
	return os.WriteFile(r.credentialFile(), []byte(credential.Credential+"\n"), 0o600)
}

func (r *round) cutOffGateway() (end func() bool) {
	gateway := []*member{r.gateway}
	return r.network.apply(&rule{links: append(linksBetween(gateway, r.nodes), linksBetween(r.nodes, gateway)...)})
}

// hideGateway restarts nodes while the gateway is cut off.
func (r *round) hideGateway(ctx context.Context, f fault) bool {
	end := r.cutOffGateway()
	killed := r.kill(ctx, fault{Kind: f.Kind, Node: f.Node})
	sleep(ctx, 2*time.Second+f.duration()) // receipts need a leader
	return end() && killed
}

// killGateway kills the gateway. Its successor reaches no node at first.
func (r *round) killGateway(ctx context.Context, f fault) bool {
	end := r.cutOffGateway()
	killed := r.kill(ctx, fault{Kind: f.Kind, Node: targetGateway})
	sleep(ctx, f.duration())
	return end() && killed
}

// restoreGateway is like killGateway, but the successor starts from a backup of the cache file.
func (r *round) restoreGateway(ctx context.Context, f fault) bool {
	backup, err := os.ReadFile(r.gatewayCache())
	if err != nil {
		return false
	}
	sleep(ctx, f.duration())
	end := r.cutOffGateway()
	f.Node = targetGateway
	restored := r.onProcesses(ctx, f, func(m *member, _ *proc.Process) bool {
		return r.endProcess(m) && os.WriteFile(r.gatewayCache(), backup, 0o600) == nil
	})
	sleep(ctx, f.duration())
	return end() && restored
}

// deleteGateway deletes the gateway's credential, and gives it a new one at the end of the fault.
func (r *round) deleteGateway(ctx context.Context, f fault) bool {
	ctx, cancel := context.WithTimeout(ctx, patience+faultWindow*time.Millisecond)
	defer cancel()
	deleted := r.pickNodeExcept(nil).api.Call(ctx, http.MethodDelete, gatewaysPath+r.lastCredential().ID, nil, nil) == nil
	sleep(ctx, f.duration())
	if err := retry(ctx, func(ctx context.Context) error { return r.registerGateway(ctx, r.pickNodeExcept(nil)) }); err != nil {
		r.violate(invariantRecovery, "the gateway gets no new credential: %v", err)
	}
	return deleted
}
