// Package config defines and loads the settings of a node and of the reference gateway.
//
// Struct tags define the YAML keys, the KEYRAFT_* variables, the flags, `keyraft config example` and the
// reference page. To add a setting, add a field.
//
// The order of precedence is flag, environment, file, default. Overridden values are validated too. An error
// names the source (file and line, variable or flag), the key and a fix. Values of type Secret are never
// shown.
//
// A duration is "10m" or a number of seconds. A size is "64KiB" or a number of bytes. A list is a YAML
// sequence, or comma-separated in a variable or flag.
//
// The package has no state, so all functions are safe for concurrent use.
package config

import "time"

// Config is the configuration of one node (`keyraft server`). The help tags document the fields and generate
// the reference page. Load fills in the defaults.
type Config struct {
	Dev    bool   `key:"dev" help:"Run one node for development: use plain HTTP, generate keys in the data folder, and print credentials at each start."`
	DevTLS bool   `key:"dev_tls" help:"In dev mode, serve the API over TLS with a generated certificate."`
	Data   string `key:"data_dir" default:"./keyraft-data" help:"Folder for this node's state. The data folder must be on a local disk, and only one process may use it."`
	NodeID string `key:"node_id" help:"Name of this node in the cluster: 1 to 64 lowercase letters, digits or hyphens. Without node_id, the node generates a name at its first start and saves it in the data folder."`
	Issuer string `key:"issuer" help:"Issuer URL in tokens (RFC 8414). Set the issuer when you create a cluster; the default is the API address. Once the cluster has one, only 'keyraft operator set-issuer' changes it."`

	OpenFeatureLevel bool `key:"open_feature_level" help:"For tests: let the cluster rise to a feature level that is not final yet, as dev mode does. A later release may then be unable to read its data."`

	Apply         []string `key:"apply" help:"In dev mode, folders or files for 'keyraft apply', which the node applies before it is ready. They may also describe test users."`
	ApplyVarFiles []string `key:"apply_var_file" help:"Files with NAME=VALUE in each line, for the variables in the files of apply."`

	Bootstrap     bool   `key:"bootstrap" help:"Create a new cluster with this node as its first member. A node that already belongs to a cluster ignores bootstrap."`
	Join          string `key:"join" help:"API address of any member of the cluster to join, as a URL or host:port, or several with commas. A node that already belongs to a cluster ignores join."`
	JoinToken     Secret `key:"join_token" help:"Single-use token that lets this node join a cluster, from 'keyraft operator join-token'."`
	JoinTokenFile string `key:"join_token_file" help:"File with the join token on one line."`
	NonVoter      bool   `key:"non_voter" help:"Join as a non-voter, which serves all requests but does not count towards quorum."`

	Peers          []string `key:"peers" help:"API addresses (host:port) of nodes that form a cluster by themselves, instead of bootstrap and join. A node with an empty data folder asks a ready peer for a join token. The first peer creates the cluster, but only when all other peers report an empty data folder. Give every node the same list, the same sealing key and the same join_secret_file. A member admits only nodes that answer at a listed address. It reads the list from its configuration file again for each new node."`
	JoinSecretFile string   `key:"join_secret_file" help:"File with a random secret of at least 22 characters, which all peers share. It lets a listed peer join, and can do nothing else. To replace it, change the file on every node; no restart is needed."`

	Region        string   `key:"region" help:"Region of this node, such as eu-west: 1 to 63 lowercase letters, digits or hyphens. Nodes that can fail or be cut off together share a region. See docs/operate/regions.md."`
	LeaderRegions []string `key:"leader_regions" help:"Regions that should hold the leader, the best first. A leader hands over to a voter in a better region once that voter has been healthy for ten seconds. Give every node the same list."`

	APIAddr          string `key:"api_addr" default:"127.0.0.1:9763" help:"Address of the HTTP API. Port 0 picks a free port. With TLS, the default API address is 127.0.0.1:9443."`
	PlainHTTP        bool   `key:"plain_http" help:"Serve the API to other machines without TLS and without a trusted proxy, because the network or a service mesh encrypts. A new cluster otherwise refuses that."`
	APIAdvertise     string `key:"api_advertise_addr" help:"host:port at which other nodes and gateways reach the API. The default is the value of api_addr. Port 0 stands for the port that the process listens on."`
	ClusterAddr      string `key:"cluster_addr" default:"127.0.0.1:9764" help:"Listen address for traffic between nodes (TLS 1.3). In dev mode, the default is a free port."`
	ClusterAdvertise string `key:"cluster_advertise_addr" help:"host:port at which other nodes reach cluster_addr. The default is the value of cluster_addr. Port 0 stands for the port that the process listens on."`
	OpsAddr          string `key:"ops_addr" help:"Listen address for /metrics, /livez, /readyz and pprof. Without ops_addr, the node opens no port for monitoring. In dev mode, the API address also serves /metrics."`

	GossipAddr             string `key:"gossip_addr" default:"127.0.0.1:9765" help:"Listen address (TCP and UDP) for the encrypted gossip protocol, by which nodes discover each other. In dev mode, the default is a free port."`
	GossipAdvertise        string `key:"gossip_advertise_addr" help:"host:port at which other nodes reach gossip_addr. The default is the value of gossip_addr. Port 0 stands for the port that the process listens on."`
	GatewayGossipAddr      string `key:"gateway_gossip_addr" help:"Listen address (TCP and UDP) for gossip with gateways, which is encrypted with its own key. The default is a free port on the host of gossip_addr. Set a fixed gossip port for gateways if a firewall separates them from the nodes."`
	GatewayGossipAdvertise string `key:"gateway_gossip_advertise_addr" help:"host:port at which gateways reach gateway_gossip_addr. The default is the value of gateway_gossip_addr. Port 0 stands for the port that the process listens on."`

	AdminTokenFile string `key:"admin_token_file" help:"File with the cluster's first admin token. If the file does not exist, the node generates an admin token and writes it there (mode 0600). Without admin_token_file, the first node shows the admin token once on a terminal, or else writes it to admin.token in its data folder."`

	LogFormat string `key:"log_format" default:"text" oneof:"text json" help:"Format of the log on standard error."`
	LogLevel  string `key:"log_level" default:"info" oneof:"debug info warn error" help:"Minimum level of logged messages. A change in the configuration file needs no restart."`

	AuditRetention  time.Duration `key:"audit_retention" default:"9600h" help:"How long audit log entries are kept. The value 0 keeps audit log entries forever."`
	StalenessBound  time.Duration `key:"staleness_bound" default:"5s" min:"1s" max:"24h" help:"How long this node may keep issuing tokens after the leader last confirmed that the node's data is current."`
	WriteTimeout    time.Duration `key:"write_timeout" default:"5s" min:"100ms" max:"1m" help:"How long a write waits for a quorum before it fails with 503."`
	ShutdownDelay   time.Duration `key:"shutdown_delay" default:"7s" min:"0s" max:"10m" help:"How long the node goes on serving after SIGTERM, while /readyz answers 503. It must be longer than your load balancer needs to notice that. Ctrl-C or a second signal skips the delay. In dev mode, the default is 0s."`
	ShutdownTimeout time.Duration `key:"shutdown_timeout" default:"15s" min:"1s" max:"10m" help:"Time that a node has after shutdown_delay to finish its requests and transfer leadership."`

	Timing string `key:"timing" default:"safe" oneof:"safe lan wan" help:"Profile for the Raft timeouts. The profile safe tolerates slow disks and busy machines, and replaces a silent leader in about two seconds. The profile lan replaces a silent leader in less than a second, and needs a local network and fast disks. The profile wan is for nodes in several regions: it saves round trips, and doubles the Raft timeouts, write_timeout and staleness_bound. Use the same profile on every node."`

	AdminAllow []string `key:"admin_allow" help:"Networks (CIDR) from which admin tokens work, and the tokens of administrators, operators and readers. Empty allows all. Behind a proxy, set proxy.trusted too. Logins, the account page, developers, SCIM, gateways and joining nodes are not limited."`

	OutboundAllow []string `key:"outbound_allow" help:"Non-public networks (CIDR) that outgoing requests may reach. Keyraft never connects to link-local addresses. In dev mode, outgoing requests may always reach loopback addresses."`

	OutboundProxy      Secret   `key:"outbound_proxy" help:"Forward proxy for outgoing HTTPS requests, as http://USER:PASSWORD@HOST:PORT or with https. The default is the variable HTTPS_PROXY, and the value none turns the proxy off. Traffic between nodes, LDAP and mail never use it."`
	OutboundNoProxy    []string `key:"outbound_no_proxy" help:"Domains, addresses and networks (CIDR) that are reached without the forward proxy. The default is the variable NO_PROXY."`
	OutboundProxyHosts []string `key:"outbound_proxy_hosts" help:"Hosts that the forward proxy gets by name, each as NAME, *.DOMAIN or *. For any other, the node resolves the name and gives the proxy an allowed address. List only names that you trust, unless the proxy itself refuses private and link-local addresses."`

	IssuerTokenFiles []string `key:"issuer_token_files" help:"Token files that trusted issuers may name in bearer_token_file, each as 'TENANT FILE URL' or 'TENANT FILE URL CA_FILE'. The node reads the files for each fetch, and sends the token only to exactly that URL."`

	ConnectorPlugins []string `key:"connector_plugins" help:"Plug-in programs that connect Keyraft to other authorization servers, each as NAME=/PATH@sha256:HEX. The node starts no plug-in that is missing from this list."`

	TLS     ServerTLS `key:"tls" help:"These settings configure the API's TLS certificate and the use of client certificates."`
	Proxy   Proxy     `key:"proxy" help:"These settings describe the proxies that terminate TLS in front of Keyraft's API."`
	Seal    Seal      `key:"seal" help:"Source of the sealing key, which encrypts keys and secrets at rest. Set at most one of key_file, key_env and key_exec. By default, the first node generates a sealing key in its data folder, and joining nodes get the key from the cluster."`
	Backup  Backup    `key:"backup" help:"Backups by schedule. The leader stores them, so give every node the same settings. See docs/operate/back-up.md."`
	NTLM    NTLM      `key:"ntlm" help:"NTLM logins (grant_type=iwa:ntlm). NTLM is weak and off by default; prefer Kerberos."`
	SMTP    SMTP      `key:"smtp" help:"The mail server for password resets, invitations, address verification and alerts. Give every node the same settings. See docs/guides/users/mail.md."`
	Tokens  Tokens    `key:"tokens" help:"These token settings apply to every client that does not have its own."`
	Keys    Keys      `key:"keys" help:"Signing keys."`
	Limits  Limits    `key:"limits" help:"Limits of the API listener."`
	Storage Storage   `key:"storage" help:"The data folder."`
	Raft    Raft      `key:"raft" help:"Settings of the Raft consensus protocol. The defaults suit a local network. If the nodes are in different regions, set timing to wan."`
}

