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
	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
)

// settleTimeout limits the wait for a rotation that the leader finishes in the background.
const settleTimeout = 2 * time.Minute

// fullRotation is one run of "keyraft operator key rotate-all".
type fullRotation struct {
	*api
	dryRun   bool
	tokenOut string
	timeout  string   // for the gateways' confirmation
	members  []string // each with its address
	tenants  []string
	tokenIDs []string // of the admin tokens that the run has created

	Steps  []stepResult       `json:"steps"`
	Others []admin.AuditEntry `json:"changes_by_others,omitempty"`
	ToDo   []string           `json:"left_to_you"`
}

// rotationStep replaces one kind of key.
type rotationStep struct {
	name string
	run  func(ctx context.Context) error
}

type stepResult struct {
	Step    string `json:"step"`
	Outcome string `json:"outcome"` // done, planned or failed
	Error   string `json:"error,omitempty"`
}

func newRotateAllCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	r := &fullRotation{}
	cmd := &cobra.Command{
		Use:   "rotate-all",
		Short: "Replace every key after a break-in, and list what is left to you",
		Long: `Replace every key that an intruder on a node may have: the CA, the signing and SAML keys of
all tenants, the cluster keys and the gossip keys, and with --token-out all admin tokens. End
all sessions, tokens and API keys that Keyraft has issued. If the nodes have a new sealing
key, it first encrypts everything anew. At the end it lists what only you can do.

First remove the compromised node with 'keyraft operator remove', or it learns the new keys.
With the setting peers, also take it off that list and replace the join secret, or it joins again.

The command fails if anybody else has changed something meanwhile, and lists those changes.
After a failure or an interruption, repeat it: an old key may have exposed a new one.`,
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
			if r.tokenOut == "" && api.token.isAccessToken() {
				return usage.Errorf("the run would end the access token that it uses; add --token-out, or use an admin token")
			}
			if to, err := io.findOutFile(r.tokenOut); err == nil { // the step that writes it reports the error
				r.out = to.yield(r.out, io)
			}
			return r.runAll(cmd.Context(), func(warning string) error { return prompt.confirm(io, warning) })
		}),
	}
	prompt.add(cmd)
	fl := cmd.Flags()
	fl.BoolVar(&r.dryRun, "dry-run", false, "list the steps and what is left to you, and change nothing")
	fl.StringVar(&r.tokenOut, "token-out", "", "write a new admin token to this `file`, and delete all other admin tokens, also those of tenants")
	fl.StringVar(&r.timeout, "timeout", "5s", "how long to wait for the gateways to confirm each step of a tenant")
	return cmd
}

func (r *fullRotation) runAll(ctx context.Context, confirm func(warning string) error) error {
	var start admin.AuditFeed
	if err := r.sendAs(ctx, admin.ReadClusterAuditFeed(&admin.ReadClusterAuditFeedParams{After: "now"}), &start); err != nil {
		return err
	}
	// After start, so that a new member or tenant is either listed or noticed.
	if err := r.checkMembers(ctx); err != nil {
		return err
	}

	steps, err := r.plan(ctx)
	if err != nil {
		return err
	}
	if !r.dryRun {
		warning := "This replaces all keys of the cluster with the members " + oneLine(strings.Join(r.members, ", ")) +
			". None of them may be compromised. All API keys end, clients will need new tokens, and users must sign in again."
		if r.tokenOut != "" {
			warning += " All present admin tokens end."
		}
		if err := confirm(warning); err != nil {
			return err
		}
	}

	steps = append(steps, rotationStep{"check that nobody else has changed anything meanwhile", func(ctx context.Context) error {
		return r.checkAudit(ctx, start.Position)
	}})
	failed := 0
	for _, step := range steps {
		result := r.runStep(ctx, step)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		r.Steps = append(r.Steps, result)
		if result.Error != "" {
			failed++
		}
		if err := r.print(strings.TrimSuffix(fmt.Sprintf("%-12s %s: %s", result.Outcome, result.Step, result.Error), ": ")); err != nil {
			return err
		}
	}

	if err := r.printRest(ctx); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%d of %d steps have failed; mend the cause, and repeat the command", failed, len(steps))
}

