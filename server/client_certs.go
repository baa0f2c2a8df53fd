package server

import (
	"log/slog"
	"net/netip"

	"github.com/keyraft/keyraft/httpapi"
	"github.com/keyraft/keyraft/server/config"
	"github.com/keyraft/keyraft/server/process"
)

// newClientCAs loads the client CAs from file. An empty name means no CAs.
func newClientCAs(file string, log *slog.Logger) (*process.CAFile, error) {
	cas, err := process.LoadCAFile(file, nil, log)
	if err != nil {
		return nil, config.NewError("tls.client_ca_file", err.Error(), "give a PEM file with the CAs of client certificates")
	}
	return cas, nil
}

// clientCerts returns the source of client certificates (TLS or a proxy header), or nil if they are disabled.
func clientCerts(cfg *config.Config) *httpapi.ClientCerts {
	if !cfg.TLS.RequestsClientCerts() && cfg.Proxy.ClientCertHeader == "" {
		return nil
	}
	return &httpapi.ClientCerts{Header: cfg.Proxy.ClientCertHeader}
}

// parseTrustedProxies returns the networks of the proxies whose forwarding headers are trusted.
func parseTrustedProxies(cfg *config.Config) (httpapi.Proxies, error) {
	var out httpapi.Proxies
	for _, text := range cfg.Proxy.Trusted {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, config.NewError("proxy.trusted", err.Error(), "write it as 10.0.0.5/32 or fd00::/8")
		}
		out = append(out, network)
	}
	return out, nil
}
