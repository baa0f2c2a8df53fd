package config

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/keyraft/keyraft/internal/lazyregexp"
	"github.com/keyraft/keyraft/internal/oauth"
)

// tlsAPIAddr is the default API address when TLS is enabled.
const tlsAPIAddr = "127.0.0.1:9443"

// freePort lets the OS pick a port. It is the default cluster and gossip address with --dev, so that several
// nodes can run on one machine.
const freePort = "127.0.0.1:0"

// headerName matches valid header names. It excludes underscores, which servers and proxies turn into dashes.
var headerName = lazyregexp.New(`^[A-Za-z0-9-]{1,64}$`)

var nodeID = lazyregexp.New(`^[a-z0-9-]{1,64}$`)

// envName matches valid environment variable names.
var envName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

// fillDefaults sets the defaults that depend on other settings.
func (c *Config) fillDefaults(settings Settings) {
	replace := func(key string, field *string, value string) {
		for i := range settings {
			if settings[i].Key == key && (settings[i].Origin == FromDefault || settings[i].Value == "") {
				*field = value
				settings[i].Value = value
			}
		}
	}

	c.normalizeIssuer(settings)
	c.applyTiming(settings)
	if c.DevTLS || c.TLS.IsEnabled() {
		replace("api_addr", &c.APIAddr, tlsAPIAddr)
	}

	if c.Dev {
		replace("cluster_addr", &c.ClusterAddr, freePort)
		replace("gossip_addr", &c.GossipAddr, freePort)
		for i := range settings {
			if settings[i].Key == "storage.ballast" && settings[i].Origin == FromDefault {
				c.Storage.Ballast = 0
				settings[i].Value = "0"
			}
			if settings[i].Key == "shutdown_delay" && settings[i].Origin == FromDefault {
				c.ShutdownDelay = 0
				settings[i].Value = "0s"
			}
		}
	}

	if host, _, err := net.SplitHostPort(c.GossipAddr); err == nil {
		replace("gateway_gossip_addr", &c.GatewayGossipAddr, net.JoinHostPort(host, "0"))
	}
	replace("api_advertise_addr", &c.APIAdvertise, c.APIAddr)
	replace("cluster_advertise_addr", &c.ClusterAdvertise, c.ClusterAddr)
	replace("gossip_advertise_addr", &c.GossipAdvertise, c.GossipAddr)
	replace("gateway_gossip_advertise_addr", &c.GatewayGossipAdvertise, c.GatewayGossipAddr)
}

// checker collects validation errors.
type checker struct{ errs Errors }

// addError records an error for the setting named key. The optional relatedKeys name other settings. If the
// user did not set key, the error points to the place where a related setting was set.
func (k *checker) addError(key, problem, fix string, relatedKeys ...string) {
	k.errs = append(k.errs, &Error{Key: key, Problem: problem, Fix: fix, relatedKeys: relatedKeys})
}

func (k *checker) err() error {
	if len(k.errs) == 0 {
		return nil
	}
	return k.errs
}

