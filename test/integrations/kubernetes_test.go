package integrations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/tools/proc"
)

// startAPIServer starts the API server of a cluster with kubeadm's issuer, and points kubectl at it. It signs with
// a new key, and still accepts the cluster's earlier ones.
func (g *guide) startAPIServer(cluster string, port int, flags string) *proc.Process {
	g.setenv("CLUSTER", cluster)
	g.runScript(`mkdir -p $CLUSTER; openssl genrsa 2048 | tee $CLUSTER/signing.key | openssl rsa -pubout >>$CLUSTER/keys.pem
		echo admin-token,admin,1,system:masters >tokens.csv`)
	server := g.startScript(fmt.Sprintf(`exec kube-apiserver --etcd-servers http://%s --etcd-prefix /$CLUSTER --cert-dir $CLUSTER \
		--bind-address 127.0.0.1 --secure-port %d --advertise-address 192.0.2.1 --service-cluster-ip-range 10.96.0.0/16 \
		--authorization-mode Node,RBAC --token-auth-file tokens.csv --service-account-issuer https://kubernetes.default.svc.cluster.local \
		--service-account-key-file $CLUSTER/keys.pem --service-account-signing-key-file $CLUSTER/signing.key %s`,
		g.addr(2379), g.ports[port], flags), port)
	g.runScript(`KUBECONFIG=$PWD/$CLUSTER/config KUBECACHEDIR=$PWD/cache SERVER=https://` + g.addr(port) + `
		for path in readyz api/v1/namespaces/default; do
			until curl -ksf -H 'Authorization: Bearer admin-token' $SERVER/$path; do sleep 1; done
		done
		kubectl config set-cluster test --server $SERVER --certificate-authority $CLUSTER/apiserver.crt
		kubectl config set-credentials admin --token admin-token
		kubectl config set-context test --cluster test --user admin
		kubectl config use-context test`)
	return server
}

func TestGuideKubernetes(t *testing.T) {
	testsuite.Join(t, "platforms")
	g := openGuide(t, "kubernetes", 6443, 6444, 2379, 2380)
	g.installConda("kubernetes", "1.34.3")
	g.installConda("etcd", "3.4.16")
	g.replace("/var/run/keyraft/token", "pod.jwt")
	g.startKeyraft("--dev-tls")
	g.runScript("cp keyraft-data/dev-tls.pem keyraft-ca.pem; KEYRAFT_CACERT=keyraft-ca.pem CURL_CA_BUNDLE=keyraft-ca.pem")
	g.setenv("ISSUER", g.node.Issuer)
	g.startScript(fmt.Sprintf("exec etcd --listen-client-urls http://%s --advertise-client-urls http://%[1]s --listen-peer-urls http://%s",
		g.addr(2379), g.addr(2380)), 2379)
	east := g.startAPIServer("east", 6443, "")
	g.run("Trust the cluster")
	g.run("Give a pod its token")

	// This is the request that a kubelet makes for the volume.
	const renewJWT = "kubectl create token reports --audience $ISSUER --bound-object-kind Pod --bound-object-name reports >pod.jwt\n"
	request := strings.TrimSpace(g.commands("In the pod"))
	inspect := `keyraft token inspect -- "$(` + request + ` | jq -r .access_token)"`
	g.check("pod gets a token", func(t *testing.T) {
		assert.Contains(t, g.runScript(renewJWT+inspect), "system:serviceaccount:default:reports")
	})
	g.check("another account refused", func(t *testing.T) {
		assert.Contains(t, g.runScript("kubectl create token keyraft --audience $ISSUER >pod.jwt\n"+request), "bound_claims")
	})

	g.run("Let the API server accept Keyraft's tokens")
	east.Kill()
	g.startAPIServer("east", 6443, "--authentication-config authentication.yaml")
	g.check("new cluster key followed", func(*testing.T) {
		g.runScript(renewJWT + "until " + request + " | grep access_token; do sleep 1; done")
	})
	g.check("check notices a missing token", func(t *testing.T) {
		report, err := g.tryScript("keyraft trusted-issuer update east --bearer-token-file /dev/null; keyraft trusted-issuer check east")
		assert.Error(t, err)
		assert.Contains(t, report, "403")
		g.run("When the cluster changes its key")
		g.runScript("keyraft trusted-issuer check east; cp pod.jwt east.jwt")
	})

	getToken, listPods, _ := strings.Cut(strings.TrimSpace(g.commands("Call the API server")), "\n")
	g.check("client's group gives rights", func(t *testing.T) {
		// The API server reads the discovery document in the background.
		assert.Contains(t, g.runScript(getToken+"\nuntil "+listPods+"; do sleep 1; done"), "reports")
		_, err := g.tryScript(`kubectl --token "$TOKEN" get secrets`)
		assert.ErrorContains(t, err, `User "keyraft:deployer" cannot list`)
	})
	g.checkTokens(tokenChecks{
		clientID: "deployer", ignoresRevocation: true,
		issue: func() string { return g.runScript(getToken + "\necho $TOKEN") },
		accepts: func(_ *testing.T, token string) bool {
			_, err := g.tryScript("TOKEN=" + token + "\n" + listPods)
			return err == nil
		},
	})

	g.check("second cluster kept apart", func(t *testing.T) {
		g.startAPIServer("west", 6444, "")
		g.run("Give a pod its token")
		assert.Contains(t, g.runScript(renewJWT+request), "no key of its issuer")
		g.runScript(strings.NewReplacer("east", "west", g.addr(6443), g.addr(6444)).Replace(g.commands("Trust the cluster")))
		assert.Contains(t, g.runScript(inspect), "west#system:serviceaccount:default:reports")
		assert.Contains(t, g.runScript("cp east.jwt pod.jwt\n"+inspect), "reports-east")
	})
}
