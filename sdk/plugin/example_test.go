package plugin_test

import (
	"context"
	"fmt"
	"log"

	"google.golang.org/grpc/status"

	"github.com/keyraft/keyraft/sdk/plugin"
)

// acme is the start of a connector. The folder examples/hydra has a complete one.
type acme struct {
	plugin.UnimplementedConnectorServer
}

// Describe tells Keyraft which form to show to an administrator.
func (acme) Describe(context.Context, *plugin.DescribeRequest) (*plugin.Declaration, error) {
	return &plugin.Declaration{
		DisplayName: "Acme",
		Connection:  []*plugin.Field{{Name: "admin_url", Label: "Admin URL", Kind: "url", Required: true}},
	}, nil
}

// A plug-in's main function calls plugin.Serve(acme{}). Its tests can call the methods directly.
func Example() {
	ctx := context.Background()
	var connector plugin.ConnectorServer = acme{}

	declaration, err := connector.Describe(ctx, &plugin.DescribeRequest{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(declaration.GetDisplayName(), "asks for", declaration.GetConnection()[0].GetName())

	_, err = connector.RotateSecret(ctx, &plugin.ClientRequest{})
	fmt.Println("RotateSecret:", status.Code(err))
	// Output:
	// Acme asks for admin_url
	// RotateSecret: Unimplemented
}