// checkMembers lists the members, which all get the new keys. A stolen node that was only switched off must not stay one.
func (r *fullRotation) checkMembers(ctx context.Context) error {
	members, err := listAs[admin.Member](ctx, r.api, admin.ListMembers(nil))
	for _, m := range members {
		if m.State == "unreachable" || m.State == "joining" {
			return fmt.Errorf("the member %s does not answer, so nothing was changed; start it, or run 'keyraft operator remove %[1]s'. "+
				"If forged tokens cannot wait, run 'keyraft operator key rotate --emergency' now", m.ID)
		}
		r.members = append(r.members, m.ID+" at "+m.ClusterAddr)
	}
	return err
}

func (r *fullRotation) runStep(ctx context.Context, step rotationStep) stepResult {
	if r.dryRun {
		return stepResult{Step: step.name, Outcome: "planned"}
	}
	if err := step.run(ctx); err != nil {
		return stepResult{step.name, "failed", err.Error()}
	}
	return stepResult{Step: step.name, Outcome: "done"}
}

// plan returns the steps. A credential goes after those that can create it: the key code gets tokens signed, a signed token
// creates admin tokens, and those create join tokens. An admin token or a member can get all of them, so these go first and last.
func (r *fullRotation) plan(ctx context.Context) (steps []rotationStep, err error) {
	if r.tenants, err = r.listTenants(ctx); err != nil {
		return nil, err
	}

	replaceAdminTokens := func(title string) {
		if r.tokenOut != "" {
			steps = append(steps, rotationStep{title, r.replaceAdminTokens})
		}
	}
	rotateCA := admin.RotateClusterKey("ca", admin.RotateClusterKeyJSONBody{})
	replaceAdminTokens("replace all admin tokens")
	steps = append(steps, rotationStep{"encrypt everything with the nodes' first sealing key", r.reseal},
		r.clusterKeyStep("replace the cluster CA", "ca", 1, rotateCA))
	for _, name := range []string{"code", "nonce", "hash", "tag"} {
		rotate := admin.RotateClusterKey(name, admin.RotateClusterKeyJSONBody{Emergency: true})
		steps = append(steps, r.clusterKeyStep("replace the cluster key "+name, name, 1, rotate))
	}

	rotate := admin.RotateKey(&admin.RotateKeyParams{Wait: "gateways", Timeout: r.timeout}, admin.RotateKeyRequest{Emergency: new(true)})
	revoke := admin.CreateRevocation(&admin.CreateRevocationParams{Wait: "gateways", Timeout: r.timeout},
		admin.RevocationRequest{All: new(true), KeyManager: match.Resident})
	for _, tenant := range r.tenants {
		steps = append(steps, r.tenantStep("replace the signing and SAML keys", tenant, rotate),
			r.tenantStep("end all sessions, tokens and API keys", tenant, revoke))
	}

	replaceAdminTokens("replace all admin tokens again")
	gossip := func(pool string) admin.Operation {
		return admin.RotateGossipKeys(admin.RotateGossipRequest{Pool: pool})
	}
	return append(steps, r.clusterKeyStep("replace the cluster CA again, which ends all join tokens", "ca", 1, rotateCA),
		r.clusterKeyStep("replace the nodes' gossip key", "gossip", 1, gossip("nodes")),
		r.clusterKeyStep("replace the gateways' gossip key", "gateway-gossip", 2, gossip("gateways")), // the previous one stays valid
	), nil
}

