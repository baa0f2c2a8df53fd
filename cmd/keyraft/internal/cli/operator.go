package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const clusterPath = "/admin/v1/cluster"

// newOperatorCommand builds "keyraft operator", which groups the cluster administration commands.
func newOperatorCommand(io console, dial dialer, d deps) *cobra.Command {
	cmd := newParentCommand("operator", "Manage the cluster: members, snapshots and keys", "  keyraft operator members",
		newMembersCommand(dial),
		newStatusCommand(dial),
		newChecksumCommand(dial),
		newJoinTokenCommand(dial),
		newRemoveCommand(io, dial),
		newRepairCommand(io, d),
		newPromoteCommand(dial),
		newTransferLeaderCommand(dial),
		newResetClockCommand(io, dial),
		newTestMailCommand(dial),
		newParentCommand("snapshot", "Save, restore and inspect snapshots", "  keyraft operator snapshot save cluster.snap",
			newSnapshotSaveCommand(dial, d.InspectSnapshot), newSnapshotRestoreCommand(io, dial, d.InspectSnapshot),
			newSnapshotInspectCommand(io, d.InspectSnapshot), newSnapshotRescueCommand(io, d)),
		newParentCommand("key", "Manage token signing keys", "  keyraft operator key list", newKeyListCommand(dial), newKeySignersCommand(dial), newKeyRotateCommand(io, dial)),
		newParentCommand("saml-key", "Manage a tenant's SAML signing keys", "  keyraft operator saml-key rotate", newSAMLKeyListCommand(dial), newSAMLKeyRotateCommand(io, dial)),
		newParentCommand("gossip-key", "Manage the keys of the gossip pools", "  keyraft operator gossip-key rotate", newGossipKeyRotateCommand(dial)),
		newParentCommand("cluster-key", "Manage the keys that all nodes share", "  keyraft operator cluster-key rotate hash", newClusterKeyListCommand(dial), newClusterKeyRotateCommand(io, dial)),
		newOperatorTokenCommand(io, dial),
	)
	addClientFlags(cmd)
	return cmd
}

func newMembersCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "members",
		Short:   "List the nodes of the cluster",
		Example: "  keyraft operator members\n  keyraft operator members --output json | jq '.items[] | select(.role==\"leader\") | .id'",
		Args:    requireArgs(),
		RunE: runList(dial, func([]string) string { return clusterPath + "/members" }, []column{
			{"ID", "id", nil}, {"ROLE", "role", nil}, {"SUFFRAGE", "suffrage", nil}, {"STATE", "state", nil},
			{"API", "api_addr", nil}, {"CLUSTER", "cluster_addr", nil}, {"APPLIED", "applied_index", nil},
			{"LAST CONTACT", "last_contact_ms", formatMillis}, {"DISK FREE", "disk_free_bytes", formatGiB},
			{"LEVEL", "feature_level", nil}, {"CLOCK OFFSET (MS)", "clock_offset_ms", nil},
		}, "no members"),
	}
}

func newStatusCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "status",
		Short:   "Show the status of a node; exit code 1 if it is not healthy",
		Example: "  keyraft operator status\n  keyraft operator status --addr https://node2:9443 --output json",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			answer, err := api.get(cmd.Context(), clusterPath+"/status")
			if err != nil {
				return err
			}
			if err := api.out.printObject(answer); err != nil {
				return err
			}
			var status struct {
				Healthy *bool `json:"healthy"`
			}
			if json.Unmarshal(answer, &status) == nil && status.Healthy != nil && !*status.Healthy {
				return errors.New("the cluster is not healthy; 'keyraft operator members' shows which node is missing")
			}
			return nil
		}),
	}
}

func newChecksumCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "checksum",
		Short:   "Show the checksum of all tables; equal at every node with the same applied index",
		Example: "  keyraft operator checksum --addr https://node2:9443",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			return api.showObject(cmd.Context(), clusterPath+"/checksum")
		}),
	}
}

func newJoinTokenCommand(dial dialer) *cobra.Command {
	var body struct {
		TTL      string `json:"ttl"`
		Suffrage string `json:"suffrage"`
	}
	var nonVoter bool
	cmd := &cobra.Command{
		Use:     "join-token",
		Short:   "Create a single-use token that lets a node join the cluster",
		Example: "  keyraft operator join-token\n  keyraft operator join-token --non-voter --ttl 1h",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body.Suffrage = "voter"
			if nonVoter {
				body.Suffrage = "nonvoter"
			}
			api, err := dial(cmd)
			if err != nil {
				return err
			}
			answer, err := api.post(cmd.Context(), clusterPath+"/join-tokens", body)
			if err != nil {
				return err
			}
			return api.out.printObject(answer)
		},
	}
	cmd.Flags().StringVar(&body.TTL, "ttl", "10m", "how long the token may be used, as 10m or in seconds")
	cmd.Flags().BoolVar(&nonVoter, "non-voter", false, "join as a non-voter, which issues tokens but does not count towards quorum")
	return cmd
}

