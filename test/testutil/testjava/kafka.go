package testjava

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"
)

// KafkaClusterID is a valid ID for formatting a broker's storage.
const KafkaClusterID = "q1Sh-9_ISia_zwGINzRvyQ"

// KafkaProperties returns the settings of a single broker with listeners on the three addresses. CLIENT demands SASL.
func KafkaProperties(client, controller, internal string) string {
	return fmt.Sprintf(`process.roles=broker,controller
		node.id=1
		listeners=CLIENT://%s,CONTROLLER://%s,INTERNAL://%s
		controller.quorum.voters=1@%[2]s
		listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:PLAINTEXT
		controller.listener.names=CONTROLLER
		inter.broker.listener.name=INTERNAL
		broker.session.timeout.ms=300000
		initial.broker.registration.timeout.ms=300000
		log.dirs=kafka-data
		`, client, controller, internal)
}

// KafkaAccepts reports whether the broker at addr lets a new connection sign in with the token.
func KafkaAccepts(addr, token string) (bool, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	return SignInToKafka(conn, token)
}

// SignInToKafka runs a SASL OAUTHBEARER login (RFC 7628) and reports whether the broker accepts the token.
// Kafka's own tools would need a new JVM for each token.
func SignInToKafka(conn net.Conn, token string) (bool, error) {
	const saslHandshake, saslAuthenticate = 17, 36
	response, err := callKafka(conn, saslHandshake, 1, []byte("\x00\x0bOAUTHBEARER"))
	if err != nil {
		return false, err
	}
	if code := binary.BigEndian.Uint16(response); code != 0 {
		return false, fmt.Errorf("the handshake failed with the error code %d", code)
	}

	response, err = callKafka(conn, saslAuthenticate, 0, prefixLength([]byte("n,,\x01auth=Bearer "+token+"\x01\x01")))
	if err != nil {
		return false, err
	}
	challenged := bytes.Contains(response, []byte(`"status"`)) // that is how a refusal comes
	return binary.BigEndian.Uint16(response) == 0 && !challenged, nil
}

// FetchKafkaMetadata sends a request that needs a login, and fails unless the broker answers it.
func FetchKafkaMetadata(conn net.Conn) error {
	const metadata = 3
	_, err := callKafka(conn, metadata, 4, make([]byte, 5)) // of no topics
	return err
}

func callKafka(conn net.Conn, key, version byte, body []byte) ([]byte, error) {
	if err := conn.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
		return nil, err
	}
	request := append([]byte{0, key, 0, version, 0, 0, 0, 1, 0, 0}, body...) // correlation ID 1, empty client ID
	if _, err := conn.Write(prefixLength(request)); err != nil {
		return nil, err
	}
	var header struct{ Size, CorrelationID uint32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return nil, err
	}
	response := make([]byte, header.Size-4)
	_, err := io.ReadFull(conn, response)
	return response, err
}

func prefixLength(data []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
}
