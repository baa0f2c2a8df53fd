// Command collector runs the OTLP receiver of the OpenTelemetry Collector, which neither Debian nor conda-forge
// packages. It appends the spans that it accepts to a file, as protobuf.
//
//	collector grpc|http ADDRESS FILE
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/receiver"
	"go.opentelemetry.io/collector/receiver/otlpreceiver"
)

func main() {
	if err := start(context.Background(), os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
	fmt.Println(`{"msg":"ready"}`)
	select {}
}

func start(ctx context.Context, protocol, address, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}

	store, err := consumer.NewTraces(func(_ context.Context, traces ptrace.Traces) error {
		encoded, err := new(ptrace.ProtoMarshaler).MarshalTraces(traces)
		if err != nil {
			return err
		}
		_, err = file.Write(encoded)
		return err
	})
	if err != nil {
		return err
	}

	factory := otlpreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	if err := confmap.NewFromStringMap(map[string]any{"protocols::" + protocol + "::endpoint": address}).Unmarshal(config); err != nil {
		return err
	}

	settings := receiver.Settings{ID: component.NewID(factory.Type()), TelemetrySettings: componenttest.NewNopTelemetrySettings()}
	otlp, err := factory.CreateTraces(ctx, settings, config, store)
	if err != nil {
		return err
	}
	return otlp.Start(ctx, componenttest.NewNopHost())
}
