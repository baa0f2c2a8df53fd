package cli

import (
	"encoding/json"
	"errors"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
	"github.com/keyraft/keyraft/sdk/admin"
	"github.com/keyraft/keyraft/server/config"
)

// newGatewayCommand builds "keyraft gateway", which runs the server that checks tokens for reverse proxies.
// Its subcommands register, list and delete gateways in the cluster.
func newGatewayCommand(io console, dial dialer, d deps) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gateway",
		Short: "Run a gateway, or register gateways",
		Long: `Run a gateway. GET /validate checks the token of a request and returns 204, 401,
403 or 503, for nginx, Traefik, Caddy, HAProxy and APISIX. Envoy and Istio use the listeners
--ext-authz-listen and --ext-authz-grpc-listen. With --proxy-listen and --backend, the gateway
is itself the reverse proxy of an API or an MCP server. It receives revocations automatically.

Every setting is available as a flag, a KEYRAFT_GATEWAY_... variable and a key in the YAML
file. SIGHUP reloads log_level. After SIGTERM, the gateway serves for shutdown_delay more;
Ctrl-C or a second signal skips that.`,
		Example: `  keyraft gateway register edge1 --credential-out edge1.credential
  keyraft gateway --nodes http://127.0.0.1:9763 --credential-file edge1.credential --listen 127.0.0.1:9768
  keyraft gateway --nodes http://127.0.0.1:9763 --credential-file edge1.credential --proxy-listen 127.0.0.1:8080 --allow-backend 'http://127.0.0.1:*'`,
		SuggestionsMinimumDistance: 2,
	}
	settings := addSettings(cmd, config.GatewayFields(), "KEYRAFT_GATEWAY_CONFIG")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return runParent(cmd, args)
		}
		cfg, origins, err := config.LoadGateway(settings.configSources(io))
		if err != nil {
			return err
		}
		if d.RunGateway == nil {
			return errors.New("this build has no gateway; use a released binary")
		}
		io.Terminal = io.Terminal && cmd.Flag("output").Value.String() != "json"
		io.Reload = reloadOnHangup(settings.configSources(io), origins, config.LoadGateway)
		io.Hurry = watchForHurry(cfg.ShutdownDelay)
		signal.Ignore(syscall.SIGPIPE) // or the gateway would die with the reader of its access log
		return origins.Locate(d.RunGateway(cmd.Context(), cfg, origins, io))
	}
	cluster := dial.forCluster()
	children := []*cobra.Command{
		newGatewayRegisterCommand(cluster), newGatewayListCommand(cluster), newGatewayDeleteCommand(io, cluster),
		newGatewayWriteOffCommand(io, cluster),
	}
	for _, child := range children {
		addClientFlags(child)
		cmd.AddCommand(child)
	}
	return cmd
}

