package gatewayserver

import (
	"crypto"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/valyala/fasthttp"

	"github.com/keyraft/keyraft/internal/gateway/core"
	"github.com/keyraft/keyraft/internal/textfile"
)

// loadBackendKeys reads the private keys and the certificates of a PEM file. Without a file, there are none.
func loadBackendKeys(file string) (keys []crypto.Signer, certificates []*x509.Certificate, err error) {
	if file == "" {
		return nil, nil, nil
	}
	rest, err := textfile.ReadFile(file)
	if err != nil {
		return nil, nil, err
	}

	for block, rest := pem.Decode(rest); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificate, err := x509.ParseCertificate(block.Bytes)
			if err != nil {
				return nil, nil, fmt.Errorf("certificate %d is damaged: %w", len(certificates)+1, err)
			}
			certificates = append(certificates, certificate)
		}

		if !strings.HasSuffix(block.Type, "PRIVATE KEY") { // such as the parameters that openssl writes
			continue
		}

		var key any
		switch block.Type {
		case "RSA PRIVATE KEY":
			key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
		case "EC PRIVATE KEY":
			key, err = x509.ParseECPrivateKey(block.Bytes)
		default:
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		}
		signer, canSign := key.(crypto.Signer)
		if err != nil || !canSign {
			return nil, nil, fmt.Errorf("key %d is encrypted, damaged or not for signatures", len(keys)+1)
		}
		keys = append(keys, signer)
	}

	if len(keys) == 0 {
		return nil, nil, errors.New("holds no private key")
	}
	return keys, certificates, nil
}

// The paths at which backends find the gateway's public keys.
const (
	keysPath      = "/.well-known/jwks.json"
	wso2KeysPath  = "/jwks"
	discoveryPath = "/.well-known/openid-configuration"
)

// keysCaching lets no cache keep the keys, since a restart may bring another. byu-jwt fails without a max-age.
const keysCaching = "no-cache, max-age=60"

func (s *Server) handleKeys(c *fasthttp.RequestCtx, encode func() ([]byte, error)) {
	if encode == nil {
		writeNotFound(c)
		return
	}
	keys, err := encode()
	if err != nil {
		s.cfg.Logger.Error("the gateway has no key for the JWTs of backends", "error", err)
		writeText(c, fasthttp.StatusServiceUnavailable, "the gateway has no key; see its log\n")
		return
	}
	c.Response.Header.Set("Cache-Control", keysCaching)
	c.SetContentType("application/json")
	c.SetBody(keys)
}

// handleDiscovery leads the libraries of WSO2's backends to the keys. They read only these members of an OpenID Provider's metadata.
func handleDiscovery(c *fasthttp.RequestCtx) {
	scheme := "http"
	if c.IsTLS() || string(c.Request.Header.Peek("X-Forwarded-Proto")) == "https" {
		scheme = "https"
	}
	document, _ := json.Marshal(map[string]any{ // strings always marshal
		"issuer": core.WSO2Issuer, "jwks_uri": scheme + "://" + string(c.Request.Header.Host()) + wso2KeysPath,
		"id_token_signing_alg_values_supported": []string{"RS256", "ES256"},
	})
	c.Response.Header.Set("Cache-Control", keysCaching)
	c.SetContentType("application/json")
	c.SetBody(document)
}

// serveKeys answers a request for the keys at the address where WSO2's gateway has them. It returns false for any other request.
func (p *proxy) serveKeys(w http.ResponseWriter, r *http.Request) bool {
	encode := p.server.cfg.WSO2BackendKeys
	if encode == nil || r.Method != http.MethodGet || r.URL.EscapedPath() != wso2KeysPath {
		return false
	}
	keys, err := encode()
	if err != nil {
		return false
	}
	w.Header().Set("Cache-Control", keysCaching)
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(keys) // the client has gone
	return true
}