func newRemoveCommand(io console, dial dialer) *cobra.Command {
	var ask confirmation
	var force bool
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a node from the cluster",
		Long: `Remove a node from the cluster. Its data folder cannot rejoin.

With the setting peers, an empty node at a listed address joins by itself. To keep the machine
out, first take its address out of peers and replace the secret in join_secret_file, on every node.

If the node was compromised, also replace the sealing key, the signing keys, the cluster keys
and the admin tokens. See docs/security/model.md.`,
		Example: "  keyraft operator remove node3\n  keyraft operator remove node3 --yes",
		Args:    requireArgs("ID"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := ask.promptUser(io, func() (string, error) { return removalConsequence(cmd.Context(), api, args[0]) }); err != nil {
				return err
			}
			path := clusterPath + "/members/" + url.PathEscape(args[0])
			if force {
				path += "?force=true"
			}
			answer, err := api.call(cmd.Context(), request{method: "DELETE", path: path})
			if err != nil {
				return err
			}
			return api.printResult(answer, "removed "+args[0]+"; its data folder cannot rejoin, and may be deleted. "+
				"If you no longer trust the machine, replace the join secret and the keys: see 'keyraft operator remove --help'")
		}),
	}
	ask.add(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "remove the node even if the cluster loses quorum; writes then stop until other nodes return")
	return cmd
}

// removalConsequence describes how removing a node would affect the quorum. It returns an error if id is not
// a member.
func removalConsequence(ctx context.Context, a *api, id string) (string, error) {
	items, err := a.list(ctx, clusterPath+"/members", 0)
	if err != nil {
		return "", err
	}
	type node struct{ ID, Role, Suffrage, State string }
	var ids []string
	var target *node
	voters := 0
	down := 0 // among the voters that remain
	for _, item := range items {
		var n node
		if err := json.Unmarshal(item, &n); err != nil {
			return "", fmt.Errorf("the list of members can't be read: %w", err)
		}
		ids = append(ids, n.ID)
		if n.Suffrage == "voter" {
			voters++
		}
		if n.Suffrage == "voter" && n.State == "unreachable" && n.ID != id {
			down++
		}
		if n.ID == id {
			target = &n
		}
	}
	if target == nil {
		slices.Sort(ids)
		return "", fmt.Errorf("there is no node %s; the members are %s", oneLine(id), oneLine(strings.Join(ids, ", ")))
	}
	text := "Removing " + oneLine(id)
	if target.Suffrage != "voter" {
		text += ", which does not vote, changes no quorum."
	} else {
		left := voters - 1
		text += fmt.Sprintf(" leaves %d of %d voters", left, voters)
		switch need := left/2 + 1; {
		case left == 0:
			text += ": the cluster ends."
		case left-down < need:
			text += fmt.Sprintf(": writes need %d of them and only %d can be reached, so all writes stop.", need, left-down)
		case down > 0:
			text += fmt.Sprintf(": writes need %d of them and %d can be reached, so %d more may fail.", need, left-down, left-down-need)
		default:
			text += fmt.Sprintf(": writes need %d of them, so %d more may fail.", need, left-need)
		}
	}
	if target.Role == "leader" {
		text += " It is the leader, so leadership moves first."
	}
	return text + " It stops serving, and its data folder cannot rejoin without a new token.", nil
}

func newPromoteCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "promote ID",
		Short:   "Promote a non-voting node to voter",
		Example: "  keyraft operator promote issuer2",
		Args:    requireArgs("ID"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			answer, err := api.post(cmd.Context(), clusterPath+"/members/"+url.PathEscape(args[0])+"/promote", nil)
			if err != nil {
				return err
			}
			return api.printResult(answer, args[0]+" votes now")
		}),
	}
}

func newTransferLeaderCommand(dial dialer) *cobra.Command {
	var body struct {
		ID string `json:"id,omitempty"`
	}
	cmd := &cobra.Command{
		Use:     "transfer-leader",
		Short:   "Hand leadership to another voter",
		Example: "  keyraft operator transfer-leader\n  keyraft operator transfer-leader --to node2",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			answer, err := api.post(cmd.Context(), clusterPath+"/transfer-leader", body)
			if err != nil {
				return err
			}
			return api.printResult(answer, "leadership was handed over")
		}),
	}
	cmd.Flags().StringVar(&body.ID, "to", "", "id of the new leader (default: the most up-to-date voter)")
	return cmd
}

// printResult prints the JSON response, or the given sentence if the response is empty.
func (a *api) printResult(answer json.RawMessage, sentence string) error {
	switch {
	case len(answer) > 0 && string(answer) != "{}" && string(answer) != "null":
		return a.out.printObject(answer)
	case a.out.json:
		return a.out.value(map[string]bool{"ok": true})
	}
	return a.out.write(oneLine(sentence) + "\n")
}

// printSummary prints the given sentence. With JSON output selected, it prints the response instead.
func (a *api) printSummary(answer json.RawMessage, sentence string) error {
	if a.out.json {
		return a.printResult(answer, sentence)
	}
	return a.out.write(oneLine(sentence) + "\n")
}
