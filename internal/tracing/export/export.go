// Package export sends spans by OTLP, with OpenTelemetry's SDK and its OTEL_ environment variables.
package export

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"go.opentelemetry.io/contrib/propagators/autoprop"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"golang.org/x/time/rate"

	"github.com/keyraft/keyraft/internal/tracing"
)

// flushTimeout is how long an unreachable receiver can delay the end of the process.
const flushTimeout = 3 * time.Second

// Service describes the process in its spans. OTEL_SERVICE_NAME and OTEL_RESOURCE_ATTRIBUTES take precedence.
type Service struct{ Name, Version, Instance, Region string }

// Start returns a Tracer if the environment asks for traces, and otherwise nil. A wrong variable causes only a
// warning, as OpenTelemetry's specification demands. Call stop at the end, to send the remaining spans.
//
// The SDK has one log for the whole process, which Start directs to log if tracing is on.
func Start(service Service, log *slog.Logger) (tracer *tracing.Tracer, stop func()) {
	protocol, err := chooseProtocol()
	var exporter sdktrace.SpanExporter
	if protocol != "" {
		redirectLog(log)
		exporter, err = newExporter(protocol)
	}
	if err != nil {
		log.Warn("tracing is off", "error", err)
	}
	if err != nil || protocol == "" {
		return nil, func() {}
	}
	provider := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(service.describe()))
	log.Info("tracing is on", "protocol", protocol)
	return tracing.New(provider, autoprop.NewTextMapPropagator()), func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		if err := provider.Shutdown(ctx); err != nil {
			log.Warn("the last spans were not exported", "error", err)
		}
	}
}

// chooseProtocol reads the variables that Go's SDK leaves to the program. It returns "" if tracing is off.
func chooseProtocol() (string, error) {
	read := func(name string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(name))) }
	exporter := read("OTEL_TRACES_EXPORTER")
	endpoint := cmp.Or(read("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), read("OTEL_EXPORTER_OTLP_ENDPOINT"))
	protocol := cmp.Or(read("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), read("OTEL_EXPORTER_OTLP_PROTOCOL"), "http/protobuf")
	switch {
	case read("OTEL_SDK_DISABLED") == "true", exporter == "none", exporter == "" && endpoint == "":
		return "", nil
	case exporter != "" && exporter != "otlp":
		return "", errors.New("set OTEL_TRACES_EXPORTER to otlp or none")
	case protocol != "http/protobuf" && protocol != "http/json" && protocol != "grpc":
		return "", errors.New("set OTEL_EXPORTER_OTLP_PROTOCOL to http/protobuf, http/json or grpc")
	case endpoint != "" && !hasHost(endpoint):
		return "", errors.New("write OTEL_EXPORTER_OTLP_ENDPOINT as a URL, such as http://collector:4318")
	}
	return protocol, nil
}

func hasHost(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && u.Host != ""
}

// newExporter does not wait for the receiver.
func newExporter(protocol string) (sdktrace.SpanExporter, error) {
	if protocol == "grpc" {
		return otlptracegrpc.New(context.Background())
	}
	return otlptracehttp.New(context.Background())
}

func (s Service) describe() *resource.Resource {
	attributes := []attribute.KeyValue{
		attribute.String("service.name", s.Name), attribute.String("service.version", s.Version),
		attribute.String("service.instance.id", cmp.Or(s.Instance, rand.Text())),
	}
	if s.Region != "" {
		attributes = append(attributes, attribute.String("cloud.region", s.Region))
	}
	// After an error, the result has the other attributes. The provider reads the variables again, and reports it.
	described, _ := resource.New(context.Background(),
		resource.WithTelemetrySDK(), resource.WithHost(), resource.WithAttributes(attributes...), resource.WithFromEnv())
	return described
}

func redirectLog(log *slog.Logger) {
	otel.SetLogger(logr.FromSlogHandler(sdkLog{log.Handler()}))
	sometimes := &rate.Sometimes{First: 3, Interval: time.Minute}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) {
		sometimes.Do(func() { log.Warn("tracing has a problem; check the receiver and the OTEL_ variables", "error", err) })
	}))
}

// sdkLog passes on the SDK's errors without their details, which quote OTEL_EXPORTER_OTLP_HEADERS.
type sdkLog struct{ slog.Handler }

func (sdkLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelError }

func (l sdkLog) Handle(ctx context.Context, r slog.Record) error {
	plain := slog.NewRecord(r.Time, slog.LevelWarn, "tracing has a problem; check the OTEL_ variables", 0)
	plain.Add("step", r.Message)
	return l.Handler.Handle(ctx, plain)
}