// listTenants puts the tenant default first, because its tokens may administer the others.
func (r *fullRotation) listTenants(ctx context.Context) (ids []string, err error) {
	tenants, err := listAs[struct{ ID, State string }](ctx, r.api, admin.ListTenants(nil))
	for _, t := range tenants {
		if t.ID == "default" {
			ids = slices.Insert(ids, 0, t.ID)
		} else if t.State != "deleting" {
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
	if err := r.writeSecretFile(r.tokenOut, fresh.Token); err != nil {
		_, errDelete := r.send(ctx, admin.DeleteOperatorToken(fresh.ID))
		return errors.Join(err, errDelete)
	}

	r.login = nil
	r.token = newSecret(fresh.Token)
	r.tokenIDs = append(r.tokenIDs, fresh.ID)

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

// tenantStep sends a request that answers with a receipt, and fails unless that is complete.
func (r *fullRotation) tenantStep(title, tenant string, op admin.Operation) rotationStep {
	return rotationStep{title + " of the tenant " + tenant, func(ctx context.Context) error {
		var receipt admin.Revocation
		if err := r.inTenant(tenant).sendAs(ctx, op, &receipt); err != nil || receipt.Complete != nil && *receipt.Complete {
			return err
		}
		return fmt.Errorf("it is done, but not every gateway has confirmed it; see 'keyraft token receipt --tenant %s'", tenant)
	}}
}

// checkAudit fails if the audit logs show a change after the position that is not the run's. The intruder's keys work until
// their step, and no rotation undoes what he has made with them.
func (r *fullRotation) checkAudit(ctx context.Context, position string) error {
	var entries []admin.AuditEntry
	for page := (admin.AuditFeed{Position: position, More: true}); page.More; {
		read := admin.ReadClusterAuditFeed(&admin.ReadClusterAuditFeedParams{After: page.Position, Limit: 1000})
		page = admin.AuditFeed{}
		if err := r.sendAs(ctx, read, &page); err != nil {
			return err
		}
		if page.Missed > 0 {
			return errors.New("rows of the audit log have been deleted with their tenant")
		}
		entries = append(entries, page.Items...)
	}
	if r.Others = findChangesByOthers(entries, r.tokenIDs); len(r.Others) > 0 {
		return fmt.Errorf("others have made changes (%d); undo those that may be the intruder's", len(r.Others))
	}
	return nil
}

// findChangesByOthers leaves out the rows of the run and of the server itself, and those that give no lasting access.
func findChangesByOthers(entries []admin.AuditEntry, tokenIDs []string) []admin.AuditEntry {
	actors := []string{"keyraft"}
	for _, id := range tokenIDs {
		actors = append(actors, "token "+id)
	}
	// Without a new token, the run is known by its rotations. If somebody else's comes first, the run's own rows fail the check.
	isRotation := func(e admin.AuditEntry) bool { return e.Row.Action == "rotate" && e.Row.Kind == "cluster key" }
	if i := slices.IndexFunc(entries, isRotation); i >= 0 && len(tokenIDs) == 0 {
		actors = append(actors, entries[i].Row.Actor)
	}
	return slices.DeleteFunc(entries, func(e admin.AuditEntry) bool {
		createsOwnToken := e.Row.Action == "create" && e.Row.Kind == "admin token" && slices.Contains(tokenIDs, e.Row.Target)
		givesNothing := slices.Contains([]string{"accept", "refuse", "lock", "reuse", "revoke"}, e.Row.Action)
		return createsOwnToken || givesNothing || slices.Contains(actors, e.Row.Actor)
	})
}

// keyVersion is one version of a cluster key.
type keyVersion struct{ Name, State string }

// clusterKeyStep sends rotate the given number of times, and waits until the cluster has finished each rotation.
func (r *fullRotation) clusterKeyStep(title, name string, times int, rotate admin.Operation) rotationStep {
	return rotationStep{
		name: title,
		run: func(ctx context.Context) error {
			if err := r.awaitSettled(ctx, name); err != nil { // an interrupted run may have begun a rotation
				return err
			}
			for range times {
				if _, err := r.send(ctx, rotate); err != nil {
					return err
				}
				if err := r.awaitSettled(ctx, name); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// awaitSettled waits until no rotation of a cluster key is running.
func (r *fullRotation) awaitSettled(ctx context.Context, name string) error {
	isUnsettled := func(k keyVersion) bool { return k.State == "next" || k.State == "accepted" && name == "ca" }
	for deadline := time.Now().Add(settleTimeout); time.Now().Before(deadline); {
		keys, err := listAs[keyVersion](ctx, r.api, admin.ListClusterKeys(nil))
		keys = slices.DeleteFunc(keys, func(k keyVersion) bool { return k.Name != name })
		if err != nil || !slices.ContainsFunc(keys, isUnsettled) {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(250 * time.Millisecond):
		}
	}
	return errors.New("the rotation waits for a member; the leader's log names it")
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
	if err != nil {
		return err
	}
	if json.Unmarshal(answer, into) != nil {
		return fmt.Errorf("the response from %s can't be read; is it a Keyraft node?", a.currentNode())
	}
	return nil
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
