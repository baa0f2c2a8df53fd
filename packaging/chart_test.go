package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v3"
)

// kubernetesModule has the OpenAPI schema of the oldest Kubernetes that the chart supports.
const kubernetesModule = "k8s.io/kubernetes@v1.30.0"

// render returns the chart's manifests for the release "login" in the namespace "auth".
func render(chart string, args ...string) (string, error) {
	return try(append([]string{"helm", "template", "login", chart, "--namespace", "auth", "--kube-version", "1.30.0",
		"--set", "issuer=https://login.example.com,existingSecret=keys"}, args...)...)
}

// decodeAll decodes each YAML document of manifests.
func decodeAll[T any](t *testing.T, manifests string) (objects []T) {
	t.Helper()
	for decoder := yaml.NewDecoder(strings.NewReader(manifests)); ; {
		var object T
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return objects
		}
		check(t, err)
		objects = append(objects, object)
	}
}

// loadKubernetesSchema returns Kubernetes' own schema, changed so that it also refuses unknown fields.
func loadKubernetesSchema(t *testing.T) *jsonschema.Compiler {
	t.Helper()
	var module struct{ Dir string }
	check(t, json.Unmarshal([]byte(run(t, "go", "-C", t.TempDir(), "mod", "download", "-json", kubernetesModule)), &module))
	var api struct{ Definitions map[string]any }
	check(t, json.Unmarshal([]byte(readFile(t, module.Dir+"/api/openapi-spec/swagger.json")), &api))
	for name, value := range api.Definitions {
		definition := value.(map[string]any)
		if definition["properties"] != nil {
			definition["additionalProperties"] = false
		}
		if strings.HasSuffix(name, ".IntOrString") || strings.HasSuffix(name, ".Quantity") {
			definition["type"] = []any{"string", "number"}
		}
	}
	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft4)
	check(t, compiler.AddResource("kubernetes.json", map[string]any{"definitions": api.Definitions}))
	return compiler
}