// TLS holds the paths of a listener's PEM certificate and key.
type TLS struct {
	CertFile string `key:"cert_file" help:"PEM file with the server's TLS certificate and its chain."`
	KeyFile  string `key:"key_file" help:"PEM file with the private key of the TLS certificate in cert_file."`
}

// ServerTLS configures the API's server certificate and mutual TLS for clients (RFC 8705).
type ServerTLS struct {
	CertFile          string `key:"cert_file" help:"PEM file with the server's TLS certificate and its chain."`
	KeyFile           string `key:"key_file" help:"PEM file with the private key of the TLS certificate in cert_file."`
	ClientCAFile      string `key:"client_ca_file" help:"PEM file with the CAs for tls_client_auth, reloaded when it changes. With client_ca_file, the server asks clients for a certificate."`
	RequestClientCert bool   `key:"request_client_cert" help:"Request client certificates without configuring a CA. Use request_client_cert for self_signed_tls_client_auth and certificate-bound tokens."`
}

// IsEnabled reports whether a certificate is configured.
func (t ServerTLS) IsEnabled() bool { return t.CertFile != "" || t.KeyFile != "" }

// RequestsClientCerts reports whether the listener requests client certificates.
func (t ServerTLS) RequestsClientCerts() bool { return t.RequestClientCert || t.ClientCAFile != "" }

