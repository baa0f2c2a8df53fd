package integrations

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testjava"
	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

// installKafka downloads Kafka from Maven Central, and adds the start scripts of its distribution to the PATH.
func (g *guide) installKafka() {
	dir := g.installJava(testjava.KafkaVersion)
	for script, class := range map[string]string{
		"kafka-storage.sh": "kafka.tools.StorageTool", "kafka-server-start.sh": "kafka.Kafka", "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
	} {
		text := fmt.Sprintf("#!/bin/sh\nexec java $KAFKA_OPTS -cp '%s/kafka/lib/*' %s \"$@\"\n", dir, class)
		require.NoError(g.t, os.Chmod(g.writeFile("bin/"+script, text), 0o755))
	}
	g.addToPath(g.dir + "/bin")
}

func signInToKafka(t *testing.T, addr, token string) bool {
	ok, err := testjava.KafkaAccepts(addr, token)
	require.NoError(t, err)
	return ok
}

func TestGuideKafka(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "kafka", 9092, 9093, 9094)
	g.installKafka()
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.run("Allow Keyraft's URLs")
	g.run("Refuse revoked tokens")
	g.writeFile("server.properties", testjava.KafkaProperties(g.addr(9092), g.addr(9093), g.addr(9094)))
	g.runScript("cat oauth.properties revocations.properties >> server.properties")
	g.runScript("kafka-storage.sh format -c server.properties -t " + testjava.KafkaClusterID)
	g.startScript("exec kafka-server-start.sh server.properties", 9092)

	g.check("client with a secret", func(*testing.T) { g.run("Connect with a secret") })
	g.check("client without a secret", func(t *testing.T) {
		assert.Contains(t, g.run("Connect without a secret"), "orders")
	})
	g.check("token for another audience refused", func(t *testing.T) {
		token := g.runScript("keyraft client create --id other --secret-out other.secret >&2; keyraft token issue --client-id other --client-secret-file other.secret")
		assert.False(t, signInToKafka(t, g.addr(9092), token), "the broker accepts the token")
	})
	g.checkTokens(tokenChecks{
		lingers:  true,
		clientID: "orders",
		issue: func() string {
			return g.runScript("keyraft token issue --client-id orders --client-secret-file orders.secret")
		},
		accepts: func(t *testing.T, token string) bool { return signInToKafka(t, g.addr(9092), token) },
	})
}
