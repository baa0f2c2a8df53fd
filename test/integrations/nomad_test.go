package integrations

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
)

func TestGuideNomad(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "nomad", 4646, 4647, 4648)
	g.installConda("nomad", "1.11.3")
	g.startKeyraft()
	g.setenv("NOMAD_ADDR", "http://"+g.addr(4646))
	// The fingerprints of cloud providers would send requests to other machines.
	g.writeFile("agent.hcl", fmt.Sprintf(`disable_update_check = true
		ports {
			http = %d
			rpc = %d
			serf = %d
		}
		client {
			alloc_dir = %q
			cpu_total_compute = 2000
			options = { "driver.allowlist" = "raw_exec", "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault" }
		}
		consul {
			auto_advertise = false
			server_auto_join = false
			client_auto_join = false
		}`, g.ports[4646], g.ports[4647], g.ports[4648], filepath.Join(g.dir, "allocations")))
	g.startScript("exec nomad agent -dev -log-level=warn -config agent.hcl -config issuer.hcl", 4646)
	g.runScript("until curl -sf $NOMAD_ADDR/.well-known/jwks.json | grep kid; do sleep 1; done")
	g.run("Set up Keyraft")

	// awaitOutput returns what the tasks have printed, as soon as one task has printed want.
	awaitOutput := func(t *testing.T, want string) (output string) {
		testwait.Within(t, patience, "a task prints "+want, func() bool {
			files, _ := filepath.Glob(filepath.Join(g.dir, "allocations", "*", "alloc", "logs", "fetch.stdout.0"))
			for _, file := range files {
				if text, _ := os.ReadFile(file); strings.Contains(string(text), want) {
					output = string(text)
				}
			}
			return output != ""
		})
		return output
	}
	requestToken := func() string {
		return g.runScript(`curl -s -d grant_type=urn:ietf:params:oauth:grant-type:jwt-bearer -d assertion="$JWT" $KEYRAFT_ADDR/oauth2/token`)
	}
	g.check("task gets a token", func(t *testing.T) {
		g.run("Run the job")
		var issued struct {
			Token string `json:"access_token"`
		}
		require.NoError(t, json.Unmarshal([]byte(awaitOutput(t, "access_token")), &issued))
		out := g.runScript("keyraft token inspect -- " + issued.Token)
		assert.Contains(t, out, "global:default:reports:reports:fetch:keyraft")
	})
	g.check("same JWT works again", func(t *testing.T) {
		g.runScript(`JWT=$(cat allocations/*/fetch/secrets/nomad_keyraft.jwt)`)
		assert.Contains(t, requestToken(), "access_token")
	})
	g.check("another job refused", func(t *testing.T) {
		g.runScript(`sed 's/job "reports"/job "stranger"/' reports.nomad.hcl | nomad job run -detach -`)
		awaitOutput(t, "nomad_job_id (bound_claims)")
	})
	g.check("disabled client refused", func(t *testing.T) {
		g.runScript("keyraft client update reports --enabled=false")
		assert.Contains(t, requestToken(), "invalid_client")
	})
}