// Validate checks the settings and the rules between them. Unlike Load, it gives no file positions.
func (c Config) Validate() error {
	k := &checker{}
	if c.Data == "" {
		k.addError("data_dir", "is empty", "name a folder, such as ./keyraft-data")
	}
	if c.NodeID != "" && !nodeID.MatchString(c.NodeID) {
		k.addError("node_id", fmt.Sprintf("%q is not a node id", truncateLine(c.NodeID)), "use 1 to 64 of a-z, 0-9 and the hyphen: the id is part of the node's certificate")
	}
	if c.DevTLS && !c.Dev {
		k.addError("dev_tls", "is on without dev", "start with --dev, or set tls.cert_file and tls.key_file")
	}
	if len(c.Apply) > 0 && (!c.Dev || c.Join != "") {
		k.addError("apply", "works only at a node with dev that joins no cluster", "start with --dev alone, or run 'keyraft apply' once the node is ready")
	}
	if len(c.ApplyVarFiles) > 0 && len(c.Apply) == 0 {
		k.addError("apply_var_file", "is set without apply", "name the files that have the variables with --apply")
	}
	if c.DevTLS && c.TLS.IsEnabled() {
		k.addError("dev_tls", "is on although tls.cert_file names a certificate", "keep one of the two")
	}

	c.validateIssuer(k)
	c.validateStart(k)
	c.validatePeers(k)
	c.validatePlacement(k)
	c.validateAddresses(k)
	k.checkTLS(TLS{c.TLS.CertFile, c.TLS.KeyFile})
	c.validateProxy(k)
	c.validateAdminAllow(k)
	c.validateNTLM(k)
	c.SMTP.validate(k)
	c.Backup.validate(k)
	c.validateSeal(k)
	c.validateTimes(k)

	if c.Storage.FullSpace > c.Storage.LowSpace {
		k.addError("storage.full_space", fmt.Sprintf("is %s, which is more than storage.low_space (%s)", c.Storage.FullSpace, c.Storage.LowSpace),
			"lower full_space, or raise low_space", "storage.low_space")
	}
	c.validateOutbound(k)
	return k.err()
}

// checkHeader validates an optional HTTP header name.
func (k *checker) checkHeader(key, name string) {
	if name != "" && !headerName.MatchString(name) {
		k.addError(key, fmt.Sprintf("%q is not the name of a header", truncateLine(name)), "use letters, digits and dashes, such as Client-Cert")
	}
}

// validateProxy validates the trusted proxy and client certificate settings.
func (c Config) validateProxy(k *checker) {
	for i, network := range c.Proxy.Trusted {
		if _, err := netip.ParsePrefix(network); err != nil {
			k.addError("proxy.trusted", fmt.Sprintf("item %d, %q, is not a network", i+1, truncateLine(network)), "write it as 10.0.0.5/32 or fd00::/8")
		}
	}
	header := c.Proxy.ClientCertHeader
	k.checkHeader("proxy.client_cert_header", header)
	if header != "" && len(c.Proxy.Trusted) == 0 {
		k.addError("proxy.trusted", "is missing although proxy.client_cert_header is set", "list the proxies' networks: the header is accepted only from them", "proxy.client_cert_header")
	}
	servesTLS := c.TLS.IsEnabled() || c.DevTLS
	if c.TLS.RequestsClientCerts() && !servesTLS && header == "" {
		k.addError("tls.cert_file", "is missing although client certificates are requested, which requires TLS", "set tls.cert_file and tls.key_file, or proxy.trusted and proxy.client_cert_header if a proxy terminates TLS")
	}
}

// Warnings returns one sentence for each setting that is valid but risky or probably unintended.
func (c Config) Warnings() []string {
	var out []string
	if c.exposesPlainHTTP() {
		out = append(out, "api_addr "+c.APIAddr+" serves plain HTTP beyond this machine: set tls.cert_file and tls.key_file, or put a TLS proxy in front and name it in proxy.trusted")
	}
	if c.Bootstrap && !c.Dev && c.Issuer == "" {
		out = append(out, "no issuer is configured, so tokens of a new cluster name the address of this API: set issuer to the URL that clients know this service by, such as https://login.example.com")
	}
	if c.Bootstrap && c.lacksSealSource() {
		out = append(out, "no sealing key is configured, so it lies in the data folder, beside what it protects, and no new cluster starts: set seal.key_file, seal.key_env or seal.key_exec")
	}
	if c.SMTP.isExposed() {
		out = append(out, "smtp.security is none, so password reset links cross the network in clear text: use starttls or tls")
	}
	if len(c.NTLM.Helper) > 0 {
		out = append(out, "ntlm.helper is set, so users can sign in by NTLM, which is open to relay attacks and offline guessing: use Kerberos, and remove this setting once no client needs it")
	}
	return out
}