// Proxy configures the TLS proxies whose forwarding headers are trusted.
type Proxy struct {
	Trusted          []string `key:"trusted" help:"Networks (CIDR) of trusted proxies. The client address is the rightmost X-Forwarded-For entry that is not a trusted proxy. Keyraft ignores X-Forwarded-For unless the request comes from a trusted proxy."`
	ClientCertHeader string   `key:"client_cert_header" help:"Header in which a trusted proxy passes the client certificate, such as Client-Cert (RFC 9440). The proxy must remove the certificate header from client requests. Without client_cert_header, Keyraft reads no certificate from any header."`
}

// Seal configures the source of the key that encrypts stored secrets. At most one source may be set.
type Seal struct {
	KeyFile string   `key:"key_file" help:"File with the sealing keys, one 32-byte key (base64 or hex) per line. The key on the first line encrypts new values, and every key in the file can decrypt."`
	KeyEnv  string   `key:"key_env" help:"Name of the environment variable that holds the sealing keys, in the format of key_file."`
	KeyExec []string `key:"key_exec" help:"Command that prints the sealing keys in the format of key_file, for example from a KMS. List the program and its arguments separately, because Keyraft runs the command without a shell."`

	KeyInDataDir bool `key:"key_in_data_dir" help:"Let a new cluster without another source generate its sealing key in the data folder, and hand it to joining nodes. Whoever can copy that folder can then read all secrets."`
}

