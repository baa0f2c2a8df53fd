// Package plugin is the SDK for custom Keyraft connectors. A plug-in is a program that implements
// ConnectorServer and calls Serve. It does not link Keyraft's server code.
//
//	func main() { plugin.Serve(&acme{}) }
//
// Keyraft starts the configured program with a minimal environment and connects over a local socket, with
// certificates generated for each start. It kills a plug-in that does not respond. See docs/guides/apis/connectors.md.
package plugin

import (
	"context"
	"os"
	"time"

	"github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"
)

// Name is the go-plugin name of the connector service.
const Name = "connector"

// HandshakeConfig returns the go-plugin handshake, which detects a plug-in that was started by hand or has
// the wrong version. It provides no security; TLS certificates protect the connection.
func HandshakeConfig() plugin.HandshakeConfig {
	return plugin.HandshakeConfig{ProtocolVersion: 1, MagicCookieKey: "KEYRAFT_CONNECTOR", MagicCookieValue: "a key manager speaks to Keyraft here"}
}

// Serve runs c as a plug-in's gRPC service. It blocks until Keyraft stops the plug-in or exits.
func Serve(c ConnectorServer) {
	parent := os.Getppid()
	go func() {
		for range time.Tick(time.Second) {
			if os.Getppid() != parent {
				os.Exit(0)
			}
		}
	}()
	plugin.Serve(&plugin.ServeConfig{
		HandshakeConfig: HandshakeConfig(), Plugins: plugin.PluginSet{Name: &Bridge{Connector: c}}, GRPCServer: plugin.DefaultGRPCServer,
	})
}

// Bridge adapts the connector gRPC service to HashiCorp's go-plugin library. Both Keyraft (the client) and
// the plug-in process (the server) use it.
type Bridge struct {
	plugin.NetRPCUnsupportedPlugin
	Connector ConnectorServer // nil on Keyraft's side
}

// GRPCServer registers the connector service on s. go-plugin calls it in the plug-in's process.
func (b *Bridge) GRPCServer(_ *plugin.GRPCBroker, s *grpc.Server) error {
	RegisterConnectorServer(s, b.Connector)
	return nil
}

// GRPCClient returns a ConnectorClient that uses conn. go-plugin calls it in Keyraft's process.
func (*Bridge) GRPCClient(_ context.Context, _ *plugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return NewConnectorClient(conn), nil
}
