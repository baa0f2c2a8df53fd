package match_test

import (
	"fmt"
	"log"

	"github.com/keyraft/keyraft/internal/match"
)

// The issuer of a token selects its key manager, and the request selects the scopes that it needs.
func Example() {
	table, err := match.New(
		[]match.Manager{
			{Tenant: "shop", Name: "staff", Issuers: []string{"https://staff.example"}},
			{Tenant: "shop", Name: "partners", Issuers: []string{"https://partners.example"}},
		},
		[]match.API{{
			Tenant:      "shop",
			Name:        "orders",
			KeyManagers: []string{"staff"},
			Operations: []match.Operation{
				{Method: "GET", Path: "/orders/{id}", Scopes: []string{"orders:read"}},
				{Method: "DELETE", Path: "/orders/{id}", Scopes: []string{"orders:write"}},
			},
		}},
	)
	if err != nil {
		log.Fatal(err)
	}
	api := table.API("shop", "orders")

	fmt.Println(table.CheckAccess(table.ByIssuer("shop", "https://staff.example"), api) == match.Allowed)
	fmt.Println(table.CheckAccess(table.ByIssuer("shop", "https://partners.example"), api))

	scopes, verdict := api.CheckScopes("orders:read", match.Request{Method: "DELETE", URL: "/orders/7"})
	fmt.Println(verdict, scopes)
	// Output:
	// true
	// key_manager_not_at_api
	// insufficient_scope [orders:write]
}
