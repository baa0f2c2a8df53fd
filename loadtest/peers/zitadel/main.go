// Command zitadel runs the zitadel/oidc example server for "make bench". It keeps the example's router,
// provider and in-memory store, but signs with ES256 and discards logs. It has two client credentials
// clients, for JWTs and for opaque tokens. See docs/internals/benchmarks.md.
//
// It is a separate module, to keep its dependencies out of Keyraft's go.mod.
package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/zitadel/oidc/v3/example/server/exampleop"
	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"
)

// IDs of the benchmark clients. Both use the secret from PEER_CLIENT_SECRET.
const (
	clientJWT    = "bench-jwt"
	clientOpaque = "bench-opaque"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	secret := os.Getenv("PEER_CLIENT_SECRET")
	if secret == "" {
		return errors.New("PEER_CLIENT_SECRET is empty: set it to the secret of the two clients")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("listen on loopback: %w", err)
	}
	issuer := "http://" + listener.Addr().String()
	store, err := newStore(issuer, secret)
	if err != nil {
		return err
	}
	router := exampleop.SetupServer(issuer, store, slog.New(slog.DiscardHandler), false)
	server := &http.Server{Handler: router, ReadHeaderTimeout: 10 * time.Second}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	if err := json.NewEncoder(os.Stdout).Encode(map[string]string{"msg": "ready", "url": issuer}); err != nil {
		return fmt.Errorf("print the ready line: %w", err)
	}
	select {
	case err := <-served:
		return fmt.Errorf("serve: %w", err)
	case <-ctx.Done():
		return server.Close()
	}
}

// store wraps the zitadel/oidc example storage with the benchmark's own signing key and clients.
type store struct {
	*storage.Storage
	secret  string
	clients map[string]serviceClient
	key     *signingKey
}

func newStore(issuer, secret string) (*store, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the signing key: %w", err)
	}
	jwt, opaque := storage.WebClient(clientJWT, secret), storage.WebClient(clientOpaque, secret)
	storage.RegisterClients(jwt, opaque) // required for introspection
	return &store{
		Storage: storage.NewStorage(subjects{storage.NewUserStore(issuer)}),
		secret:  secret,
		clients: map[string]serviceClient{
			clientJWT:    {jwt, op.AccessTokenTypeJWT},
			clientOpaque: {opaque, op.AccessTokenTypeBearer},
		},
		key: &signingKey{id: "ES256", private: key},
	}, nil
}

// ClientCredentials checks the client of a client credentials request.
func (s *store) ClientCredentials(_ context.Context, id, secret string) (op.Client, error) {
	client, ok := s.clients[id]
	if !ok || subtle.ConstantTimeCompare([]byte(secret), []byte(s.secret)) != 1 {
		return nil, errors.New("wrong service client or secret")
	}
	return client, nil
}

// ClientCredentialsTokenRequest describes the token to issue, with the client as subject and audience.
func (s *store) ClientCredentialsTokenRequest(_ context.Context, id string, scopes []string) (op.TokenRequest, error) {
	return &oidc.JWTTokenRequest{Subject: id, Audience: []string{id}, Scopes: scopes}, nil
}

// SigningKey returns the ES256 key with which the benchmark server signs tokens.
func (s *store) SigningKey(context.Context) (op.SigningKey, error) { return s.key, nil }

// SignatureAlgorithms returns the algorithms for the discovery document.
func (s *store) SignatureAlgorithms(context.Context) ([]jose.SignatureAlgorithm, error) {
	return []jose.SignatureAlgorithm{jose.ES256}, nil
}

// KeySet returns the public signing key.
func (s *store) KeySet(context.Context) ([]op.Key, error) {
	return []op.Key{&publicKey{s.key}}, nil
}

// serviceClient is an example client that may use the client credentials grant.
type serviceClient struct {
	*storage.Client
	tokens op.AccessTokenType
}

// GrantTypes returns only the client credentials grant.
func (c serviceClient) GrantTypes() []oidc.GrantType {
	return []oidc.GrantType{oidc.GrantTypeClientCredentials}
}

// AccessTokenType chooses between a JWT and an opaque token.
func (c serviceClient) AccessTokenType() op.AccessTokenType { return c.tokens }

// subjects is a user store that also treats the benchmark clients as users. Without it, the zitadel/oidc
// example server would report the clients' tokens as inactive on introspection.
type subjects struct{ storage.UserStore }

// GetUserByID returns the user with this ID, or a placeholder user for the ID of a benchmark client.
func (s subjects) GetUserByID(id string) *storage.User {
	if id == clientJWT || id == clientOpaque {
		return &storage.User{ID: id, Username: id}
	}
	return s.UserStore.GetUserByID(id)
}

type signingKey struct {
	id      string
	private *ecdsa.PrivateKey
}

func (k *signingKey) SignatureAlgorithm() jose.SignatureAlgorithm { return jose.ES256 }
func (k *signingKey) Key() any                                    { return k.private }
func (k *signingKey) ID() string                                  { return k.id }

type publicKey struct{ signing *signingKey }

func (k *publicKey) Algorithm() jose.SignatureAlgorithm { return jose.ES256 }
func (k *publicKey) Use() string                        { return "sig" }
func (k *publicKey) Key() any                           { return &k.signing.private.PublicKey }
func (k *publicKey) ID() string                         { return k.signing.id }
