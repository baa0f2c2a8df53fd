package cli

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/apisix"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/hydra"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/keycloak"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/kong"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/routes"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/importer/wso2"
	"github.com/keyraft/keyraft/cmd/keyraft/internal/usage"
)

// newImportCommand builds "keyraft import", which imports from other servers and gateways.
func newImportCommand(dial dialer) *cobra.Command {
	cmd := newParentCommand("import", "Import clients, users or APIs from another server or gateway", "  keyraft import keycloak export/ --dry-run\n  keyraft import hydra clients.json --secrets secrets.csv\n  keyraft import wso2 --clients apps.csv --users users.csv\n  keyraft import kong kong.yaml",
		newImportKeycloakCommand(dial), newImportHydraCommand(dial), newImportWSO2Command(dial),
		newImportKongCommand(dial), newImportAPISIXCommand(dial))
	addClientFlags(cmd)
	return cmd
}

func newImportWSO2Command(dial dialer) *cobra.Command {
	var converter wso2.Converter
	var files wso2.Files
	var scopes, recreate []string
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "wso2",
		Short: "Import users, clients, applications, subscriptions and APIs from WSO2",
		Long: `Import from the database of WSO2 API Manager or Identity Server, and APIs from apictl.
Clients keep their ids and secrets, users their passwords, and applications their owners,
keys and subscriptions. See docs/guides/migrate/from-wso2.md for how to export the files.

An application's keys get the scopes of its subscriptions. Another client with the grant
client_credentials gets a scope of your own only if that is registered and requires no role.

You can repeat the import at any time; existing records are not changed. The report lists
each row that was adjusted, differs from the existing record, or was refused. The exit code
is 1 if a row differs or was refused.`,
		Example: "  keyraft import wso2 --clients apps.csv --scope \"openid orders:read\" --dry-run\n" +
			"  keyraft import wso2 --clients apps.csv --users users.csv --applications applications.csv \\\n" +
			"    --subscriptions subscriptions.csv --tiers tiers.csv --deny-policies deny.csv --apis exported/\n" +
			"  keyraft import wso2 --users users.csv --password-hash pbkdf2-sha256,i=10000 --output json > report.json",
		Args: requireArgs(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if files == (wso2.Files{}) {
				return usage.Errorf("nothing to import; name a file, such as with --clients or --users")
			}
			converter.Scope = strings.Join(scopes, " ")
			if err := converter.Check(); err != nil {
				return err
			}

			api, err := dial(cmd)
			if err != nil {
				return err
			}
			run, end, err := newImporter(cmd.Context(), api, dryRun, recreate)
			if err != nil {
				return err
			}
			defer end()

			err = converter.Import(cmd.Context(), run, files)
			report := run.Report()
			if err != nil {
				if report.Count != nil {
					_ = printReport(api.out, report, printDetails) // the error that stopped the import matters more
				}
				return err
			}
			return printReport(api.out, report, printDetails)
		},
	}

	f := cmd.Flags()
	f.StringVar(&files.Clients, "clients", "", "CSV file with the rows of IDN_OAUTH_CONSUMER_APPS")
	f.StringVar(&files.Users, "users", "", "CSV file with the rows of UM_USER")
	f.StringVar(&files.Applications, "applications", "", "CSV file with the rows of AM_APPLICATION and their keys")
	f.StringVar(&files.Subscriptions, "subscriptions", "", "CSV file with the rows of AM_SUBSCRIPTION")
	f.StringVar(&files.Tiers, "tiers", "", "CSV file with the rows of AM_POLICY_SUBSCRIPTION")
	f.StringVar(&files.DenyPolicies, "deny-policies", "", "CSV file with the rows of AM_BLOCK_CONDITIONS")
	f.StringVar(&files.APIs, "apis", "", "folder with the projects that apictl has exported, zipped or not")
	f.StringSliceVar(&scopes, "scope", nil, "scopes that the clients may request (default: the OpenID Connect scopes)")
	f.StringVar(&converter.Hash, "password-hash", "sha256", "hash format of UM_USER_PASSWORD: sha256, sha512, or pbkdf2-sha256,i=ITERATIONS (or pbkdf2-sha512)")
	f.BoolVar(&converter.SkipConsent, "skip-consent", false, "treat the clients as first-party: do not ask users for consent")
	f.BoolVar(&dryRun, "dry-run", false, "report the adjustments without importing anything")
	addRecreateFlag(cmd, &recreate)
	return cmd
}

func newImportKeycloakCommand(dial dialer) *cobra.Command {
	var flags migrationFlags
	var name string
	cmd := &cobra.Command{
		Use:   "keycloak PATH",
		Short: "Import a Keycloak realm: roles, groups, scopes, identity providers, clients and users",
		Long: `Import a realm from the file or folder that "kc.sh export" has written. Clients keep their
ids and secrets. Users keep their ids (sub), passwords and authenticator apps. The tenant gets
the realm's session lifetimes, unless it has its own. Nobody becomes an administrator of
Keyraft. See docs/guides/migrate/from-keycloak.md.

You can repeat the import at any time; existing records are not changed. The report lists
what cannot come along and what to do about it; --output json names every record. The exit
code is 1 if a record differs from the existing one or was refused.`,
		Example: "  keyraft import keycloak export/ --dry-run\n" +
			"  keyraft import keycloak realms.json --realm shop --tenant shop --output json > report.json",
		Args: requireArgs("PATH"),
		RunE: func(cmd *cobra.Command, args []string) error {
			realm, err := keycloak.ReadExport(args[0], name)
			if err != nil {
				return err
			}
			return flags.run(cmd, dial, realm.Migrate)
		},
	}
	flags.addWithClients(cmd)
	cmd.Flags().StringVar(&name, "realm", "", "realm to import, if the export has several")
	return cmd
}