// NTLM configures NTLM authentication against a Windows domain.
type NTLM struct {
	Helper  []string `key:"helper" help:"Path and arguments of Samba's ntlm_auth, such as /usr/bin/ntlm_auth; no shell is used. ntlm_auth needs a winbindd on the same machine that has joined the Windows domain. Without a helper, NTLM is off."`
	Domain  string   `key:"domain" help:"Short name of the Windows domain, such as CORP. Keyraft looks up NTLM users in the user store that has the same name as the domain."`
	Tenants []string `key:"tenants" help:"Tenants that may use NTLM. Each of these tenants must also list iwa:ntlm in its grant_types. If no tenants are listed, only the default tenant may use NTLM."`
}

// Tokens holds the default token settings for clients.
type Tokens struct {
	AccessTokenLifetime time.Duration `key:"access_token_lifetime" default:"1h" min:"1s" max:"720h" help:"Access token lifetime for the default tenant of a new cluster."`
	SigningAlg          string        `key:"signing_alg" default:"ES256" oneof:"ES256 EdDSA PS256 RS256 ML-DSA-44 ML-DSA-65 ML-DSA-87" help:"Signing algorithm for JWT access tokens (RFC 7518, RFC 8037, RFC 9964)."`
}

// Keys configures the rotation schedule of signing keys, and the external signers.
type Keys struct {
	RotationPeriod  time.Duration `key:"rotation_period" default:"720h" min:"1m" max:"87600h" help:"How long a signing key is used before a new key replaces it."`
	PublicationLead time.Duration `key:"publication_lead" default:"24h" min:"1s" max:"8760h" help:"How long a new signing key appears in the JWKS before a scheduled rotation starts using it. publication_lead must be at least twice jwks_max_age. A manual rotation or a change of algorithm starts using the new key after five times jwks_max_age, or after publication_lead if that is shorter."`
	JWKSMaxAge      time.Duration `key:"jwks_max_age" default:"15m" min:"1s" max:"24h" help:"Cache-Control max-age of the JWKS."`

	Signers       []string      `key:"signers" help:"Hardware security modules of this node, each as NAME=pkcs11:token=LABEL?module-path=/PATH&pin-source=/FILE (RFC 7512). Give every node the same signers. See docs/operate/signers.md."`
	DefaultSigner string        `key:"default_signer" help:"Name of the signer for a tenant's first key of each algorithm. Later keys stay with the signer of the key that they replace. Without default_signer, the node itself signs."`
	SignerProgram string        `key:"signer_program" help:"Path of the program keyraft-signer, which loads OpenSSL and the libraries of hardware security modules. The default is the file keyraft-signer in the folder of the program keyraft."`
	SignerCleanup bool          `key:"signer_cleanup" help:"Let the leader destroy this cluster's keys in a PKCS#11 device an hour after their last use. Destroying a key cannot be undone, so never set signer_cleanup for a copy of a data folder."`
	SignerTimeout time.Duration `key:"signer_timeout" default:"2s" min:"100ms" max:"1m" help:"How long a request waits for a free session of an external signer, and then for the signature, before the request fails with 503."`
}

