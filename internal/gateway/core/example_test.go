package core_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/keyraft/keyraft/internal/gateway/core"
)

// A gateway accepts a token without asking the cluster, until the token's revocation arrives.
func Example() {
	cluster, nodeURL, stop := startExampleCluster() // stands in for Keyraft
	defer stop()

	g, err := core.New(core.Config{
		Nodes:      []string{nodeURL},
		Credential: func(context.Context) (string, error) { return cluster.credential, nil },
		Audience:   []string{"https://orders.example"},
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { _ = g.Run(ctx) }()
	for g.Status().Refusing {
		time.Sleep(10 * time.Millisecond)
	}

	token := cluster.mint(map[string]any{"sub": "alice", "client_id": "shop", "aud": "https://orders.example"})
	req := core.Request{Scheme: "Bearer", Token: token}
	identity, err := g.Validate(ctx, req)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("hello,", identity.Subject)

	seq := cluster.revoke("client", "shop")
	for g.Status().Head < seq {
		time.Sleep(10 * time.Millisecond)
	}
	_, err = g.Validate(ctx, req)
	fmt.Println(core.ReasonOf(err))
	// Output:
	// hello, alice
	// revoked
}
