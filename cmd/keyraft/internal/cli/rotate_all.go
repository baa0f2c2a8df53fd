package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
)

// settleTimeout limits the wait for a rotation that the leader finishes in the background.
const settleTimeout = 2 * time.Minute

// fullRotation is one run of "keyraft operator key rotate-all".
type fullRotation struct {
	*api
	dryRun   bool
	tokenOut string
	timeout  string // for the gateways' confirmation
	since    int64  // Unix seconds; a key that was created since is not replaced again
	tenants  []string

	Steps  []stepResult `json:"steps"`
	Resume string       `json:"resume_with,omitempty"`
	ToDo   []string     `json:"left_to_you"`
}

// rotationStep replaces one kind of key.
type rotationStep struct {
	name string
	// isDone reports whether an earlier run has done it. If it is nil, the step runs every time.
	isDone func(ctx context.Context) (bool, error)
	run    func(ctx context.Context) error
}

type stepResult struct {
	Step    string `json:"step"`
	Outcome string `json:"outcome"` // done, done before, planned or failed
	Error   string `json:"error,omitempty"`
}

func newRotateAllCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	var since string
	r := &fullRotation{}
	cmd := &cobra.Command{
		Use:   "rotate-all",
		Short: "Replace every key after a break-in, and list what is left to you",
		Long: `Replace every key that an intruder on a node may have: the CA, the signing and SAML keys of
all tenants, the cluster keys and the gossip keys, and with --token-out all admin tokens. If
the nodes have a new sealing key, it first encrypts everything anew. At the end it lists what
only you can do.

First remove the compromised node with 'keyraft operator remove', or it learns the new keys.
With the setting peers, also take it off that list and replace the join secret, or it joins again.
Clients will need new tokens, and users must sign in again.

The command is safe to repeat. To go on after an interruption without replacing any key
twice, give the --since that it prints at the start.`,
		Example: "  keyraft operator key rotate-all --dry-run\n  keyraft operator key rotate-all --token-out admin.token",
		Args:    requireArgs(),
		RunE: dial.forCluster().withAPI(func(cmd *cobra.Command, api *api, _ []string) (err error) {
			r.api = api
			if r.timeout, err = parseWaitFlags("gateways", r.timeout); err != nil {
				return err
			}
			if cmd.Flags().Changed("token-out") && r.tokenOut == "" {
				return usage.Errorf("--token-out is empty; name the file for the new admin token")
			}
			if cmd.Flags().Changed("since") {
				at, err := time.Parse(time.RFC3339, since)
				if err != nil {
					return usage.Errorf("--since needs the time that the interrupted run has printed, such as 2030-01-31T12:00:00Z")
				}
				r.since = at.Unix()
			}
			return r.runAll(cmd.Context(), func(warning string) error { return prompt.confirm(io, warning) })
		}),
	}
	prompt.add(cmd)
	fl := cmd.Flags()
	fl.BoolVar(&r.dryRun, "dry-run", false, "list the steps and what is left to you, and change nothing")
	fl.StringVar(&r.tokenOut, "token-out", "", "write a new admin token to this `file`, and delete all other admin tokens, also those of tenants")
	fl.StringVar(&since, "since", "", "go on with the run that began at this `time`: keep the keys that were created since")
	fl.StringVar(&r.timeout, "timeout", "5s", "how long to wait for the gateways to confirm each tenant's new keys")
	return cmd
}

func (r *fullRotation) runAll(ctx context.Context, confirm func(warning string) error) error {
	members, err := r.checkMembers(ctx)
	if err != nil {
		return err
	}
	steps, err := r.plan(ctx)
	if err != nil {
		return err
	}
	if !r.dryRun {
		warning := "This replaces all keys of the cluster with the members " + oneLine(strings.Join(members, ", ")) +
			". None of them may be compromised. Clients will need new tokens, and users must sign in again."
		if r.tokenOut != "" {
			warning += " All present admin tokens end."
		}
		if err := confirm(warning); err != nil {
			return err
		}
		if err := r.announce(ctx); err != nil {
			return err
		}
	}
	failed := 0
	for _, step := range steps {
		result := r.runStep(ctx, step)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if r.Steps = append(r.Steps, result); result.Error != "" {
			failed++
		}
		if err := r.print(strings.TrimSuffix(fmt.Sprintf("%-12s %s: %s", result.Outcome, result.Step, result.Error), ": ")); err != nil {
			return err
		}
	}
	if err := r.printRest(ctx); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%d of %d steps have failed; mend the cause, and repeat the command %s", failed, len(steps), r.Resume)
}

// checkMembers returns the IDs of all members. A stolen node that was only switched off must not stay one.
func (r *fullRotation) checkMembers(ctx context.Context) (ids []string, err error) {
	members, err := listAs[admin.Member](ctx, r.api, admin.ListMembers(nil))
	for _, m := range members {
		if m.State == "unreachable" || m.State == "joining" {
			return nil, fmt.Errorf("the member %s does not answer, so nothing was changed; start it, or run 'keyraft operator remove %[1]s'. "+
				"If forged tokens cannot wait, run 'keyraft operator key rotate --emergency' now", m.ID)
		}
		ids = append(ids, m.ID)
	}
	return ids, err
}