// ManualLead returns how long a key is published before a manual rotation activates it. The default settings
// give 75 minutes, because some verifiers, such as Kafka, fetch the JWKS once an hour whatever Cache-Control says.
func (k Keys) ManualLead() time.Duration { return min(5*k.JWKSMaxAge, k.PublicationLead) }

// Limits holds the connection, size and rate limits of the API listener.
type Limits struct {
	ConnsPerIP  int           `key:"conns_per_ip" default:"1024" min:"1" max:"1000000" help:"Maximum open connections from one address. It does not apply to the addresses in proxy.trusted."`
	Concurrency int           `key:"concurrency" default:"16384" min:"1" max:"1000000" help:"Maximum open connections in total."`
	Body        Bytes         `key:"body" default:"64KiB" min:"1KiB" max:"16MiB" help:"Maximum size of a request body, except for snapshots, APIs, users, SCIM groups and SAML."`
	Header      Bytes         `key:"header" default:"24KiB" min:"4KiB" max:"1MiB" help:"Maximum size of the request headers."`
	ReadTimeout time.Duration `key:"read_timeout" default:"10s" min:"1s" max:"10m" help:"Time that a client has to send one request."`
	IdleTimeout time.Duration `key:"idle_timeout" default:"90s" min:"1s" max:"1h" help:"How long an idle connection is kept."`
	QueueTime   time.Duration `key:"queue_time" default:"500ms" min:"10ms" max:"1m" help:"How long a request may wait for its turn on an overloaded node before the node refuses the request. The node refuses requests only while more than 512 requests of one class are waiting."`
	Pushed      int           `key:"pushed_requests" default:"6000" min:"1" max:"1000000000" help:"Maximum number of pushed authorization requests per minute, for one client from one IP address. Requests over the limit get status 429."`
	Guesses     int           `key:"token_guesses" default:"6000" min:"1" max:"1000000000" help:"How many unknown tokens, which this cluster never issued, one client may introspect per minute. Requests over the limit get status 429."`
	ChildAgents int           `key:"child_agents" default:"1000" min:"1" max:"1000000000" help:"How many agents one tree of agents may start per hour at this node. Requests over the limit get status 429."`
	NewAPIKeys  int           `key:"new_api_keys" default:"1000" min:"1" max:"1000000000" help:"How many API keys one developer may create or regenerate per hour at this node. Administrators have no limit. Requests over the limit get status 429."`

	DeveloperWrites int `key:"developer_writes" default:"1000" min:"1" max:"1000000000" help:"How many other changes one developer may make per hour at this node. She may revoke or delete as often again. A partner's applications may also revoke that many single tokens, for themselves and for each user. Administrators have no limit. Requests over the limit get status 429."`
}

// Storage configures the on-disk store in the data folder.
type Storage struct {
	Cache          Bytes         `key:"cache" default:"16MiB" min:"1MiB" max:"1TiB" help:"Memory for the database's read cache."`
	StallLimit     time.Duration `key:"stall_limit" default:"10s" min:"1s" max:"10m" help:"If a disk write takes longer than stall_limit, the node exits, so that another node can take over."`
	Ballast        Bytes         `key:"ballast" default:"256MiB" min:"0" max:"1TiB" help:"Size of the file named ballast in the data folder. The node deletes the ballast when free space falls below full_space, and so gains room to keep running. In dev mode, the default is 0."`
	LowSpace       Bytes         `key:"low_space" default:"512MiB" min:"0" max:"1TiB" help:"With less free disk space than low_space, the node accepts only expiry, revocations, membership changes and keys. If ballast and low_space together exceed a quarter of the file system, the node reduces ballast, low_space and full_space in proportion."`
	FullSpace      Bytes         `key:"full_space" default:"128MiB" min:"0" max:"1TiB" help:"With less free disk space than full_space, the node accepts no writes and gives up leadership, but still issues JWTs. full_space must not exceed low_space."`
	ScrubInterval  time.Duration `key:"scrub_interval" default:"12h" min:"1s" max:"8760h" help:"How often the node reads all its stored data to find damage. The node reads 8 MiB a second, and begins at most ten minutes after its start."`
	AllowNetworkFS bool          `key:"allow_network_fs" help:"Allow the data folder on a network file system. A network file system can lose data, because its locking and fsync are unreliable."`
}

