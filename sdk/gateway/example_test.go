package gateway_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"strings"
	"time"

	"github.com/keyraft/keyraft/sdk/gateway"
)

// This gateway protects one audience. It rejects all tokens after ten seconds without contact with the cluster,
// and resumes from a cache file after a restart.
func ExampleNew() {
	g, err := gateway.New(gateway.Config{
		Nodes:          []string{"https://sts-1.example:9443", "https://sts-2.example:9443"},
		CredentialFile: "/etc/keyraft/gateway.cred",
		CacheFile:      "/var/lib/keyraft/gateway.cache",
		MaxStaleness:   10 * time.Second,
		Audience:       []string{"https://orders.example"},
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		log.Println(g.Run(ctx))
		log.Println(g.Deregister(context.Background())) // receipts no longer wait for this process
	}()
}

// This middleware allows a request if its token is valid for the given API.
func ExampleGateway_Validate() {
	var g *gateway.Gateway // created by New, with Run already started
	protect := func(api string, next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
			who, err := g.Validate(r.Context(), gateway.Request{Scheme: scheme, Token: token, API: api, Method: r.Method, URL: r.URL.String()})
			var refused *gateway.Refusal
			if errors.As(err, &refused) {
				refused.Respond(w)
				return
			}
			log.Printf("%s may read: %v", who, who.HasScope("orders:read"))
			next.ServeHTTP(w, r)
		})
	}
	http.Handle("/orders/", protect("orders", http.NotFoundHandler()))
}

// The reason for a rejection is one of a fixed set of values.
func ExampleReasonOf() {
	err := fmt.Errorf("orders: %w", &gateway.Refusal{Reason: gateway.Revoked, Status: 401})
	fmt.Println(gateway.ReasonOf(err), gateway.ReasonOf(errors.New("something else")))
	// Output: revoked internal
}

// A readiness check can use the gateway's status.
func ExampleGateway_Status() {
	var g *gateway.Gateway // created by New
	http.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if s := g.Status(); s.Refusing {
			http.Error(w, fmt.Sprintf("head %d is %v old: %s", s.Head, s.HeadAge, s.Problem), http.StatusServiceUnavailable)
		}
	})
}
