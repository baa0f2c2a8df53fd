package main

import (
	"fmt"
	"strings"
)

// describeMetric returns the description of a metric for the performance page, or "" if it has none.
func describeMetric(name string) string {
	return map[string]string{
		"jwt_client_credentials_es256":            "ES256 token by client credentials, whole request",
		"jwt_client_credentials_es256_of_ceiling": "ES256 token request, compared with a minimal token service",
		"jwt_client_credentials_eddsa":            "EdDSA token, whole request",
		"jwt_client_credentials_rs256":            "RS256 token, whole request",
		"jwt_client_credentials_rs256_openssl":    "RS256 token signed by OpenSSL, with the CPU time of keyraft-signer",
		"jwt_mint":                                "building a JWT, without its signature",
		"opaque_issue_1voter":                     "opaque tokens committed by one voter",
		"opaque_issue_3voters":                    "opaque tokens committed by three voters on one machine",
		"write_single_p50":                        "one write alone, median",
		"write_single_p50_3voters":                "one write alone, three voters on one machine",
		"write_single_p50_follower":               "a single write sent to a follower",
		"introspect_leader":                       "linearizable introspection at the leader of three nodes",
		"introspect_leader_all_nodes":             "introspection, counting the CPU time of all three nodes",
		"introspect_leader_rounds":                "read-index rounds per introspection",
		"introspect_follower_all_nodes":           "introspection, counting the CPU time of all three nodes",
		"introspect_follower_rounds":              "read-index rounds per introspection, at a follower",
		"code_login":                              "issuing and redeeming an authorization code for a signed-in user: two requests, one commit",
		"refresh_rotate":                          "a refresh token rotated: ES256 access and ID token, one commit",
		"revoke_cpu":                              "CPU time of a revocation",
		"delta_100_gateways_added":                "extra cost of a revocation per gateway",
		"failover_writes_worst":                   "longest pause of writes after a leader failure, over all rounds",
		"failover_writes_kept":                    "acknowledged writes that survive the failover",
		"failover_writes_served":                  "share of JWT requests that succeed during the leader change",
		"failover_lan":                            "longest pause of writes after a leader failure with the timing profile lan, over all rounds",
		"failover_lan_kept":                       "acknowledged writes that survive the failover with the timing profile lan",
		"handover_served":                         "share of JWT requests that succeed during the leader change",
		"allocations_jwt_es256":                   "allocations of an ES256 request",
		"allocations_jwt_eddsa":                   "allocations of an EdDSA request",
		"gateway_validate_uncached_allocations":   "memory allocations per token validation at a gateway",
		"gateway_validate_cached_allocations":     "memory allocations per token validation at a gateway",
		"snapshot_apply_p99":                      "applying an entry while a snapshot is streamed, p99",
		"rss_es256_load":                          "memory under full ES256 load",
		"start_ready_1m_rows":                     "from start to ready, a million rows",
		"introspect_linearizable":                 "linearizable introspection at the leader",
		"introspect_follower":                     "linearizable introspection at a follower",
		"revoke":                                  "revocation of a token",
		"delta_100_gateways":                      "delivering a revocation to 100 gateways",
		"gateway_validate_uncached":               "a gateway validates a new token",
		"gateway_validate_cached":                 "a gateway validates a cached token",
		"gateway_validate_100_key_managers":       "a gateway validates a token, with 100,000 APIs and 100 key managers",
		"revocation_bytes_each":                   "memory of a live revocation at a gateway",
		"propagation_p99":                         "from the revocation until every gateway refuses",
		"propagation_tree_p99":                    "from the stop of a tree of 1,000 delegated tokens until 20 gateways refuse it",
		"failover_writes":                         "from the leader's failure until a write succeeds again",
		"handover":                                "writes pause while leadership is handed over",
		"snapshot_rows":                           "streaming a snapshot",
		"restore_rows":                            "restoring a snapshot",
		"rss_idle":                                "memory of an idle node",
		"rss_1m_clients":                          "memory that a million clients add",
		"jwt_10000_tenants":                       "ES256 token of one tenant among 10,000, with a million clients",
		"list_10000_tenants":                      "listing one page of 100 tenants out of 10,000",
		"list_1m_clients":                         "listing one page of a tenant's clients, with a million clients stored",
		"start_ready_10000_tenants":               "from start to ready, 10,000 tenants with a million clients",
		"snapshot_10000_tenants":                  "a snapshot of 10,000 tenants",
		"start_ready":                             "from start to ready, empty folder",
		"overload_rs256_goodput":                  "RS256 tokens issued while one client floods the node",
		"overload_rs256_answered":                 "RS256 tokens and refusals together, during the flood",
		"overload_rs256_refusal":                  "CPU time that the RS256 flood adds, for each refusal",
		"overload_rs256_recovery":                 "from the end of the RS256 flood until the node is back at 80 % of its peak",
		"overload_rs256_neighbour":                "share of another client's requests that succeed during the RS256 flood",
		"overload_rs256_neighbour_p99":            "p99 latency of another client during the RS256 flood",
		"overload_es256_goodput":                  "ES256 tokens issued while one client floods the node",
		"overload_es256_answered":                 "ES256 tokens and refusals together, during the flood",
		"overload_es256_refusal":                  "CPU time that the ES256 flood adds, for each refusal",
		"overload_es256_recovery":                 "from the end of the ES256 flood until the node is back at 80 % of its peak",
		"overload_es256_neighbour":                "share of another client's requests that succeed during the ES256 flood",
		"overload_es256_neighbour_p99":            "p99 latency of another client during the ES256 flood",
		"tls_kept":                                "an ES256 token over a TLS connection that stays open",
		"tls_full":                                "an ES256 token over a new TLS connection, ECDSA certificate",
		"tls_resumed":                             "the same over a session that another node began",
		"tls_full_rsa":                            "an ES256 token over a new TLS connection, RSA certificate",
		"tls_resumed_rsa":                         "the same over a session that another node began, RSA certificate",
		"jwt_two_cores":                           "ES256 tokens a second inside the process, two cores ÷ one",
		"ceiling_es256":                           "ceiling program, ES256 token",
		"ceiling_eddsa":                           "ceiling program, EdDSA token",
		"ceiling_rs256":                           "ceiling program, RS256 token",
		"ceiling_opaque":                          "ceiling program, opaque token, kept in memory",
		"ceiling_introspect":                      "ceiling program, introspection without a freshness check",
		"peer_oidc_provider_es256":                "oidc-provider (Node), ES256 token",
		"peer_oidc_provider_rs256_openssl":        "oidc-provider (Node), RS256 token, against Keyraft with OpenSSL",
		"peer_oidc_provider_rs256":                "oidc-provider (Node), RS256 token",
		"peer_oidc_provider_opaque":               "oidc-provider (Node), opaque token in memory",
		"peer_oidc_provider_introspect":           "oidc-provider (Node), introspection",
		"peer_zitadel_es256":                      "zitadel/oidc example (Go), ES256 token",
		"peer_zitadel_opaque":                     "zitadel/oidc example (Go), opaque token in memory",
		"peer_zitadel_introspect":                 "zitadel/oidc example (Go), introspection",
		"peer_keycloak_es256":                     "Keycloak (Java), ES256 token",
		"peer_keycloak_rs256":                     "Keycloak (Java), RS256 token",
		"peer_keycloak_introspect":                "Keycloak (Java), introspection of a JWT",
	}[name]
}