// Raft configures the Raft timeouts and log compaction.
type Raft struct {
	HeartbeatTimeout time.Duration `key:"heartbeat_timeout" default:"1s" min:"50ms" max:"1m" help:"How long a follower waits without contact from the leader before it starts an election. With timing set to lan, the default is 200ms, and with wan 2s."`
	ElectionTimeout  time.Duration `key:"election_timeout" default:"1s" min:"50ms" max:"1m" help:"How long a node waits for votes in an election. election_timeout must be at least heartbeat_timeout. With timing set to lan, the default is 200ms, and with wan 2s."`
	DeadVoterTimeout time.Duration `key:"dead_voter_timeout" default:"5m" help:"How long a voter may be silent before the leader removes it from the quorum. The node stays a member, and votes again when it returns. Three voters always remain. The timeout is at least 5s; the value 0 lets dead voters keep their votes."`
	SnapshotLog      Bytes         `key:"snapshot_log" default:"16MiB" min:"1MiB" max:"1TiB" help:"Amount of new Raft log data that triggers a snapshot. Below feature level 3, a snapshot rewrites the database, so the log may grow to half the database's size instead."`
	TrailingLogs     int           `key:"trailing_logs" default:"4096" min:"0" max:"100000000" help:"Number of log entries kept after a snapshot, so that a slow follower can catch up without the snapshot. From feature level 3, they take at most about snapshot_log, and the leader keeps more while a follower needs them."`
}