// announce says how to resume the run. Keys are dated in whole seconds, so a new run begins with the node's next second.
func (r *fullRotation) announce(ctx context.Context) error {
	var status struct {
		Clock int64 `json:"clock_ms"`
	}
	if err := r.sendAs(ctx, admin.ClusterStatus(), &status); err != nil {
		return err
	}
	began := r.since
	if began == 0 {
		began = status.Clock/1000 + 1
		time.Sleep(time.Duration(began*1000-status.Clock) * time.Millisecond)
	}
	r.Resume = "with --since " + time.Unix(began, 0).UTC().Format(time.RFC3339)
	if r.tokenOut != "" {
		r.Resume += ", and with the admin token in " + r.tokenOut + " once that is written"
	}
	r.io.warn("If this is interrupted, repeat it " + r.Resume + ".")
	return nil
}

func (r *fullRotation) runStep(ctx context.Context, step rotationStep) stepResult {
	var isDone bool
	var err error
	if r.since != 0 && step.isDone != nil {
		isDone, err = step.isDone(ctx)
	}
	if err == nil && !isDone && !r.dryRun {
		err = step.run(ctx)
	}
	switch {
	case err != nil:
		return stepResult{step.name, "failed", err.Error()}
	case isDone:
		return stepResult{Step: step.name, Outcome: "done before"}
	case r.dryRun:
		return stepResult{Step: step.name, Outcome: "planned"}
	}
	return stepResult{Step: step.name, Outcome: "done"}
}

// plan returns the steps. The first ones shut the intruder out, so that he can neither learn nor undo the later ones.
func (r *fullRotation) plan(ctx context.Context) (steps []rotationStep, err error) {
	if r.tenants, err = r.listTenants(ctx); err != nil {
		return nil, err
	}
	if r.tokenOut != "" {
		steps = append(steps, rotationStep{name: "replace all admin tokens", run: r.replaceAdminTokens})
	}
	steps = append(steps, rotationStep{name: "encrypt everything with the nodes' first sealing key", run: r.reseal})
	steps = append(steps, r.clusterKeyStep("replace the cluster CA", "ca", 1, admin.RotateClusterKey("ca", admin.RotateClusterKeyJSONBody{})))
	for _, tenant := range r.tenants {
		steps = append(steps, r.signingKeyStep(tenant))
	}
	for _, name := range []string{"code", "nonce", "hash", "tag"} {
		body := admin.RotateClusterKeyJSONBody{Emergency: slices.Contains(flagsOfRotations[name], "emergency")}
		steps = append(steps, r.clusterKeyStep("replace the cluster key "+name, name, 1, admin.RotateClusterKey(name, body)))
	}
	gossip := func(pool string) admin.Operation {
		return admin.RotateGossipKeys(admin.RotateGossipRequest{Pool: pool})
	}
	return append(steps, r.clusterKeyStep("replace the nodes' gossip key", "gossip", 1, gossip("nodes")),
		r.clusterKeyStep("replace the gateways' gossip key", "gateway-gossip", 2, gossip("gateways")), // the previous one stays valid
	), nil
}

func (r *fullRotation) listTenants(ctx context.Context) (ids []string, err error) {
	tenants, err := listAs[struct{ ID, State string }](ctx, r.api, admin.ListTenants(nil))
	for _, t := range tenants {
		if t.State != "deleting" {
			ids = append(ids, t.ID)
		}
	}
	return ids, err
}

// replaceAdminTokens stores the new token before it deletes any, so that no interruption locks the operator out.
func (r *fullRotation) replaceAdminTokens(ctx context.Context) error {
	var fresh struct{ ID, Token string }
	if err := r.sendAs(ctx, admin.CreateOperatorToken(admin.TenantTokenRequest{Name: "after rotate-all"}), &fresh); err != nil {
		return err
	}
	if err := writeSecretFile(r.tokenOut, fresh.Token); err != nil {
		_, errDelete := r.send(ctx, admin.DeleteOperatorToken(fresh.ID))
		return errors.Join(err, errDelete)
	}
	r.token = newSecret(fresh.Token)
	if err := r.deleteTokens(ctx, fresh.ID, admin.ListOperatorTokens(nil), func(id string) admin.Operation {
		return admin.DeleteOperatorToken(id)
	}); err != nil {
		return err
	}
	for _, tenant := range r.tenants {
		if err := r.deleteTokens(ctx, "", admin.ListTenantTokens(tenant, nil), func(id string) admin.Operation {
			return admin.DeleteTenantToken(tenant, id)
		}); err != nil {
			return err
		}
	}
	return nil
}

