package followers

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
	"github.com/keyraft/keyraft/test/testutil/testwait"
	"github.com/keyraft/keyraft/tools/proc"
)

const kafkaSessionMS = 5000

func launchSpring(t *testing.T, s settings) service {
	port := freePort(t)
	p := startProgram(t, proc.Spec{
		Bin: "java", Dir: filepath.Join(testjava.Install(t), "spring"), Env: []string{"JAVA_TOOL_OPTIONS=" + testjava.QuickJVM},
		Args: []string{
			"-cp", "classes:lib/*", "example.Api", "--server.address=127.0.0.1", "--server.port=" + port,
			"--spring.security.oauth2.resourceserver.jwt.issuer-uri=" + s.Issuer,
			"--spring.security.oauth2.resourceserver.jwt.audiences=" + s.Audience,
			"--keyraft.nodes=" + strings.Join(s.Nodes, ","), "--keyraft.credential-file=" + s.CredentialFile,
			"--keyraft.instance=" + s.Instance, fmt.Sprintf("--keyraft.bound=%dms", s.Bound.Milliseconds()),
		},
	})
	return httpService(t, p, "http://127.0.0.1:"+port+"/orders")
}

// kafkaBroker is a broker with further lines for its server.properties. launch sets addr.
type kafkaBroker struct{ properties, addr string }

func (b *kafkaBroker) launch(t *testing.T, s settings) service {
	jars, dir := testjava.Install(t)+"/kafka/lib/*", t.TempDir()
	b.addr = "127.0.0.1:" + freePort(t)

	const oauth, mechanism = "org.apache.kafka.common.security.oauthbearer.", "listener.name.client.oauthbearer."
	properties := strings.Join([]string{
		testjava.KafkaProperties(b.addr, "127.0.0.1:"+freePort(t), "127.0.0.1:"+freePort(t)),
		"listener.name.client.sasl.enabled.mechanisms=OAUTHBEARER",
		"listener.name.client.sasl.oauthbearer.jwt.validator.class=io.github.keyraft.revocations.kafka.BrokerValidator",
		mechanism + "sasl.jaas.config=" + oauth + "OAuthBearerLoginModule required;",
		mechanism + "sasl.server.callback.handler.class=" + oauth + "OAuthBearerValidatorCallbackHandler",
		fmt.Sprint(mechanism+"connections.max.reauth.ms=", kafkaSessionMS),
		"connections.max.reauth.ms=1000", // the mechanism's setting must win
		"sasl.oauthbearer.jwks.endpoint.url=" + s.JWKS,
		"sasl.oauthbearer.expected.issuer=" + s.Issuer,
		"sasl.oauthbearer.expected.audience=" + s.Audience,
		"keyraft.nodes=" + strings.Join(s.Nodes, ","),
		"keyraft.credential.file=" + s.CredentialFile,
		"keyraft.instance=" + s.Instance,
		fmt.Sprint("keyraft.bound.ms=", s.Bound.Milliseconds()),
		b.properties,
	}, "\n")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "server.properties"), []byte(properties), 0o600))

	script := `java kafka.tools.StorageTool format -t ` + testjava.KafkaClusterID + ` -c server.properties
		exec java -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=` + s.JWKS + ` kafka.Kafka server.properties`
	p := startProgram(t, proc.Spec{
		Bin: "sh", Args: []string{"-ec", script}, Dir: dir, Env: []string{"CLASSPATH=" + jars, "JAVA_TOOL_OPTIONS=" + testjava.QuickJVM},
	})

	return service{
		LingerMS: kafkaSessionMS,
		Stop:     func() { p.Terminate(2 * time.Minute) },
		Accepts: func(token string) (bool, error) {
			select {
			case <-p.Done():
				t.Fatal("the broker has exited")
			default:
			}
			return testjava.KafkaAccepts(b.addr, token)
		},
	}
}

func TestSpringAndKafkaFollowRevocations(t *testing.T) {
	testsuite.Join(t, "followers")
	runScenario(t, map[string]launcher{"spring": launchSpring, "kafka": new(kafkaBroker).launch})
}

func TestKafkaConnectionEndsWhenTheReceiptSays(t *testing.T) {
	testsuite.Join(t, "followers")
	r, broker := startRig(t), new(kafkaBroker)
	r.launch(map[string]launcher{"kafka": broker.launch})
	token := r.issue()
	var open net.Conn
	testwait.Until(t, "a working connection", func() bool {
		conn, err := net.Dial("tcp", broker.addr)
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		open = conn
		ok, err := testjava.SignInToKafka(conn, token)
		return err == nil && ok && testjava.FetchKafkaMetadata(conn) == nil
	})

	got := r.revoke(token)
	require.Len(t, got.Receipt, 1, "the network threads must share a follower")
	assert.ErrorIs(t, testjava.FetchKafkaMetadata(open), io.EOF)
}

func TestKafkaWithDelegationTokensLingersWithoutBound(t *testing.T) {
	testsuite.Join(t, "followers")
	r, broker := startRig(t), kafkaBroker{properties: "delegation.token.secret.key=secret"}
	r.launch(map[string]launcher{"kafka": broker.launch})
	r.services["kafka"].Stop() // its delegation tokens work again after the next start

	var got receipt
	r.call("POST", "/admin/v1/revocations?wait=gateways&timeout=1s", object{"token": r.issue()}, &got)
	assert.False(t, got.Complete)
	require.Len(t, got.Receipt, 1)
	assert.EqualValues(t, -1, got.Receipt[0].LingerMS)
}

func TestJavaLibraryPassesItsOwnTests(t *testing.T) {
	testsuite.Join(t, "libraries")
	runMavenTests(t, "-DargLine="+testjava.QuickJVM)
}

func TestJavaCheckCost(t *testing.T) {
	testsuite.Join(t, "followers")
	t.Log(runMavenTests(t, "-Dtest=CheckBenchmark"))
}

func runMavenTests(t *testing.T, flag string) string {
	cmd := exec.CommandContext(t.Context(), testsuite.Program(t, "mvn", "maven"), "-q", "-B", "-f", "../../../sdk/java", "test", flag)
	cmd.Env = append(os.Environ(), "MAVEN_OPTS="+testjava.QuickJVM)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}