// TestChart renders the chart with few and with all values, and validates each object.
func TestChart(t *testing.T) {
	needPrograms(t, "helm")
	const chart = "helm/keyraft"
	schemas := loadKubernetesSchema(t)
	validate := func(object map[string]any) error {
		if object["kind"] == "ServiceMonitor" { // not in Kubernetes' schema; see TestChartSelectsEachKindOfPod
			return nil
		}
		version := strings.NewReplacer("networking.k8s.io", "networking", "/", ".").Replace(object["apiVersion"].(string))
		if version == "v1" {
			version = "core.v1"
		}
		schema, err := schemas.Compile(fmt.Sprintf("kubernetes.json#/definitions/io.k8s.api.%s.%s", version, object["kind"]))
		check(t, err)
		return schema.Validate(object)
	}
	if validate(map[string]any{"apiVersion": "apps/v1", "kind": "StatefulSet", "spce": 1}) == nil {
		t.Error("the schema accepts an unknown field")
	}
	run(t, "helm", "lint", "--strict", chart, "--values", "testdata/all-values.yaml")
	mustRender := func(args ...string) string {
		t.Helper()
		manifests, err := render(chart, args...)
		check(t, err)
		for _, object := range decodeAll[map[string]any](t, manifests) {
			if err := validate(object); err != nil {
				t.Errorf("%s with %v: %v", object["kind"], args, err)
			}
		}
		return manifests
	}
	plain := mustRender()
	wantText(t, plain, "kind: PodDisruptionBudget", "maxUnavailable: 1", "clusterIP: None", "publishNotReadyAddresses: true",
		"podManagementPolicy: Parallel", "shutdown_delay: 5s", "terminationGracePeriodSeconds: 30", "enableServiceLinks: false")
	if strings.Contains(plain, "preStop") {
		t.Error("a sleep before shutdown_delay would take the time of the running requests")
	}
	wantText(t, mustRender("--values", "testdata/all-values.yaml"), "kind: Ingress", "kind: NetworkPolicy", `host: "login.example.com"`,
		"example.com/keyraft@sha256:", "request_client_cert: true", "key_file: /etc/keyraft/tls/tls.key", "priorityClassName: high")

	if all := mustRender("--values", "testdata/all-values.yaml"); strings.Contains(all, "nginx") {
		t.Error("the chart depends on ingress-nginx")
	}
	wantText(t, mustRender("--set", "ingress.enabled=true,ingress.annotations.body-size=1g"), "body-size: 1g")

	_, spread, _ := strings.Cut(mustRender("--values", "testdata/all-values.yaml"), "topologySpreadConstraints:")
	spread, _, _ = strings.Cut(spread, "affinity:")
	wantText(t, spread, "labelSelector:", "app.kubernetes.io/instance: login", "maxSkew: 1")

	wantText(t, run(t, "helm", "template", "2nd", chart, "--kube-version", "1.30.0", "--values", "testdata/all-values.yaml"),
		"name: keyraft-2nd-nodes\n")

	wantText(t, plain, "items: [{ key: join-secret, path: join-secret }]", "join_secret_file: /etc/keyraft/secret/join-secret")

	wantText(t, plain, `"/readyz?allow=outage"`, "key: seal-key")
	external := mustRender("--set", "seal.keyFile=/vault/key,backup.to=/backups,backup.existingClaim=nfs")
	wantText(t, external, "key_file: /vault/key", `claimName: "nfs"`, `mountPath: "/backups"`)
	if strings.Contains(external, "SEALING_KEY") {
		t.Error("with external sealing, the pods still need the key in the Secret")
	}
	wantText(t, mustRender("--values", "testdata/all-values.yaml"), "keep: 0", "timing: wan", "region: eu", `value: "us"`,
		`secretRef: { name: "aws" }`, "port: 9770", "- login-keyraft-nonvoter-1.login-keyraft-nodes.", "replacement: keyraft-gateway }")

	podTemplate := func(manifests string) string {
		_, template, _ := strings.Cut(manifests, "\n  template:")
		return template
	}
	if podTemplate(mustRender("--set", "replicas=5")) != podTemplate(plain) {
		t.Error("adding nodes restarts the existing pods")
	}
	if podTemplate(mustRender("--set", "config.log_level=debug")) != podTemplate(plain) {
		t.Error("a changed log level restarts the pods")
	}
	if podTemplate(mustRender("--set", "config.write_timeout=9s")) == podTemplate(plain) {
		t.Error("a changed setting does not restart the pods")
	}
	for value, want := range map[string]string{
		"issuer=":               "set issuer to",
		"issuer=example.com":    "issuer",
		"existingSecret=":       "set existingSecret to",
		"replica=5":             "replica",
		"replicas=0":            "replicas",
		"config.bootstrap=true": "remove config.bootstrap",
		"timing=fast":           "timing",
		"backup.to=/backups":    "set backup.existingClaim",
		"gateways.enabled=true": "set gateways.existingSecret",

		"seal.keyFile=/a,seal.keyExec={/b}": "set only one",

		"gateways.enabled=true,gateways.existingSecret=a,gateways.ingress.enabled=true": "set gateways.ingress.hosts",
	} {
		if _, err := render(chart, "--set", value); err == nil || !strings.Contains(strings.SplitN(err.Error(), "\n", 2)[1], want) {
			t.Errorf("--set %s: got %v, want an error with %q", value, err, want)
		}
	}
}