// validateNTLM checks that an NTLM helper has an absolute path and a domain.
func (c Config) validateNTLM(k *checker) {
	if len(c.NTLM.Helper) > 0 && c.NTLM.Domain == "" {
		k.addError("ntlm.domain", "is missing although ntlm.helper is set", "set the domain's short name, as wbinfo --own-domain prints it", "ntlm.helper")
	}
	if len(c.NTLM.Helper) > 0 && !filepath.IsAbs(c.NTLM.Helper[0]) {
		k.addError("ntlm.helper", fmt.Sprintf("%q is not an absolute path", truncateLine(c.NTLM.Helper[0])), "write it as /usr/bin/ntlm_auth")
	}
}

func (c Config) validateStart(k *checker) {
	if c.Bootstrap && c.Join != "" {
		k.addError("join", "is set together with bootstrap", "bootstrap creates a new cluster and join enters an existing one: keep one of the two")
	}
	for member := range strings.SplitSeq(c.Join, ",") {
		if err := checkNodeURL(strings.TrimSpace(member), false); c.Join != "" && err != nil {
			k.addError("join", fmt.Sprintf("%q %v", truncateLine(member), err), "give the API address of a member, such as https://node1:9443 or 10.0.0.1:9763")
			break
		}
	}
	if c.Join == "" && (c.JoinToken != "" || c.JoinTokenFile != "") {
		k.addError(firstSet("join_token", c.JoinToken != "", "join_token_file"), "is set without join", "add --join with the API address of a member")
	}
	if c.JoinToken != "" && c.JoinTokenFile != "" {
		k.addError("join_token_file", "is set together with join_token", "keep one of the two")
	}
	if c.NonVoter && c.Bootstrap {
		k.addError("non_voter", "is on together with bootstrap", "the first node of a cluster must be a voter: remove one of the two")
	}
}

func firstSet(a string, isA bool, b string) string {
	if isA {
		return a
	}
	return b
}

func (c Config) validateAddresses(k *checker) {
	for _, a := range []struct {
		key, addr, advertiseKey, advertise string
		needed                             bool // an advertised address is needed when addr is every interface
	}{
		{"api_addr", c.APIAddr, "api_advertise_addr", c.APIAdvertise, !c.Dev},
		{"cluster_addr", c.ClusterAddr, "cluster_advertise_addr", c.ClusterAdvertise, true},
		{"gossip_addr", c.GossipAddr, "gossip_advertise_addr", c.GossipAdvertise, true},
		{"gateway_gossip_addr", c.GatewayGossipAddr, "gateway_gossip_advertise_addr", c.GatewayGossipAdvertise, true},
	} {
		if k.listen(a.key, a.addr) {
			k.checkAdvertiseAddr(a.key, a.addr, a.advertiseKey, a.advertise, a.needed)
		}
	}
	if c.OpsAddr != "" {
		k.listen("ops_addr", c.OpsAddr)
	}

	keyByAddr := map[string]string{}
	for _, a := range []struct{ key, addr string }{
		{"api_addr", c.APIAddr}, {"cluster_addr", c.ClusterAddr}, {"gossip_addr", c.GossipAddr},
		{"gateway_gossip_addr", c.GatewayGossipAddr}, {"ops_addr", c.OpsAddr},
	} {
		if a.addr == "" || strings.HasSuffix(a.addr, ":0") {
			continue
		}
		if other, ok := keyByAddr[a.addr]; ok {
			k.addError(a.key, a.addr+" is the address of "+other+" too", "give each its own port")
			continue
		}
		keyByAddr[a.addr] = a.key
	}
}

func (c Config) validateSeal(k *checker) {
	set := 0
	for _, isSet := range []bool{c.Seal.KeyFile != "", c.Seal.KeyEnv != "", len(c.Seal.KeyExec) > 0} {
		if isSet {
			set++
		}
	}
	if set > 1 {
		k.addError("seal", "names more than one source of the sealing key", "keep one of seal.key_file, seal.key_env and seal.key_exec",
			"seal.key_exec", "seal.key_env", "seal.key_file")
	}
	if c.Seal.KeyEnv != "" && !envName.MatchString(c.Seal.KeyEnv) {
		k.addError("seal.key_env", "is not the name of an environment variable", "write the variable's name, such as KEYRAFT_SEAL, not the key itself")
	}
}

