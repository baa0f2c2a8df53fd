package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// node is the Keyraft node of one plan.
type node struct {
	suite    *suite
	process  *process
	admin    api
	alias    string // of the plan, in the suite
	dir      string
	issuer   string
	password string // of the user
}

const (
	username  = "bob"
	allScopes = "openid profile email address phone offline_access"
)

// startNode returns when the node is ready. The caller must stop its process.
func startNode(ctx context.Context, s *suite, binary, alias string) (*node, error) {
	port, err := findFreePort(ctx)
	if err != nil {
		return nil, err
	}

	n := &node{suite: s, alias: alias, dir: filepath.Join(s.dir, alias), issuer: "https://localhost:" + port, password: rand.Text()}
	n.admin = api{s.client, n.issuer + "/admin/v1", rand.Text() + rand.Text()}
	if err := os.Mkdir(n.dir, 0o700); err != nil {
		return nil, err
	}
	tokenFile := filepath.Join(n.dir, "admin-token")
	if err := os.WriteFile(tokenFile, []byte(n.admin.token), 0o600); err != nil {
		return nil, err
	}

	ca := filepath.Join(s.dir, caFile)
	//nolint:gosec // the user names the program
	cmd := exec.CommandContext(ctx, binary, "server", "--dev", "--issuer", n.issuer, "--api-addr", "127.0.0.1:"+port,
		"--data-dir", filepath.Join(n.dir, "data"), "--admin-token-file", tokenFile, "--tls-client-ca-file", ca,
		"--tls-cert-file", filepath.Join(s.dir, certFile), "--tls-key-file", filepath.Join(s.dir, keyFile))
	cmd.Env = append(os.Environ(), "SSL_CERT_FILE="+ca) // the node fetches keys from the suite, and sends it logout tokens
	if n.process, err = startProcess(cmd, filepath.Join(n.dir, "keyraft.log")); err != nil {
		return nil, err
	}

	if err := n.process.await(ctx, func() error { return n.checkKeys(ctx) }); err != nil {
		n.process.stop()
		return nil, err
	}
	return n, nil
}

// checkKeys returns an error until the new node has published its first key.
func (n *node) checkKeys(ctx context.Context) error {
	var set json.RawMessage
	if err := (api{client: n.suite.client, base: n.issuer}).call(ctx, "GET", "/oauth2/jwks", nil, &set); err != nil {
		return err
	}
	if !bytes.Contains(set, []byte(`"ES256"`)) {
		return errors.New("the node has not created its first key")
	}
	return nil
}

// configure creates the user and the clients that p needs, and returns the suite's configuration for p.
func (n *node) configure(ctx context.Context, p plan) (object, error) {
	if err := n.createUser(ctx); err != nil {
		return nil, err
	}

	config := object{
		"alias": n.alias, "description": "Keyraft",
		"server": object{
			"discoveryUrl": n.issuer + "/.well-known/openid-configuration", "login_hint": username,
		},
		"resource": object{"resourceUrl": n.issuer + "/oauth2/userinfo"},
	}
	config["browser"], config["override"] = n.browserScripts(p)
	if p.clients == fapiClients || p.clients == cibaClients {
		return config, n.createFAPIClients(ctx, p, config)
	}

	grants := []string{"authorization_code", "refresh_token", "implicit"}
	settings := object{"grant_types": append(grants, "client_credentials"), "session_management": p.id == "session"}
	if err := n.admin.call(ctx, "PATCH", "/tenants/default", settings, nil); err != nil {
		return nil, err
	}
	policy := object{
		"open": true, "assertion_audience_token_endpoint": true, "grant_types": grants, "scopes": strings.Fields(allScopes),
		"max_clients": 1000, "max_per_address": 1000,
	}
	if err := n.admin.call(ctx, "PUT", "/registration-policy", policy, nil); err != nil {
		return nil, err
	}

	if p.clients == staticClients {
		return config, n.createStaticClients(ctx, config)
	}
	config["client"] = object{"client_name": "First client"}
	config["client2"] = object{"client_name": "Second client"}
	return config, nil
}

