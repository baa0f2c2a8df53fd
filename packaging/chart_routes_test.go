package main

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// gatewayAPIModule has the custom resource definitions of the Gateway API.
const gatewayAPIModule = "sigs.k8s.io/gateway-api@v1.7.1"

// loadGatewayAPISchemas returns the schemas of version v1 by kind, changed so that they also refuse unknown fields.
func loadGatewayAPISchemas(t *testing.T) map[string]*jsonschema.Schema {
	t.Helper()
	var module struct{ Dir string }
	check(t, json.Unmarshal([]byte(run(t, "go", "-C", t.TempDir(), "mod", "download", "-json", gatewayAPIModule)), &module))

	type definition struct {
		Spec struct {
			Versions []struct {
				Name   string
				Schema map[string]any
			}
		}
	}
	schemas := map[string]*jsonschema.Schema{}
	for kind, plural := range map[string]string{"HTTPRoute": "httproutes", "BackendTLSPolicy": "backendtlspolicies"} {
		text := readFile(t, module.Dir+"/config/crd/standard/gateway.networking.k8s.io_"+plural+".yaml")
		for _, version := range decodeAll[definition](t, text)[0].Spec.Versions {
			if version.Name == "v1" {
				schemas[kind] = compileStrictly(t, version.Schema["openAPIV3Schema"])
			}
		}
	}
	return schemas
}

func compileStrictly(t *testing.T, schema any) *jsonschema.Schema {
	t.Helper()
	refuseUnknownFields(schema)
	text, err := json.Marshal(schema)
	check(t, err)
	document, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	check(t, err)

	compiler := jsonschema.NewCompiler()
	compiler.DefaultDraft(jsonschema.Draft4)
	check(t, compiler.AddResource("schema.json", document))
	compiled, err := compiler.Compile("schema.json")
	check(t, err)
	return compiled
}

func refuseUnknownFields(node any) {
	schema, _ := node.(map[string]any)
	if properties, found := schema["properties"].(map[string]any); found {
		schema["additionalProperties"] = false
		for _, property := range properties {
			refuseUnknownFields(property)
		}
	}
	if items, found := schema["items"]; found {
		refuseUnknownFields(items)
	}
}

func TestChartsRoutesFitTheGatewayAPI(t *testing.T) {
	needPrograms(t, "helm")
	schemas := loadGatewayAPISchemas(t)
	if schemas["HTTPRoute"].Validate(map[string]any{"spec": map[string]any{"hostname": "a.example"}}) == nil {
		t.Error("the schema accepts an unknown field")
	}

	for values, want := range map[string]struct {
		objects int
		texts   []string
	}{
		"replicas=3": {6, []string{
			`timeouts: { request: "0s" }`, `hostname: "login.example.com"`, `hostname: "api.example.com"`, `["login.acme.example"]`,
			"appProtocol: kubernetes.io/wss", "trusted_hops: 2", "escapedSlashesAction: KeepUnchanged", `namespace: "infra"`,
		}},
		"issuer=https://example.com:8443/auth,service.port=8443": {6, []string{
			`["example.com"]`, "value: /auth\n", "value: /.well-known/oauth-authorization-server/auth\n", "login-keyraft, port: 8443",
		}},
		"tls.existingSecret=,gateways.enabled=false":  {2, []string{"login-keyraft, port: 80 "}},
		"httpRoute.backendTLS.caCertificateRefs=null": {6, []string{"wellKnownCACertificates: System"}},
		"httpRoute.timeout=1h":                        {6, []string{`timeouts: { request: "1h" }`}},
	} {
		manifests, err := render("helm/keyraft", "--values", "testdata/routes-values.yaml", "--set", values)
		check(t, err)
		wantText(t, manifests, want.texts...)

		count := 0
		for _, object := range decodeAll[map[string]any](t, manifests) {
			if object["apiVersion"] != "gateway.networking.k8s.io/v1" {
				continue
			}
			count++
			if err := schemas[object["kind"].(string)].Validate(object); err != nil {
				t.Errorf("%s with %s: %v", object["kind"], values, err)
			}
		}
		if count != want.objects {
			t.Errorf("--set %s: got %d objects of the Gateway API, want %d", values, count, want.objects)
		}
	}
}

func TestChartSaysWhatARouteLacks(t *testing.T) {
	needPrograms(t, "helm")
	for value, want := range map[string]string{
		"httpRoute.parentRefs=null":                    "set httpRoute.parentRefs to",
		"gateways.httpRoute.parentRefs=null":           "set gateways.httpRoute.parentRefs to",
		"gateways.httpRoute.hostnames=null":            "set gateways.httpRoute.hostnames to",
		"gateways.httpRoute.hostnames={*.example.com}": "set gateways.httpRoute.backendTLS.hostname to",
	} {
		_, err := render("helm/keyraft", "--values", "testdata/routes-values.yaml", "--set", value)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--set %s: got %v, want an error with %q", value, err, want)
		}
	}
}