func TestChartSelectsEachKindOfPod(t *testing.T) {
	needPrograms(t, "helm")
	manifests, err := render("helm/keyraft", "--values", "testdata/all-values.yaml", "--set", "fullnameOverride=k")
	check(t, err)

	type metadata struct {
		Name   string
		Labels map[string]any
	}
	objects := decodeAll[struct {
		Kind     string
		Metadata metadata
		Spec     struct {
			Selector  map[string]any
			Template  struct{ Metadata metadata }
			Ports     []struct{ Name string }
			Endpoints []struct{ Port string }
		}
	}](t, manifests)

	got := map[string]string{}
	for _, from := range objects {
		selector := from.Spec.Selector
		if inner, ok := selector["matchLabels"].(map[string]any); ok {
			selector = inner
		}

		for _, to := range objects {
			labels, matches := to.Spec.Template.Metadata.Labels, len(selector) > 0
			if from.Kind == "ServiceMonitor" {
				labels, matches = to.Metadata.Labels, slices.Contains(to.Spec.Ports, struct{ Name string }{from.Spec.Endpoints[0].Port})
			}
			for name, value := range selector {
				matches = matches && labels[name] == value
			}
			if key := from.Kind + " " + from.Metadata.Name; matches {
				got[key] = strings.TrimSpace(got[key] + " " + to.Metadata.Name)
			}
		}
	}

	want := map[string]string{
		"Service k": "k k-nonvoter", "Service k-nodes": "k k-nonvoter", "Service k-gateway": "k-gateway",
		"StatefulSet k": "k", "StatefulSet k-nonvoter": "k-nonvoter", "Deployment k-gateway": "k-gateway",
		"PodDisruptionBudget k": "k", "PodDisruptionBudget k-nonvoter": "k-nonvoter", "PodDisruptionBudget k-gateway": "k-gateway",
		"ServiceMonitor k": "k-nodes", "ServiceMonitor k-gateway": "k-gateway",
	}
	if !maps.Equal(got, want) {
		t.Errorf("the objects select %q, want %q", got, want)
	}
}

func TestChartOpensOnlyTheGatewaysProxy(t *testing.T) {
	needPrograms(t, "helm")
	renderGateways := func(args ...string) string {
		t.Helper()
		manifests, err := render("helm/keyraft", append(args, "--show-only", "templates/gateways.yaml")...)
		check(t, err)
		return manifests
	}
	wantRules := func(manifests, want string) {
		t.Helper()
		type rule struct {
			Ports []struct{ Port string }
			From  []struct {
				Namespaces struct {
					Labels struct{ Name string } `yaml:"matchLabels"`
				} `yaml:"namespaceSelector"`
			}
		}
		got := "no NetworkPolicy"
		for _, object := range decodeAll[struct {
			Kind string
			Spec struct{ Ingress []rule }
		}](t, manifests) {
			if object.Kind == "NetworkPolicy" {
				got = strings.NewReplacer("{", "", "}", "").Replace(fmt.Sprint(object.Spec.Ingress))
			}
		}
		if got != want {
			t.Errorf("the ports and who may reach them are %s, want %s", got, want)
		}
	}

	all := renderGateways("--values", "testdata/all-values.yaml")
	wantText(t, all, "kind: Ingress", `host: "*.mcp.example.com"`, "port: { name: proxy }", "proxy_listen: :8080", "trusted_hops: 2",
		"for: gateways", "shutdown_delay: 5s", "shutdown_timeout: 15s", "terminationGracePeriodSeconds: 30")
	wantRules(all, "[[proxy] [ingress] [grpc-ext-authz validate] [envoy] [validate] [monitoring]]")
	if strings.Contains(all, "preStop") {
		t.Error("a sleep before shutdown_delay would take the time of the running calls")
	}
	wantText(t, renderGateways("--values", "testdata/all-values.yaml", "--set", "gateways.config.trusted_hops=3"), "trusted_hops: 3")

	const least = "gateways.enabled=true,gateways.existingSecret=edge,networkPolicy.enabled=true"
	wantRules(renderGateways("--set", least), "[]")
	direct := renderGateways("--set", least+",gateways.config.proxy_listen=:8080")
	wantRules(direct, "[[proxy] []]")
	if strings.Contains(direct, "trusted_hops") {
		t.Error("without an Ingress, the gateway believes its callers' X-Forwarded-For")
	}
}