// createUser creates a user who has all standard claims (OpenID Connect Core §5.1).
func (n *node) createUser(ctx context.Context) error {
	return n.admin.call(ctx, "POST", "/users", object{
		"username": username, "password": n.password, "name": "Bob Builder", "given_name": "Bob", "family_name": "Builder", "locale": "en-GB",
		"email": "bob@example.com", "email_verified": true, "phone_number": "+44 20 7946 0000", "phone_number_verified": true,
		"claims": object{
			"middle_name": "B", "nickname": "bobby", "profile": "https://bob.example/", "picture": "https://bob.example/b.png",
			"website": "https://bob.example/", "gender": "male", "birthdate": "1980-12-31", "zoneinfo": "Europe/London",
			"address": object{"formatted": "1 High Street, London", "country": "GB"},
		},
	}, nil)
}

func (n *node) callback() string { return n.suite.base + "/test/a/" + n.alias + "/callback" }

func (n *node) createStaticClients(ctx context.Context, config object) error {
	methods := map[string]string{"client": "client_secret_basic", "client2": "client_secret_basic", "client_secret_post": "client_secret_post"}
	for name, method := range methods {
		var created object
		err := n.admin.call(ctx, "POST", "/clients", object{
			"client_id": name, "token_endpoint_auth_method": method, "redirect_uris": []string{n.callback()}, "scope": allScopes,
			"grant_types":    []string{"authorization_code", "refresh_token", "implicit"},
			"response_types": []string{"code", "id_token", "id_token token", "code id_token", "code token", "code id_token token"},
		}, &created)
		if err != nil {
			return err
		}
		config[name] = object{"client_id": name, "client_secret": created["client_secret"]}
	}
	return nil
}

func (n *node) createFAPIClients(ctx context.Context, p plan, config object) error {
	for _, suffix := range []string{"", "2"} {
		id := "client" + suffix
		own, err := newCredential(id, n.suite.ca)
		if err != nil {
			return err
		}
		public, private := own.keySets()
		if err := n.admin.call(ctx, "POST", "/clients", n.fapiRegistration(p, id, public), nil); err != nil {
			return err
		}
		config[id] = object{
			"client_id": id, "scope": "openid profile", "jwks": private,
			"hint_type": "login_hint", "hint_value": username, "acr_value": "urn:keyraft:acr:1fa", // for CIBA
		}
		config["mtls"+suffix] = object{"cert": string(own.certPEM()), "key": string(own.keyPEM())}
	}
	if p.clients == cibaClients {
		path := "/approve/" + n.alias
		n.suite.routes.Handle("POST "+path, newApprover(n))
		config["automated_ciba_approval_url"] = n.suite.base + path + "?decision={action}"
	}
	return nil
}

// fapiRegistration returns the settings that make a client follow the profile of plan p.
func (n *node) fapiRegistration(p plan, id string, jwks object) object {
	c := object{"client_id": id, "scope": "openid profile offline_access", "jwks": jwks, "id_token_signed_response_alg": "PS256"}
	if p.variant["client_auth_type"] == "mtls" {
		maps.Copy(c, object{"token_endpoint_auth_method": "tls_client_auth", "tls_client_auth_subject_dn": "CN=" + id})
	} else {
		maps.Copy(c, object{"token_endpoint_auth_method": "private_key_jwt", "token_endpoint_auth_signing_alg": "PS256"})
		c["assertion_audience_token_endpoint"] = p.clients == cibaClients
	}
	if p.variant["sender_constrain"] == "dpop" {
		c["dpop_bound_access_tokens"] = true
	} else {
		c["tls_client_certificate_bound_access_tokens"] = true
	}

	if p.clients == cibaClients {
		maps.Copy(c, object{
			"grant_types": []string{"urn:openid:params:grant-type:ciba", "refresh_token"}, "backchannel_token_delivery_mode": "poll",
			"backchannel_authentication_request_signing_alg": "PS256",
		})
		return c
	}

	maps.Copy(c, object{
		"grant_types": []string{"authorization_code", "refresh_token"}, "require_pkce": true, "require_pushed_authorization_requests": true,
		"redirect_uris":     []string{n.callback(), n.callback() + "?dummy1=lorem&dummy2=ipsum"},
		"id_token_omit_sid": true, // one module warns of sid as an unknown claim
	})
	if p.variant["fapi_response_mode"] == "jarm" {
		maps.Copy(c, object{"require_signed_request_object": true, "request_object_signing_alg": "PS256", "authorization_signed_response_alg": "PS256"})
	}
	return c
}
