package config

import "net"

// HasSource reports whether the sealing key comes from outside the data folder.
func (s Seal) HasSource() bool { return s.KeyFile != "" || s.KeyEnv != "" || len(s.KeyExec) > 0 }

// CheckFounding returns an error unless these settings are safe for a new cluster. A node of an existing one only warns,
// because an upgrade must not stop it.
func (c Config) CheckFounding() error {
	k := &checker{}
	if c.lacksSealSource() {
		k.addError("seal", "names no source of the sealing key, so the key would lie beside the data that it protects",
			"set seal.key_file, seal.key_env or seal.key_exec; for a trial, set seal.key_in_data_dir or start with --dev")
	}
	if !c.Dev && c.exposesPlainHTTP() {
		k.addError("api_addr", c.APIAddr+" would serve secrets and tokens in plain HTTP beyond this machine",
			"set tls.cert_file and tls.key_file, or name the proxy that terminates TLS in proxy.trusted; if the network encrypts, set plain_http")
	}
	return k.err()
}

func (c Config) lacksSealSource() bool {
	return !c.Dev && !c.Seal.HasSource() && !c.Seal.KeyInDataDir
}

// exposesPlainHTTP reports whether other machines reach the API without TLS, and no setting says that this is meant.
func (c Config) exposesPlainHTTP() bool {
	host, _, _ := net.SplitHostPort(c.APIAddr)
	return !c.DevTLS && !c.TLS.IsEnabled() && !isLoopback(host) && len(c.Proxy.Trusted) == 0 && !c.PlainHTTP
}