// readmeMetrics returns the names of the metrics shown in the README.
func readmeMetrics() []string {
	return []string{
		"jwt_client_credentials_es256", "jwt_client_credentials_eddsa", "opaque_issue_1voter", "opaque_issue_3voters", "introspect_linearizable",
		"gateway_validate_cached", "propagation_p99", "failover_writes", "rss_1m_clients",
		"peer_oidc_provider_es256", "peer_zitadel_es256", "peer_oidc_provider_opaque", "peer_zitadel_opaque", "peer_oidc_provider_introspect", "peer_oidc_provider_rs256",
	}
}

// goal describes one of the project's performance targets.
type goal struct {
	id, text, why string
	prefixes      []string // name prefixes of the metrics that check it
}

// allGoals returns the descriptions of the performance goals F1 to F16, for display. The thresholds that are
// enforced are in metricSpec.floor.
func allGoals() []goal {
	return []goal{
		{"F1", "Keyraft issues ES256 tokens at least 60 % as fast as a server that only signs and responds. Keyraft also issues ES256 tokens at least 78 % as fast as a minimal token server.", "Looking up the client, checking its secret and encoding the claims as JSON take little CPU time. The target for ES256 tokens leaves time for routing, request limits, metrics, auditing and checking that the node's data is current.", []string{"jwt_client_credentials_es256"}},
		{"F2", "A JWT request makes at most 5 memory allocations, not counting the allocations for signing.", "Allocations cost CPU time in the garbage collector.", []string{"allocations_jwt"}},
		{"F3", "Building a JWT takes at most 4 % of the time needed to sign it.", "Keyraft writes a JWT directly into a buffer.", []string{"jwt_mint"}},
		{"F4", "A single node with 256 concurrent clients commits at least 10 opaque tokens in the time of one disk sync. A single node also meets the target if it reaches 35 % of the rate of a minimal in-memory token server.", "The node collects the next batch of writes while it syncs the previous batch to disk.", []string{"opaque_issue_1voter"}},
		{"F5", "Three voting nodes that share one machine and disk commit at least 4 opaque tokens in the time of one disk sync. Three nodes also meet the target if they reach 10 % of the rate of a minimal in-memory token server.", "Writes are committed in batches, but all three nodes must sync each batch to the same disk.", []string{"opaque_issue_3voters"}},
		{"F6", "The median write on an idle node takes at most 1.5 times as long as a commit in the Raft library alone.", "An idle node commits a write immediately, without waiting for more writes to batch with it.", []string{"write_single"}},
		{"F7", "Linearizable introspection reaches at least 45 % of the speed of a server that returns a fixed HTTP response.", "Many concurrent introspections share one check that the leader's data is current.", []string{"introspect"}},
		{"F8", "A gateway that holds a million revocations validates a new token in at most 1.25 times the time of one signature check. Validating a cached token takes at most as long as hashing the token 7 times.", "The gateway holds the revocations in memory and calls no node.", []string{"gateway_validate"}},
		{"F9", "A gateway that holds a million revocations uses at most 64 bytes of memory for each.", "The gateway stores revocations in a table of fixed-size entries without pointers. Unlike a Bloom filter, the table of revocations never reports a valid token as revoked.", []string{"revocation_bytes"}},
		{"F10", "99 of 100 revocations reach every gateway within three times the p99 latency of a Raft commit, plus 50 ms. Stopping a tree of 1,000 delegated tokens takes at most 1.5 times as long as one revocation.", "Gateways long-poll the nodes, and a node answers the waiting polls as soon as a revocation is committed.", []string{"propagation"}},
		{"F11", "When the leader fails, writes resume within 3 heartbeat timeouts at the median and 4 at worst. With `timing: lan`, writes resume within a second. A planned leadership transfer pauses writes for at most 150 ms.", "Nodes keep issuing JWTs during a leader change, because issuing a JWT needs no leader.", []string{"failover", "handover"}},
		{"F12", "A snapshot takes at most three times as long as reading all database rows. A restore takes at most twice as long as writing all rows directly.", "Snapshots copy database rows as they are stored, without decoding them.", []string{"snapshot", "restore"}},
		{"F13", "An idle node takes at most 80 MiB of memory, and a million clients add at most 400 MiB.", "Client records stay in their compact binary encoding in memory.", []string{"rss_"}},
		{"F14", "A node that starts with an empty data folder is ready within a second.", "In a one-node cluster, the node becomes leader without waiting for an election timeout.", []string{"start_"}},
		{"F15", "Per core, Keyraft issues ES256 tokens at least 4 times as fast as oidc-provider and 1.6 times as fast as zitadel's example server. Keyraft issues opaque tokens at least 5 times as fast as oidc-provider and twice as fast as zitadel's example. Keyraft introspects tokens at least 9 times as fast as oidc-provider.", "Keyraft aims to be nearly as fast as a minimal token server, which is much faster than oidc-provider and zitadel's example.", []string{"peer_"}},
		{"F16", "A node that gets ten times its capacity from one client keeps 80 % of its peak, serves other clients, and recovers within 2 s. A refusal costs at most 5 % of an RS256 token.", "The node refuses a request before it authenticates the request, and limits the rate of its refusals.", []string{"overload"}},
	}
}

// goalsTable returns a Markdown table of the performance goals and whether this run met them.
func (p page) goalsTable() string {
	var b strings.Builder
	b.WriteString(tableHeader("", "floor", "why it is achievable", "in this run"))
	for _, g := range allGoals() {
		held, not := 0, []string{}
		for _, r := range p.Bench.Results {
			for _, prefix := range g.prefixes {
				if r.Floor <= 0 || !strings.HasPrefix(r.Name, prefix) {
					continue
				}
				if r.OK {
					held++
				} else {
					not = append(not, fmt.Sprintf("`%s` %s of %s", r.Name, formatShort(r.Ratio), formatShort(r.Floor)))
				}
			}
		}
		says := "holds"
		switch {
		case len(not) > 0:
			says = "**does not hold**: " + strings.Join(not, ", ")
		case held == 0:
			says = "not measured"
		}
		b.WriteString(tableRow(g.id, g.text, g.why, says))
	}
	return b.String()
}
