package integrations

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keyraft/keyraft/test/testutil/testsuite"
)

const kafkaVersion = "4.2.0"

// installKafka downloads Kafka from Maven Central, and adds the start scripts of its distribution to the PATH.
func (g *guide) installKafka() {
	g.setVersion(kafkaVersion)
	g.requireProgram("java")
	var dependencies string
	for _, name := range []string{"kafka_2.13", "kafka-tools"} {
		dependencies += "<dependency><groupId>org.apache.kafka</groupId><artifactId>" + name + "</artifactId><version>" + kafkaVersion + "</version></dependency>"
	}
	dir := g.installOnce("mvn", `echo '<project><modelVersion>4.0.0</modelVersion><groupId>test</groupId><artifactId>kafka</artifactId><version>1</version>
		<dependencies>`+dependencies+`</dependencies></project>' > pom.xml
		MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies -DoutputDirectory=libs`)
	for script, class := range map[string]string{
		"kafka-storage.sh": "kafka.tools.StorageTool", "kafka-server-start.sh": "kafka.Kafka", "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
	} {
		text := fmt.Sprintf("#!/bin/sh\nexec java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC $KAFKA_OPTS -cp '%s/libs/*' %s \"$@\"\n", dir, class)
		require.NoError(g.t, os.Chmod(g.writeFile("bin/"+script, text), 0o755))
	}
	g.addToPath(g.dir + "/bin")
}

// signInToKafka runs a SASL OAUTHBEARER login (RFC 7628) in Kafka's protocol and reports whether the broker
// accepts the token. Kafka's own tools would need a new JVM for each token.
func signInToKafka(t *testing.T, addr, token string) bool {
	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	order := binary.BigEndian
	call := func(key, version byte, body []byte) []byte {
		request := append([]byte{0, key, 0, version, 0, 0, 0, 1, 0, 0}, body...) // correlation ID 1, empty client ID
		_, err := conn.Write(append(order.AppendUint32(nil, uint32(len(request))), request...))
		require.NoError(t, err)
		var size uint32
		require.NoError(t, binary.Read(conn, order, &size))
		response := make([]byte, size)
		_, err = io.ReadFull(conn, response)
		require.NoError(t, err)
		return response[4:] // without the correlation ID
	}
	const saslHandshake, saslAuthenticate = 17, 36
	code := order.Uint16(call(saslHandshake, 1, []byte("\x00\x0bOAUTHBEARER")))
	require.Zero(t, code, "the handshake failed with the error code %d", code)
	message := "n,,\x01auth=Bearer " + token + "\x01\x01"
	response := call(saslAuthenticate, 0, append(order.AppendUint32(nil, uint32(len(message))), message...))
	return order.Uint16(response) == 0 && !strings.Contains(string(response), `"status"`) // a refusal comes as a challenge
}

func TestGuideKafka(t *testing.T) {
	testsuite.Join(t, "guides")
	g := openGuide(t, "kafka", 9092, 9093, 9094)
	g.installKafka()
	g.startKeyraft()
	g.run("Set up Keyraft")
	g.run("Allow Keyraft's URLs")
	g.writeFile("server.properties", fmt.Sprintf(`process.roles=broker,controller
		node.id=1
		listeners=CLIENT://%s,CONTROLLER://%s,INTERNAL://%s
		controller.quorum.voters=1@%[2]s
		listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
		controller.listener.names=CONTROLLER
		inter.broker.listener.name=INTERNAL
		broker.session.timeout.ms=300000
		initial.broker.registration.timeout.ms=300000
		log.dirs=kafka-data
		`, g.addr(9092), g.addr(9093), g.addr(9094)))
	g.runScript("cat oauth.properties >> server.properties; kafka-storage.sh format -t q1Sh-9_ISia_zwGINzRvyQ -c server.properties")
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
		clientID: "orders",
		issue: func() string {
			return g.runScript("keyraft token issue --client-id orders --client-secret-file orders.secret")
		},
		accepts:           func(t *testing.T, token string) bool { return signInToKafka(t, g.addr(9092), token) },
		ignoresRevocation: true,
	})
}
