package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/keyraft/keyraft/internal/match"
	"github.com/keyraft/keyraft/sdk/admin"
)

// print writes one line, unless the result is wanted as JSON.
func (r *fullRotation) print(line string) error {
	if r.out.json {
		return nil
	}
	return r.out.write(oneLine(line) + "\n")
}

// printRest prints what only the operator can do, or the whole result as JSON.
func (r *fullRotation) printRest(ctx context.Context) (err error) {
	if r.ToDo, err = r.listRest(ctx); err != nil {
		return fmt.Errorf("list what is left to you: %w", err)
	}
	if r.out.json {
		return r.out.value(r)
	}
	text := ""
	if len(r.Others) > 0 {
		text = "\nChanges by others during the run:\n"
	}
	for _, e := range r.Others {
		text += "  " + oneLine(fmt.Sprintf("%s: %s %s %s (tenant %s)", e.Row.Actor, e.Row.Action, e.Row.Kind, e.Row.Target, e.Tenant)) + "\n"
	}
	text += "\nOnly you can do the rest:\n"
	for i, task := range r.ToDo {
		text += fmt.Sprintf("%3d. %s\n", i+1, oneLine(task))
	}
	if r.dryRun {
		text += "\nThis was a dry run; nothing was changed.\n"
	}
	return r.out.write(text)
}

func (r *fullRotation) listRest(ctx context.Context) (tasks []string, err error) {
	var sealing admin.SealingKeyList
	if err := r.sendAs(ctx, admin.ListSealingKeys(), &sealing); err != nil {
		return nil, err
	}

	tasks = append(tasks, "Check that these members are all yours, since they get the new keys and the intruder may have joined again: "+
		strings.Join(r.members, ", ")+". Remove any other, and run this command again.")
	for _, k := range sealing.Items {
		if k.State == "active" {
			tasks = append(tasks, "If the intruder has had the sealing key "+k.ID+", he can read the new keys in any backup. Give the nodes a new one, "+
				"as 'keyraft operator key reseal --help' says, and run this command again.")
		} else {
			tasks = append(tasks, "Remove the sealing key "+k.ID+" from every node, once 'keyraft operator key list sealing' shows it as unused.")
		}
	}

	if r.tokenOut == "" {
		tasks = append(tasks, "Replace all admin tokens, or else the intruder can undo this. --token-out does that for you.")
	} else {
		tasks = append(tasks, "Use the admin token in "+r.tokenOut+", and create new ones for your tenants, scripts and backup jobs.")
	}
	tasks = append(tasks,
		"Restart every verifier that is no gateway, or clear its cache of keys: APIs with their own JWT library, brokers, proxies, "+
			"other clusters and applications that check ID tokens. Each accepts forged tokens until then. Purge /oauth2/jwks from any CDN "+
			"first, replace copied keys, and test each with an old and a new token.",
		"Have developers create new API keys. If the node has seen tokens of other key managers, end them with "+
			"'keyraft token revoke --all --key-manager NAME'.")

	named, err := r.listNamedRest(ctx)
	return append(append(tasks, named...),
		"Replace what the node had in its settings: the API certificate's key, the join secret, and the credentials for mail, backups and HSMs.",
		"Rotate the secrets of clients ('keyraft client rotate-secret --keep 0'), above all with client_secret_jwt, and then run "+
			"'keyraft token revoke --client-id' for each. Replace initial access tokens and registration access tokens too.",
		"Have all users change their passwords, because the node had their hashes, and set up their authenticator apps and recovery codes again.",
		"At other key managers, replace the client secrets and registration access tokens of the applications' keys. At identity "+
			"providers with recheck_after, revoke the refresh tokens that Keyraft holds for users. Turn recheck_disables off first, or "+
			"they would count as leavers.",
		"If clients have pairwise subjects, assume that the intruder can link them to your users. That key cannot be replaced.",
		"Read 'keyraft audit' for what the intruder has changed, which no rotation undoes. Look for new passkeys and linked "+
			"accounts too, because they outlast a new password. Then take a new backup. What you undelete or restore has secrets that he knows."), err
}

// listNamedRest returns the tasks that concern particular records, if the cluster has any.
func (r *fullRotation) listNamedRest(ctx context.Context) (tasks []string, err error) {
	var withSAML, withSecrets, gateways []string
	for _, tenant := range r.tenants {
		keys, err := r.inTenant(tenant).list(ctx, admin.ListSAMLKeys(nil), 1)
		if err != nil {
			return nil, err
		}
		if len(keys) > 0 {
			withSAML = append(withSAML, tenant)
		}

		for _, list := range []struct {
			kind string
			op   admin.Operation
		}{
			{"key-manager", admin.ListKeyManagers(nil)}, {"identity-provider", admin.ListIdentityProviders(nil)},
			{"user-store", admin.ListUserStores(nil)}, {"kerberos-realm", admin.ListKerberosRealms(nil)},
			{"trusted-issuer", admin.ListTrustedIssuers(nil)}, {"scim-source", admin.ListSCIMSources(nil)},
			{"webhook", admin.ListWebhooks(nil)},
		} {
			records, err := listAs[struct {
				ID, Name string
				Global   bool
			}](ctx, r.inTenant(tenant), list.op)
			if err != nil {
				return nil, err
			}
			for _, record := range records {
				builtIn := list.kind == "key-manager" && record.Name == match.Resident
				inherited := record.Global && tenant != "default"
				if !builtIn && !inherited {
					withSecrets = append(withSecrets, fmt.Sprintf("%s %s (%s)", list.kind, cmp.Or(record.Name, record.ID), tenant))
				}
			}
		}
	}

	registered, err := listAs[namedRecord](ctx, r.api, admin.ListGateways(nil))
	for _, g := range registered {
		if g.Name != "" && !slices.Contains(gateways, g.Name) {
			gateways = append(gateways, g.Name)
		}
	}

	for _, task := range []struct {
		text  string
		names []string
	}{
		{"Send the new SAML metadata to the partners of these tenants: ", withSAML},
		{"Register these gateways anew, which also gives them the new gossip key, and delete the old records: ", gateways},
		{"Replace any secrets that these records share with other systems: ", withSecrets},
	} {
		if len(task.names) > 0 {
			tasks = append(tasks, task.text+strings.Join(task.names, ", ")+".")
		}
	}
	return tasks, err
}