func (c Config) validateTimes(k *checker) {
	if c.Raft.ElectionTimeout < c.Raft.HeartbeatTimeout {
		k.addError("raft.election_timeout",
			formatDuration(c.Raft.ElectionTimeout)+" is shorter than raft.heartbeat_timeout "+formatDuration(c.Raft.HeartbeatTimeout),
			"make it at least as long", "raft.heartbeat_timeout")
	}
	c.Keys.checkSigners(k)
	if c.Keys.PublicationLead < 2*c.Keys.JWKSMaxAge {
		k.addError("keys.publication_lead",
			formatDuration(c.Keys.PublicationLead)+" is less than twice keys.jwks_max_age "+formatDuration(c.Keys.JWKSMaxAge),
			"raise it, or verifiers will receive tokens before they have the key", "keys.jwks_max_age")
	}
	if c.Keys.RotationPeriod <= c.Keys.PublicationLead {
		k.addError("keys.rotation_period",
			formatDuration(c.Keys.RotationPeriod)+" is not longer than keys.publication_lead "+formatDuration(c.Keys.PublicationLead),
			"raise it", "keys.publication_lead")
	}
}

// Validate checks the gateway's settings and the rules between them.
func (g Gateway) Validate() error {
	k := &checker{}
	k.checkForwardProxy(g.OutboundProxy)
	k.checkRegion("region", g.Region)
	if len(g.Nodes) == 0 {
		k.addError("nodes", "is missing", "give the URL of one or more nodes, such as --nodes http://127.0.0.1:9763")
	}
	for i, node := range g.Nodes {
		if err := checkNodeURL(node, true); err != nil {
			k.addError("nodes", fmt.Sprintf("item %d, %q, %v", i+1, truncateLine(node), err), "write it as https://node1:9443")
		}
	}

	switch {
	case g.CredentialFile == "" && g.ClientCertFile == "":
		k.addError("credential_file", "is missing", "create one with 'keyraft gateway register NAME --credential-out FILE', or set client_cert_file")
	case g.CredentialFile != "" && g.ClientCertFile != "":
		k.addError("client_cert_file", "is set together with credential_file", "a gateway authenticates with only one of them; remove the other")
	case (g.ClientCertFile == "") != (g.ClientKeyFile == ""):
		k.addError("client_key_file", "and client_cert_file belong together", "set both")
	}
	if g.Name != "" && !nodeID.MatchString(g.Name) {
		k.addError("name", fmt.Sprintf("%q is not a name", truncateLine(g.Name)), "use 1 to 64 of a-z, 0-9 and the hyphen")
	}

	g.validateListeners(k)
	g.validateProxy(k)
	if slices.Contains(g.Audience, "") {
		k.addError("audience", "has an empty item", "write the audiences with commas between them")
	}

	k.checkTLS(g.TLS)
	k.checkHeader("client_cert_header", g.ClientCertHeader)
	k.checkHeader("tenant_header", g.TenantHeader)
	k.checkHeader("client_address_header", g.ClientAddressHeader)
	for _, name := range g.APIKeyHeader {
		k.checkHeader("api_key_header", name)
	}

	if g.GossipAddr == "" {
		if g.GossipAdvertise != "" || g.GossipKeyFile != "" {
			k.addError("gossip_addr", "is missing although other gossip settings are there", "set it, or remove them", "gossip_advertise_addr", "gossip_key_file")
		}
	} else {
		if k.listen("gossip_addr", g.GossipAddr) {
			k.checkAdvertiseAddr("gossip_addr", g.GossipAddr, "gossip_advertise_addr", cmp.Or(g.GossipAdvertise, g.GossipAddr), true)
		}
		if g.GossipKeyFile == "" {
			k.addError("gossip_key_file", "is missing", "name the file with the gossip_key that 'keyraft gateway register' gave", "gossip_addr")
		}
	}
	return k.err()
}

