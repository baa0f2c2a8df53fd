package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/sdk/admin"
)

// newOperatorCommand builds "keyraft operator", which groups the cluster administration commands.
func newOperatorCommand(io console, dial dialer, d deps) *cobra.Command {
	cluster := dial.forCluster()
	cmd := newParentCommand("operator", "Manage the cluster: members, snapshots and keys", "  keyraft operator members",
		newMembersCommand(cluster),
		newStatusCommand(cluster),
		newChecksumCommand(cluster),
		newExpiringCommand(dial),
		newLogLevelCommand(cluster),
		newJoinTokenCommand(cluster),
		newRemoveCommand(io, cluster),
		newRepairCommand(io, d),
		newPromoteCommand(cluster),
		newTransferLeaderCommand(cluster),
		newResetClockCommand(io, cluster),
		newResumeCommand(dial),
		newSetIssuerCommand(dial),
		newTestMailCommand(cluster),
		newParentCommand("snapshot", "Save, restore and inspect snapshots", "  keyraft operator snapshot save cluster.snap",
			newSnapshotSaveCommand(cluster), newSnapshotConfirmCommand(cluster), newSnapshotListCommand(io),
			newSnapshotRestoreCommand(dial, d.InspectSnapshot),
			newSnapshotInspectCommand(io, d.InspectSnapshot), newSnapshotRescueCommand(io, d)),
		newKeyCommand(io, dial),
		newOperatorTokenCommand(io, cluster),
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
		RunE: runList(dial, admin.ListMembers(nil), []column{
			{"ID", "id", nil}, {"ROLE", "role", nil}, {"SUFFRAGE", "suffrage", nil}, {"STATE", "state", nil}, {"API", "api_addr", nil},
			{"CLUSTER", "cluster_addr", nil}, {"APPLIED", "applied_index", nil}, {"LAST CONTACT", "last_contact_ms", formatMillis},
			{"DISK FREE", "disk_free_bytes", formatGiB}, {"LEVEL", "feature_level", nil}, {"CLOCK OFFSET (MS)", "clock_offset_ms", nil},
			{"REGION", "region", nil},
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
			answer, err := api.send(cmd.Context(), admin.ClusterStatus())
			if err != nil {
				return err
			}
			if err := api.out.printObject(answer); err != nil {
				return err
			}
			status := admin.Status{Healthy: true}
			_ = json.Unmarshal(answer, &status) // a field that cannot be read does not hide the others
			if !status.Healthy {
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
			return api.withoutTimeout().run(cmd.Context(), admin.GetChecksum(), asObject)
		}),
	}
}

func newJoinTokenCommand(dial dialer) *cobra.Command {
	var ttl string
	var nonVoter bool
	cmd := &cobra.Command{
		Use:     "join-token",
		Short:   "Create a single-use token that lets a node join the cluster",
		Example: "  keyraft operator join-token\n  keyraft operator join-token --non-voter --ttl 1h",
		Args:    requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body := admin.JoinTokenRequest{TTL: ttl, Suffrage: "voter"}
			if nonVoter {
				body.Suffrage = "nonvoter"
			}
			return dial.run(cmd, admin.CreateJoinToken(body), asObject)
		},
	}
	cmd.Flags().StringVar(&ttl, "ttl", "10m", "how long the token may be used, as 10m or in seconds")
	cmd.Flags().BoolVar(&nonVoter, "non-voter", false, "join as a non-voter, which issues tokens but does not count towards quorum")
	return cmd
}

func newRemoveCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	var params admin.RemoveMemberParams
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a node from the cluster",
		Long: `Remove a node from the cluster. Its data folder cannot rejoin.

With the setting peers, an empty node at a listed address joins by itself. To keep the machine
out, first take its address out of peers and replace the secret in join_secret_file, on every node.

If the node was compromised, run 'keyraft operator key rotate-all' next.`,
		Example: "  keyraft operator remove node3\n  keyraft operator remove node3 --yes",
		Args:    requireArgs("ID"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if prompt.isNeeded(io) {
				consequence, err := removalConsequence(cmd.Context(), api, args[0])
				if err != nil {
					return err
				}
				if err := prompt.confirm(io, consequence); err != nil {
					return err
				}
			}
			return api.run(cmd.Context(), admin.RemoveMember(args[0], &params), asResult("removed "+args[0]+"; its data folder cannot rejoin, and may be deleted. "+
				"If you no longer trust the machine, run 'keyraft operator key rotate-all'"))
		}),
	}
	prompt.add(cmd)
	cmd.Flags().BoolVar(&params.Force, "force", false, "remove the node even if the cluster loses quorum; writes then stop until other nodes return")
	return cmd
}

// removalConsequence describes how removing a node would affect the quorum. It returns an error if id is not
// a member.
func removalConsequence(ctx context.Context, a *api, id string) (string, error) {
	items, err := a.list(ctx, admin.ListMembers(nil), 0)
	if err != nil {
		return "", err
	}

	var ids []string
	var target *admin.Member
	voters := 0
	down := 0 // among the voters that remain
	for _, item := range items {
		var n admin.Member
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
			return api.run(cmd.Context(), admin.PromoteMember(args[0]), asResult(args[0]+" votes now"))
		}),
	}
}

func newTransferLeaderCommand(dial dialer) *cobra.Command {
	var body admin.TransferRequest
	cmd := &cobra.Command{
		Use:     "transfer-leader",
		Short:   "Hand leadership to another voter",
		Example: "  keyraft operator transfer-leader\n  keyraft operator transfer-leader --to node2",
		Args:    requireArgs(),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, _ []string) error {
			return api.run(cmd.Context(), admin.TransferLeader(body), asResult("leadership was handed over"))
		}),
	}
	cmd.Flags().StringVar(&body.ID, "to", "", "id of the new leader (default: the most up-to-date voter)")
	return cmd
}