func newImportHydraCommand(dial dialer) *cobra.Command {
	var flags migrationFlags
	var secrets string
	cmd := &cobra.Command{
		Use:   "hydra FILE",
		Short: "Import the clients of Ory Hydra, with their secrets",
		Long: `Import the clients of Ory Hydra. FILE holds the output of "hydra list clients --format json"
or of GET /admin/clients; several pages may follow each other. Hydra shows no secrets there,
so --secrets names a file with their hashes from its database. See docs/guides/migrate/from-hydra.md.

You can repeat the import at any time; existing clients are not changed. The report lists
what cannot come along and what to do about it. The exit code is 1 if a client differs from
the existing one or was refused.`,
		Example: "  keyraft import hydra clients.json --secrets secrets.csv --dry-run\n" +
			"  keyraft import hydra clients.json --new-secrets --tenant acme",
		Args: requireArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			export, err := hydra.ReadExport(args[0], secrets)
			if err != nil {
				return err
			}
			return flags.run(cmd, dial, export.Migrate)
		},
	}
	flags.addWithClients(cmd)
	cmd.Flags().StringVar(&secrets, "secrets", "", "CSV file with the columns id and client_secret of the table hydra_client")
	return cmd
}

func newImportKongCommand(dial dialer) *cobra.Command {
	const source = `a declarative file of "deck gateway dump" or "kong config db_export"`
	return newImportGatewayCommand(dial, "Kong", source, kong.Parse, &routes.Options{})
}

func newImportAPISIXCommand(dial dialer) *cobra.Command {
	const source = "a file with the lists of the Admin API, or the apisix.yaml of the standalone mode"
	var options routes.Options
	cmd := newImportGatewayCommand(dial, "APISIX", source, apisix.Parse, &options)
	cmd.Flags().BoolVar(&options.OpenPublic, "open-public", false, "open the public routes of a dump by ADC, which may lack what guards them")
	return cmd
}

// newImportGatewayCommand builds the import of a gateway's file. source says what that is.
func newImportGatewayCommand(dial dialer, product, source string, parse routes.Parser, options *routes.Options) *cobra.Command {
	var flags migrationFlags
	name := strings.ToLower(product)
	cmd := &cobra.Command{
		Use:   name + " FILE",
		Short: "Import the routes and consumers of " + product + ", with their API keys",
		Long: "Import " + source + `.
Routes become APIs, consumers applications with subscriptions, and limits plans. API keys
keep working. See docs/guides/migrate/from-` + name + `.md.

What the import does not understand stays closed, and is in the report. You can repeat the
import at any time; existing records are not changed. The exit code is 1 if a record differs
from the existing one or was refused.`,
		Example: "  keyraft import " + name + " " + name + ".yaml --dry-run\n" +
			"  keyraft import " + name + " " + name + ".yaml --host api.example.com --ignore-plugin my-logger",
		Args: requireArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			gateway, err := routes.ReadFile(args[0], parse, *options)
			if err != nil {
				return err
			}
			return flags.run(cmd, dial, gateway.Migrate)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&options.Host, "host", "", "import only the routes that serve this host, and let them answer at every host")
	cmd.Flags().StringSliceVar(&options.IgnoredPlugins, "ignore-plugin", nil, "plugins that keep nobody out, so that their routes may open without them; known guards such as jwt are refused")
	return cmd
}

// migrationFlags holds the flags that all migrations have.
type migrationFlags struct {
	dry, newSecrets bool
	recreate        []string
}

func addRecreateFlag(cmd *cobra.Command, names *[]string) {
	cmd.Flags().StringSliceVar(names, "recreate", nil, "records to import again although they were deleted here, such as user/ann, or * for all")
}

func (f *migrationFlags) add(cmd *cobra.Command) {
	addRecreateFlag(cmd, &f.recreate)
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "report what would happen and what cannot come along; change nothing")
}

func (f *migrationFlags) addWithClients(cmd *cobra.Command) {
	f.add(cmd)
	cmd.Flags().BoolVar(&f.newSecrets, "new-secrets", false, "also import clients whose secret cannot come along; each needs 'keyraft client rotate-secret' afterwards")
}

// run connects to the cluster, calls work and prints the report.
func (f *migrationFlags) run(cmd *cobra.Command, dial dialer, work func(context.Context, *importer.Migration) error) error {
	api, err := dial(cmd)
	if err != nil {
		return err
	}
	base, end, err := newImporter(cmd.Context(), api, f.dry, f.recreate)
	if err != nil {
		return err
	}
	defer end()

	m := importer.NewMigration(base, f.newSecrets)
	err = work(cmd.Context(), m)
	report := m.Report()
	if err != nil {
		if report.Count != nil {
			_ = printReport(api.out, report, printGaps) // the error that stopped the import matters more
		}
		return err
	}
	return printReport(api.out, report, printGaps)
}

func newImporter(ctx context.Context, a *api, dryRun bool, recreate []string) (_ *importer.Importer, end func(), err error) {
	end = func() {}
	if dryRun {
		if a, end, err = a.startDryRun(ctx); err != nil {
			return nil, nil, err
		}
	}
	quietAPI := *a
	quietAPI.io.Err = io.Discard // one line of progress is enough
	tenant, base := "default", a.currentNode()+a.prefix
	if i := strings.LastIndex(base, "/t/"); i >= 0 {
		tenant = base[i+len("/t/"):]
	}
	return &importer.Importer{
		Send: quietAPI.send, StartProgress: a.io.startProgress, Tenant: tenant, DryRun: dryRun, Recreate: recreate,
	}, end, nil
}