// validateListeners checks the addresses on which the gateway answers proxies.
func (g Gateway) validateListeners(k *checker) {
	k.listen("listen", g.Listen)
	keyByAddr := map[string]string{g.Listen: "listen"}
	for _, a := range []struct{ key, addr string }{
		{"ext_authz_listen", g.ExtAuthzListen}, {"ext_authz_grpc_listen", g.ExtAuthzGRPCListen}, {"proxy_listen", g.ProxyListen},
	} {
		if a.addr == "" || !k.listen(a.key, a.addr) || strings.HasSuffix(a.addr, ":0") {
			continue
		}
		if other, ok := keyByAddr[a.addr]; ok {
			k.addError(a.key, a.addr+" is the address of "+other+" too", "give each its own port")
		}
		keyByAddr[a.addr] = a.key
	}
	if g.ExtAuthzPrefix != "" && (g.ExtAuthzPrefix[0] != '/' || strings.ContainsAny(g.ExtAuthzPrefix, "?# ")) {
		k.addError("ext_authz_prefix", fmt.Sprintf("%q is not a path", truncateLine(g.ExtAuthzPrefix)), "write it as /validate, or as / for no prefix")
	}
}

// checkTLS checks that a certificate and its key are set together.
func (k *checker) checkTLS(t TLS) {
	switch {
	case t.CertFile != "" && t.KeyFile == "":
		k.addError("tls.key_file", "is missing although tls.cert_file is set", "name the PEM file with its private key", "tls.cert_file")
	case t.CertFile == "" && t.KeyFile != "":
		k.addError("tls.cert_file", "is missing although tls.key_file is set", "name the PEM file with its certificate", "tls.key_file")
	}
}

// listen reports whether addr is a valid listen address. If it is not, listen records an error for the
// setting named key.
func (k *checker) listen(key, addr string) bool {
	if _, err := splitAddr(addr); err != nil {
		k.addError(key, fmt.Sprintf("%q %v", truncateLine(addr), err), "write it as 127.0.0.1:9763 or [::1]:9763; port 0 picks a free one")
		return false
	}
	return true
}

// checkAdvertiseAddr validates the address advertised to peers, which defaults to the listen address addr. If
// needed is true, it rejects wildcards such as 0.0.0.0. key and advertiseKey are setting names for errors.
func (k *checker) checkAdvertiseAddr(key, addr, advertiseKey, advertise string, needed bool) {
	explicit := advertise != "" && advertise != addr
	advertise = cmp.Or(advertise, addr)
	host, err := splitAddr(advertise)
	switch {
	case err != nil:
		k.addError(advertiseKey, fmt.Sprintf("%q %v", truncateLine(advertise), err), "write it as node1.example.com:9764")
	case needed && isUnspecified(host) && explicit:
		k.addError(advertiseKey, fmt.Sprintf("%q is every interface, which nobody can dial", truncateLine(advertise)), "set the host:port under which other machines reach this one")
	case needed && isUnspecified(host):
		k.addError(advertiseKey, "is missing although "+key+" is every interface ("+addr+")", "set the host:port under which other machines reach this one", key)
	}
}

// splitAddr returns the host of host:port.
func splitAddr(addr string) (host string, err error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("is not host:port")
	}
	if n, err := strconv.Atoi(port); err != nil || n < 0 || n > 65535 {
		return "", fmt.Errorf("has no port from 0 to 65535")
	}
	if strings.ContainsAny(host, " /@?#\t") {
		return "", fmt.Errorf("has an invalid host")
	}
	return host, nil
}

// checkNodeURL checks the address of a node's API: a URL, or host:port. withPath allows a path, for
// nodes behind a proxy.
func checkNodeURL(text string, withPath bool) error {
	if !strings.Contains(text, "://") {
		if _, err := splitAddr(text); err != nil {
			return err
		}
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || !oauth.IsHTTPURL(u) {
		return fmt.Errorf("is not a URL with http or https")
	}
	if !oauth.IsBaseURL(u) || !withPath && strings.Trim(u.Path, "/") != "" {
		return fmt.Errorf("has more than scheme, host and port")
	}
	return nil
}

func isUnspecified(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "" || (err == nil && ip.IsUnspecified())
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && ip.IsLoopback())
}
