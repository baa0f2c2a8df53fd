package integrations

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"
)

// This file configures Envoy as Envoy Gateway 1.10 does for the chart's objects. That controller needs a Kubernetes with pods.

// envoyPart is a part of Envoy's configuration.
type envoyPart = map[string]any

const envoyTypes = "type.googleapis.com/envoy.extensions."

// chartObject has what counts for Envoy of a Service, an HTTPRoute, a BackendTLSPolicy or a ClientTrafficPolicy.
type chartObject struct {
	Kind     string
	Metadata struct{ Name string }
	Spec     struct {
		Hostnames []string
		Rules     []chartRule
		Ports     []struct {
			AppProtocol string `yaml:"appProtocol"`
		}
		Validation struct{ Hostname string }
		Path       struct {
			EscapedSlashes string `yaml:"escapedSlashesAction"`
			KeepsSlashes   bool   `yaml:"disableMergeSlashes"`
		}
		Headers struct {
			Underscores string `yaml:"withUnderscoresAction"`
		}
	}
}

type chartRule struct {
	Matches []struct {
		Path    struct{ Value string }
		Headers []struct{ Name, Value string }
	}
	Backends []struct{ Name string } `yaml:"backendRefs"`
	Timeouts struct{ Request string }
}

// translateChart returns the configuration of an Envoy at a port of the page. findPort gives the port of a Service's pod, whose
// certificate is tls.crt if it has one.
func (g *guide) translateChart(manifests string, port int, findPort func(service string) int) string {
	objects := g.decodeChart(manifests)
	var hosts, clusters []envoyPart
	hasCluster := map[string]bool{}
	for _, route := range objects["HTTPRoute"] {
		var routes []envoyPart
		for _, rule := range route.Spec.Rules {
			routes = append(routes, g.translateRule(rule)...)
			if service := rule.Backends[0].Name; !hasCluster[service] {
				hasCluster[service] = true
				cluster := translateService(objects["Service"][service], objects["BackendTLSPolicy"][service], findPort(service))
				clusters = append(clusters, cluster)
			}
		}
		hosts = append(hosts, envoyPart{"name": route.Metadata.Name, "domains": route.Spec.Hostnames, "routes": routes})
	}

	var policy chartObject
	for _, only := range objects["ClientTrafficPolicy"] {
		policy = only
	}
	slashes := map[string]string{"": "UNESCAPE_AND_REDIRECT", "KeepUnchanged": "KEEP_UNCHANGED"}[policy.Spec.Path.EscapedSlashes]
	underscores := map[string]string{"": "REJECT_REQUEST", "Allow": "ALLOW"}[policy.Spec.Headers.Underscores]
	manager := envoyPart{
		"@type": envoyTypes + "filters.network.http_connection_manager.v3.HttpConnectionManager", "stat_prefix": "http",
		"use_remote_address": true, "normalize_path": true, "merge_slashes": !policy.Spec.Path.KeepsSlashes,
		"path_with_escaped_slashes_action": slashes,
		"common_http_protocol_options":     envoyPart{"headers_with_underscores_action": underscores},
		"route_config":                     envoyPart{"virtual_hosts": hosts},
		"http_filters": []envoyPart{{
			"name": "router", "typed_config": envoyPart{"@type": envoyTypes + "filters.http.router.v3.Router", "suppress_envoy_headers": true},
		}},
	}

	listener := envoyPart{
		"address":       envoyAddress(g.ports[port]),
		"filter_chains": []envoyPart{{"filters": []envoyPart{{"name": "http", "typed_config": manager}}}},
	}
	text, err := json.Marshal(envoyPart{"static_resources": envoyPart{"listeners": []envoyPart{listener}, "clusters": clusters}})
	require.NoError(g.t, err)
	return string(text)
}

// decodeChart returns the objects by kind and name.
func (g *guide) decodeChart(manifests string) map[string]map[string]chartObject {
	objects := map[string]map[string]chartObject{}
	for decoder := yaml.NewDecoder(strings.NewReader(manifests)); ; {
		var object chartObject
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return objects
		}
		require.NoError(g.t, err)

		if objects[object.Kind] == nil {
			objects[object.Kind] = map[string]chartObject{}
		}
		objects[object.Kind][object.Metadata.Name] = object
	}
}

// translateRule returns one route for each match. Without a timeout, Envoy's own of 15 seconds counts.
func (g *guide) translateRule(rule chartRule) (routes []envoyPart) {
	action := envoyPart{"cluster": rule.Backends[0].Name, "upgrade_configs": []envoyPart{{"upgrade_type": "websocket"}}}
	if rule.Timeouts.Request != "" {
		timeout, err := time.ParseDuration(rule.Timeouts.Request)
		require.NoError(g.t, err)
		action["timeout"] = fmt.Sprintf("%gs", timeout.Seconds())
	}

	for _, m := range rule.Matches {
		headers := []envoyPart{}
		for _, h := range m.Headers {
			headers = append(headers, envoyPart{"name": h.Name, "string_match": envoyPart{"exact": h.Value}})
		}
		routes = append(routes, envoyPart{"match": envoyPart{"prefix": cmp.Or(m.Path.Value, "/"), "headers": headers}, "route": action})
	}
	return routes
}

// translateService returns a cluster. With TLS, it prefers HTTP/2 unless the Service is for WebSockets.
func translateService(service, tlsPolicy chartObject, port int) envoyPart {
	name := service.Metadata.Name
	endpoints := []envoyPart{{"lb_endpoints": []envoyPart{{"endpoint": envoyPart{"address": envoyAddress(port)}}}}}
	cluster := envoyPart{"name": name, "load_assignment": envoyPart{"cluster_name": name, "endpoints": endpoints}}
	hostname := tlsPolicy.Spec.Validation.Hostname
	if hostname == "" {
		return cluster
	}

	cluster["transport_socket"] = envoyPart{"name": "tls", "typed_config": envoyPart{
		"@type": envoyTypes + "transport_sockets.tls.v3.UpstreamTlsContext", "sni": hostname,
		"common_tls_context": envoyPart{"validation_context": envoyPart{
			"trusted_ca":                    envoyPart{"filename": "tls.crt"},
			"match_typed_subject_alt_names": []envoyPart{{"san_type": "DNS", "matcher": envoyPart{"exact": hostname}}},
		}},
	}}
	if service.Spec.Ports[0].AppProtocol != "kubernetes.io/wss" {
		const options = "upstreams.http.v3.HttpProtocolOptions"
		cluster["typed_extension_protocol_options"] = envoyPart{
			"envoy.extensions." + options: envoyPart{"@type": envoyTypes + options, "auto_config": envoyPart{}},
		}
	}
	return cluster
}

func envoyAddress(port int) envoyPart {
	return envoyPart{"socket_address": envoyPart{"address": "127.0.0.1", "port_value": port}}
}
