package admin_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/keyraft/keyraft/sdk/admin"
)

func Example() {
	// This server stands in for a node, such as http://127.0.0.1:9763 after "keyraft server --dev".
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		fmt.Println(req.Method, req.URL)
		_, _ = fmt.Fprint(w, `{"client_id": "orders", "client_secret": "shown-only-once"}`)
	}))
	defer server.Close()

	node := admin.New(server.URL, "the admin token")
	client, err := admin.CreateClient(admin.ClientRegistration{
		ClientID:   "orders",
		GrantTypes: []string{"client_credentials"},
	}).Do(context.Background(), node)
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println(client.ClientID, client.ClientSecret)
	// Output:
	// POST /admin/v1/clients
	// orders shown-only-once
}