// deleteTokens deletes all listed tokens but keep. It looks again, because an intruder may create more meanwhile.
func (r *fullRotation) deleteTokens(ctx context.Context, keep string, list admin.Operation, remove func(id string) admin.Operation) error {
	const rounds = 5
	for range rounds {
		tokens, err := listAs[namedRecord](ctx, r.api, list)
		if tokens = slices.DeleteFunc(tokens, func(t namedRecord) bool { return t.ID == keep }); err != nil || len(tokens) == 0 {
			return err
		}
		for _, t := range tokens {
			if _, err := r.send(ctx, remove(t.ID)); err != nil && codeOf(err) != "not_found" {
				return err
			}
		}
	}
	return errors.New("somebody keeps creating admin tokens; 'keyraft audit' shows who")
}

func (r *fullRotation) reseal(ctx context.Context) error {
	answer, err := r.send(ctx, admin.ResealKeys())
	if err != nil {
		return err
	}
	return checkResealed(answer)
}

// signingKeyStep fails unless every gateway confirms. The keys are replaced all the same, so a repetition goes on.
func (r *fullRotation) signingKeyStep(tenant string) rotationStep {
	return rotationStep{
		name: "replace the signing and SAML keys of the tenant " + tenant,
		isDone: func(ctx context.Context) (bool, error) {
			keys, err := listAs[datedKey](ctx, r.inTenant(tenant), admin.ListKeys(nil))
			isOld := func(k datedKey) bool { return k.State != "revoked" && k.CreatedAt < r.since }
			return len(keys) > 0 && !slices.ContainsFunc(keys, isOld), err
		},
		run: func(ctx context.Context) error {
			rotate := admin.RotateKey(&admin.RotateKeyParams{Wait: "gateways", Timeout: r.timeout}, admin.RotateKeyRequest{Emergency: new(true)})
			var receipt admin.Revocation
			if err := r.inTenant(tenant).sendAs(ctx, rotate, &receipt); err != nil || receipt.Complete != nil && *receipt.Complete {
				return err
			}
			return fmt.Errorf("they are replaced, but not every gateway has confirmed it; see 'keyraft token receipt --tenant %s'", tenant)
		},
	}
}

// datedKey holds the fields that the lists of all kinds of keys share.
type datedKey struct {
	Name, State string
	CreatedAt   int64 `json:"created_at"`
}

// clusterKeyStep sends rotate the given number of times, and waits until the cluster has finished each rotation.
func (r *fullRotation) clusterKeyStep(title, name string, times int, rotate admin.Operation) rotationStep {
	return rotationStep{
		name: title,
		isDone: func(ctx context.Context) (bool, error) {
			versions, err := r.awaitSettled(ctx, name)
			return len(versions) > times && versions[len(versions)-times].CreatedAt >= r.since, err
		},
		run: func(ctx context.Context) error {
			_, err := r.awaitSettled(ctx, name) // an interrupted run may have begun a rotation
			for i := 0; i < times && err == nil; i++ {
				if _, err = r.send(ctx, rotate); err == nil {
					_, err = r.awaitSettled(ctx, name)
				}
			}
			return err
		},
	}
}

// awaitSettled returns the versions of a cluster key, oldest first, once no rotation of it is running.
func (r *fullRotation) awaitSettled(ctx context.Context, name string) ([]datedKey, error) {
	isUnsettled := func(k datedKey) bool { return k.State == "next" || k.State == "accepted" && name == "ca" }
	for deadline := time.Now().Add(settleTimeout); time.Now().Before(deadline); {
		keys, err := listAs[datedKey](ctx, r.api, admin.ListClusterKeys(nil))
		keys = slices.DeleteFunc(keys, func(k datedKey) bool { return k.Name != name })
		if err != nil || !slices.ContainsFunc(keys, isUnsettled) {
			return keys, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(250 * time.Millisecond):
		}
	}
	return nil, errors.New("the rotation waits for a member; the leader's log names it")
}

// inTenant returns a client for the paths of a tenant.
func (a *api) inTenant(tenant string) *api {
	other := *a
	if other.prefix = ""; tenant != "default" {
		other.prefix = "/t/" + url.PathEscape(tenant)
	}
	return &other
}

// sendAs sends a request and decodes its response.
func (a *api) sendAs(ctx context.Context, op admin.Operation, into any) error {
	answer, err := a.send(ctx, op)
	if err == nil && json.Unmarshal(answer, into) != nil {
		return fmt.Errorf("the response from %s can't be read; is it a Keyraft node?", a.currentNode())
	}
	return err
}

// listAs returns all items of a list.
func listAs[T any](ctx context.Context, a *api, op admin.Operation) ([]T, error) {
	items, err := a.list(ctx, op, 0)
	all := make([]T, len(items))
	for i, item := range items {
		if err := json.Unmarshal(item, &all[i]); err != nil {
			return nil, fmt.Errorf("a list from %s can't be read: %w", a.currentNode(), err)
		}
	}
	return all, err
}
