package export

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// exportSpan records one span under the given variables, and returns what a receiver and the log get.
func exportSpan(t *testing.T, variables string, header http.Header) (exported, logged string) {
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		exported = r.URL.Path + " " + r.Header.Get("Api-Key") + string(body)
	}))
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", receiver.URL)
	for variable := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv("OTEL_"+name, strings.ReplaceAll(value, "URL", receiver.URL))
	}
	var log strings.Builder
	tracer, stop := Start(Service{Name: "own-name"}, slog.New(slog.NewTextHandler(&log, nil)))
	_, span := tracer.StartServer(tracer.Extract(t.Context(), header.Get), "request")
	span.End()
	stop()
	receiver.Close()
	return exported, log.String()
}

func TestUsualVariablesApply(t *testing.T) {
	const nothing = "^$"
	b3 := http.Header{"B3": {strings.Repeat("61", 16) + "-" + strings.Repeat("62", 8) + "-1"}}

	for _, tt := range []struct{ variables, exported, logged string }{
		{"", "(?s)^/v1/traces .*own-name", "tracing is on"},
		{"EXPORTER_OTLP_ENDPOINT=", nothing, nothing},
		{"SDK_DISABLED=TRUE", nothing, nothing},
		{"TRACES_EXPORTER=none", nothing, nothing},
		{"EXPORTER_OTLP_ENDPOINT= EXPORTER_OTLP_TRACES_ENDPOINT=URL/spans", "^/spans ", "is on"},
		{"SERVICE_NAME=other-name", "other-name", "is on"},
		{"RESOURCE_ATTRIBUTES=stage=canary,broken", "(?s)own-name.*canary", "has a problem"},
		{"EXPORTER_OTLP_HEADERS=api-key=hidden", "traces hidden", "is on"},
		{"EXPORTER_OTLP_HEADERS=hidden,api-key=hidden%", "request", "has a problem"},
		{"TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=0", nothing, "is on"},
		{"TRACES_SAMPLER=sometimes", "request", "has a problem"},
		{"PROPAGATORS=b3", "a{16}", "is on"},
		{"PROPAGATORS=pigeon", "request", "has a problem"},
		{"TRACES_EXPORTER=zipkin", nothing, "OTEL_TRACES_EXPORTER"},
		{"EXPORTER_OTLP_PROTOCOL=udp", nothing, "OTEL_EXPORTER_OTLP_PROTOCOL"},
		{"EXPORTER_OTLP_ENDPOINT=collector:4318", nothing, "as a URL"},
		{"EXPORTER_OTLP_ENDPOINT=http://user:hidden@127.0.0.1:1", nothing, "WARN"},
	} {
		t.Run(tt.variables, func(t *testing.T) {
			exported, logged := exportSpan(t, tt.variables, b3)
			assert.Regexp(t, tt.exported, exported)
			assert.Regexp(t, tt.logged, logged)
			assert.NotContains(t, logged, "hidden")
		})
	}
}