// Gateway is the configuration of the reference gateway (`keyraft gateway`).
type Gateway struct {
	Nodes          []string `key:"nodes" help:"URLs of one or more nodes. The gateway learns of the other nodes from the listed nodes, or by gossip."`
	CredentialFile string   `key:"credential_file" help:"File with the gateway's credential on one line, from 'keyraft gateway register'."`
	ClientCertFile string   `key:"client_cert_file" help:"PEM file with the certificate chain that authenticates this gateway to the nodes instead of a credential. The gateway reloads the certificate file when it changes. See 'keyraft gateway register --certificate-name'."`
	ClientKeyFile  string   `key:"client_key_file" help:"PEM file with the private key of the certificate in client_cert_file."`
	CACert         string   `key:"cacert" help:"PEM file with the CAs that signed the nodes' certificates. By default, the gateway uses the file in KEYRAFT_CACERT, or else the system's CAs. It reads the file again within a second of a change."`
	Name           string   `key:"name" help:"Name of this gateway process, as shown in gateway lists and in confirmations of a revocation. The default is the host name with a random suffix."`
	Region         string   `key:"region" help:"Region of this gateway, such as eu-west. Among the nodes with recent data, the gateway prefers those with the same region, and then those with a clearly shorter round trip."`
	Listen         string   `key:"listen" default:"127.0.0.1:9768" help:"Address on which the gateway serves /validate and /status."`
	TLS            TLS      `key:"tls" help:"The TLS certificate that the gateway presents on the addresses listen, ext_authz_listen, ext_authz_grpc_listen and proxy_listen. Without a certificate, the gateway's listeners do not use TLS."`

	ExtAuthzListen     string `key:"ext_authz_listen" help:"Address for the HTTP ext_authz requests of Envoy and Istio. Every request to this address is checked, and an accepted request gets 200. If empty, there is no such listener."`
	ExtAuthzPrefix     string `key:"ext_authz_prefix" default:"/validate" help:"The path_prefix of Envoy or Istio. The gateway removes it from the paths that arrive at ext_authz_listen. Set it to / if the proxy adds no prefix."`
	ExtAuthzGRPCListen string `key:"ext_authz_grpc_listen" help:"Address for the gRPC ext_authz requests of Envoy and Istio. If empty, there is no such listener."`

	ProxyListen  string   `key:"proxy_listen" help:"Address on which the gateway serves clients as a reverse proxy. It checks each request, and passes it to a backend without the token. If empty, there is no such listener."`
	AllowBackend []string `key:"allow_backend" help:"Addresses that an API's backend may have, each as a URL such as https://*.shop.internal or http://127.0.0.1:*. The reverse proxy serves every confirmed API whose backend one of them covers."`
	Backend      []string `key:"backend" help:"Backends of the reverse proxy that override those of the APIs, each as NAME=URL with the name of an API. A path in the URL replaces the API's context."`
	ProxyMaxBody Bytes    `key:"proxy_max_body" default:"4MiB" min:"64KiB" max:"1GiB" help:"Largest body of a request that the reverse proxy passes to an MCP server. A model call may have this much or 32 MiB. The proxy holds the body in memory to check it."`

	ProxyAddressRequests int   `key:"proxy_address_requests" default:"4000" min:"4" max:"1000000" help:"Most requests that one network address may have running at the reverse proxy, including streams. A quarter of them may be without a credential. The address follows trusted_hops, and an IPv6 address counts as its /64."`
	ProxyAddressMemory   Bytes `key:"proxy_address_memory" default:"256MiB" min:"64MiB" max:"64GiB" help:"Most memory that the bodies of one network address's running MCP and model calls may take. It is at least twice proxy_max_body."`

	OutboundProxy   Secret   `key:"outbound_proxy" help:"Forward proxy for HTTPS requests to nodes and backends, as http://USER:PASSWORD@HOST:PORT or with https. The default is the variable HTTPS_PROXY, and the value none turns the proxy off."`
	OutboundNoProxy []string `key:"outbound_no_proxy" help:"Domains, addresses and networks (CIDR) that are reached without the forward proxy. The default is the variable NO_PROXY."`

	BackendCredentialFile   []string `key:"backend_credential_file" help:"Files with the keys that backends demand, each as URL=FILE for the backends at or below that URL, or as NAME=FILE with a name from backend. The reverse proxy reads the file for each request, so a new key needs no restart."`
	BackendCredentialHeader []string `key:"backend_credential_header" help:"Headers in which backends expect their keys, each as URL=HEADER or NAME=HEADER like its file, such as https://api.anthropic.com=X-API-Key. The default is Authorization, with the scheme Bearer unless the file begins with another."`

	SandboxBackend               []string `key:"sandbox_backend" help:"Like backend, for the requests of sandbox keys. The reverse proxy refuses these keys at an API that has no backend for them."`
	SandboxBackendCredentialFile []string `key:"sandbox_backend_credential_file" help:"Like backend_credential_file, for the requests of sandbox keys. These never get a key from backend_credential_file."`

	BackendCACert string `key:"backend_cacert" help:"PEM file with private CAs that signed the certificates of backends. The reverse proxy trusts them beside the system's CAs. It reads the file again within a second of a change."`

	BackendKeyFile string `key:"backend_key_file" help:"PEM file with the private key (RSA or P-256) that signs the JWTs for backends. Further keys in the file, and the certificates of its keys, are published. Without backend_key_file, each process generates its own key."`

	TrustMCPHeaders bool `key:"trust_mcp_headers" help:"Set to true if the MCP servers behind your own proxy check the scopes of each call themselves. Without trust_mcp_headers, a POST of a client older than MCP 2026-07-28 needs the scopes of all rules, because the gateway cannot see which tool it calls."`

	Audience        []string      `key:"audience" help:"Audiences of this gateway. A token's aud must contain one of them, unless the API has its own audience. If empty, only tokens that are meant for no particular recipient are accepted. * accepts every audience."`
	AllowUnnamedAPI bool          `key:"allow_unnamed_api" help:"Accept any valid token if the proxy names no API. No subscription or scope is checked then. Without this setting or audience, such requests are refused."`
	ClockSkew       time.Duration `key:"clock_skew" default:"60s" min:"1s" max:"10m" help:"How far the gateway's clock may differ from the clock of a token's issuer. The gateway accepts a token for this long after the token has expired."`
	Preflights      string        `key:"preflights" default:"pass" oneof:"pass check" help:"Handling of CORS preflight requests, which never have a token. pass lets them reach the backend through the reverse proxy and at APIs with pass_preflights, and lets browsers read refusals. check treats them like other requests."`

	GossipAddr      string `key:"gossip_addr" help:"Listen address (TCP and UDP) for gossip with the nodes. Without gossip_addr, the gateway uses only the listed nodes."`
	GossipAdvertise string `key:"gossip_advertise_addr" help:"host:port at which nodes and other gateways reach gossip_addr. The default is the value of gossip_addr. Port 0 stands for the port that the process listens on."`
	GossipKeyFile   string `key:"gossip_key_file" help:"File with the key that encrypts gossip. You get the gossip key together with the gateway's credential."`

	CacheFile     string        `key:"cache_file" help:"File in which the gateway saves its revocations, so that it can resume after a restart. Without cache_file, the gateway saves nothing."`
	FailMode      string        `key:"fail_mode" default:"closed" oneof:"closed open" help:"What the gateway does when its data is older than max_staleness: reject all tokens (closed) or keep using the old data (open)."`
	MaxStaleness  time.Duration `key:"max_staleness" default:"30s" min:"1s" max:"24h" help:"How long the gateway may go without an update from a node before fail_mode takes effect."`
	DecisionCache Bytes         `key:"decision_cache" default:"64MiB" min:"1MiB" max:"1TiB" help:"Memory for the cache of verified tokens."`

	Tenant         string        `key:"tenant" help:"Tenant whose APIs this gateway protects. The default is the tenant of the gateway's credential, or the tenant named default if the credential covers several tenants. If no tenant is set and a request names no API, the gateway accepts tokens of every tenant that its credential covers."`
	ContextRemoved bool          `key:"context_removed" help:"Set to true if the proxy removes the API's context before it calls the gateway. Without context_removed, the gateway rejects paths outside the API's context."`
	TenantHeader   string        `key:"tenant_header" help:"Header in which a multi-tenant proxy passes the tenant of the requested API. The proxy must overwrite the tenant header in client requests. Without tenant_header, the gateway reads no tenant from any header."`
	ForeignTTL     time.Duration `key:"foreign_ttl" default:"30s" min:"1s" max:"30s" help:"How long a third-party server's introspection result is cached. Revoking a token invalidates its cached result immediately."`
	ErrorProfile   string        `key:"error_profile" default:"json" oneof:"json none wso2" help:"Format of error responses. The profile json sends the reason and a message in the body. The profile wso2 sends WSO2's error codes (900900 and up) in the X-Keyraft-Code header and in the body. The profile none sends no body."`

	ClientCertHeader string `key:"client_cert_header" help:"Header in which the proxy passes the client certificate, such as Client-Cert (RFC 9440). The proxy must overwrite the certificate header in client requests. Without client_cert_header, the gateway rejects certificate-bound tokens."`

	APIKeyHeader        []string `key:"api_key_header" help:"Headers that may hold an API key, unless the API names its own. If empty, the gateway reads Authorization (with the scheme Bearer), ApiKey and X-API-Key."`
	ClientAddressHeader string   `key:"client_address_header" default:"X-Forwarded-For" help:"Header in which the proxy passes the client's IP address, for API keys that are limited to networks. The proxy must overwrite the header, or add the address at its end."`
	TrustedHops         int      `key:"trusted_hops" default:"1" min:"1" max:"16" help:"Number of your proxies that each add an address to client_address_header. The gateway counts this many entries from the right."`

	LogFormat string `key:"log_format" default:"text" oneof:"text json" help:"Format of the log on standard error."`
	LogLevel  string `key:"log_level" default:"info" oneof:"debug info warn error" help:"Minimum level of logged messages. A change in the configuration file needs no restart."`
	AccessLog string `key:"access_log" help:"Where the gateway writes one line of JSON for each call: stdout, stderr, or the name of a file. A file that is moved away is created again. If empty or off, there is no access log."`

	IdleTimeout     time.Duration `key:"idle_timeout" default:"11m" min:"1s" max:"24h" help:"How long the gateway keeps an idle HTTP connection of a client or proxy. It must be longer than your load balancer keeps it, or a call that is sent just as it closes fails."`
	ShutdownDelay   time.Duration `key:"shutdown_delay" default:"7s" min:"0s" max:"10m" help:"How long the gateway goes on serving after SIGTERM, while /readyz answers 503. It must be longer than your load balancer needs to notice that. Ctrl-C or a second signal skips the delay."`
	ShutdownTimeout time.Duration `key:"shutdown_timeout" default:"15s" min:"1s" max:"10m" help:"Time that the gateway has after shutdown_delay to finish its requests. The reverse proxy then ends open responses with an error."`
}