func newGatewayRegisterCommand(dial dialer) *cobra.Command {
	var body admin.GatewayRequest
	var credential, gossipKey secretFile
	var revocationsOnly, showGossipKey bool
	cmd := &cobra.Command{
		Use:     "register NAME",
		Aliases: []string{"create"},
		Short:   "Register a gateway; its credential is shown only once",
		Example: "  keyraft gateway register edge1 --credential-out edge1.credential --gossip-key-out gossip.key\n" +
			"  keyraft gateway register edge2 --tenants default,acme --output json\n" +
			"  keyraft gateway register orders --revocations-only --credential-out orders.credential\n" +
			"  keyraft gateway register edge3 --certificate-name edge3.example.com --gossip-key-out gossip.key",
		Args: requireArgs("NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			body.Name = args[0]
			body.RevocationsOnly = optional(revocationsOnly)
			if tenant, _ := cmd.Flags().GetString("tenant"); tenant != "" && tenant != "default" {
				return usage.Errorf("a gateway belongs to the cluster, not to a tenant; use --tenants %s in place of --tenant", oneLine(tenant))
			}
			if revocationsOnly && cmd.Flags().Changed("gossip-key-out") {
				return usage.Errorf("--revocations-only gives no gossip key; leave out --gossip-key-out")
			}

			gossipKey.isKnown = gossipKey.path == "" && !showGossipKey // all gateways share it, so it must not land in a log unasked
			return dial.run(cmd, admin.CreateGateway(body), func(api *api, answer json.RawMessage) error {
				rest, err := credential.extractSecret(api, answer, "credential")
				if err != nil {
					return err
				}
				return gossipKey.hiding("gossip_key")(api, rest)
			})
		},
	}

	cmd.Flags().StringSliceVar(&body.Tenants, "tenants", nil, "tenants whose tokens the gateway may validate (default: all)")
	cmd.Flags().StringVar(&body.CertificateName, "certificate-name", "", "host name or URI in the client certificate that the gateway uses instead of a credential; requires tls.client_ca_file on the nodes")
	cmd.Flags().BoolVar(&revocationsOnly, "revocations-only", false, "let the credential read only revocations, as the libraries for Java, Node and Python need")
	credential.add(cmd, "credential-out", "credential")
	gossipKey.add(cmd, "gossip-key-out", "gossip key")
	cmd.Flags().BoolVar(&showGossipKey, "show-gossip-key", false, "print the gossip key, which all gateways share")
	return cmd
}

func newGatewayListCommand(dial dialer) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Short:   "List the gateways and their synchronization status",
		Example: "  keyraft gateway list\n  keyraft gateway list --output json",
		Args:    requireArgs(),
		RunE: runList(dial, admin.ListGateways(nil), []column{
			{"ID", "id", nil}, {"INSTANCE", "instance", nil}, {"ADDR", "addr", nil}, {"FAILS", "fail_mode", nil},
			{"HEAD AGE", "head_age_ms", formatMillis}, {"LAST SEEN", "last_seen_ms", formatMillis},
		}, "no gateways; register one with 'keyraft gateway register NAME'"),
	}
}

func newGatewayDeleteCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:     "delete GATEWAY",
		Short:   "Delete a gateway and revoke its credential",
		Example: "  keyraft gateway delete edge1\n  keyraft gateway delete edge1 --yes",
		Args:    requireArgs("GATEWAY"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			if err := prompt.confirm(io, "Deleting "+typedArg(cmd, 0)+" revokes its credential. Its instances refuse all tokens as soon as they reach a node. Receipts still wait for those that are cut off."); err != nil {
				return err
			}
			return api.run(cmd.Context(), admin.DeleteGateway(args[0]), asResult("deleted "+typedArg(cmd, 0)))
		}),
	}
	prompt.add(cmd)
	return cmd
}

func newGatewayWriteOffCommand(io console, dial dialer) *cobra.Command {
	var prompt confirmation
	cmd := &cobra.Command{
		Use:   "write-off GATEWAY INSTANCE",
		Short: "Declare a gateway process dead, so that receipts no longer wait for it",
		Long: `Declare a gateway process dead, so that receipts no longer wait for it. You need this for a
fail-open process that has crashed for good. The audit log records who said so, and a process
that polls again is recorded again. If its disk still exists, delete its cache file.

Of several processes with one name, the one that polled last is spared. The instance '*'
writes off all processes of the gateway.`,
		Example: "  keyraft gateway list\n  keyraft gateway write-off edge1 web-3 --yes",
		Args:    requireArgs("GATEWAY", "INSTANCE"),
		RunE: dial.withAPI(func(cmd *cobra.Command, api *api, args []string) error {
			warning := "If " + typedArg(cmd, 1) + " is only cut off, or starts again from its cache file, it accepts revoked tokens although their receipts are complete."
			if err := prompt.confirm(io, warning); err != nil {
				return err
			}
			return api.run(cmd.Context(), admin.WriteOffGatewayInstance(args[0], args[1]), asResult("wrote off "+args[1]))
		}),
	}
	prompt.add(cmd)
	return cmd
}
