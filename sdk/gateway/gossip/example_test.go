package gossip_test

import (
	"context"
	"fmt"
	"log"

	"github.com/keyraft/keyraft/sdk/gateway"
	"github.com/keyraft/keyraft/sdk/gateway/gossip"
)

func ExampleNew() {
	// POST /admin/v1/gateways hands out both.
	credential, key := "the gateway's credential", []byte("the pool's key, of just 32 bytes")

	membership, err := gossip.New(gossip.Config{BindAddr: "10.0.0.7:7947", Key: key})
	if err != nil {
		log.Fatal(err)
	}
	g, err := gateway.New(gateway.Config{
		Nodes:      []string{"https://sts-1.example:9443"},
		Credential: func(context.Context) (string, error) { return credential, nil },
		Gossip:     membership,
	})
	if err != nil {
		log.Fatal(err)
	}

	// g.Run contacts a node first, and then joins the pool.
	fmt.Println("refuses tokens until then:", g.Status().Refusing)
	// Output: refuses tokens until then: true
}
