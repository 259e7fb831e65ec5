package traceexport

import (
	"context"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// A validTextClient repairs text that is not UTF-8, because one such string makes the encoding of a
// whole batch fail. It covers the text that package tracing does not see: the resource attributes,
// and whatever a handler adds to its span.
type validTextClient struct{ otlptrace.Client }

// UploadTraces implements [otlptrace.Client].
func (c validTextClient) UploadTraces(ctx context.Context, batch []*tracepb.ResourceSpans) error {
	for _, spans := range batch {
		repairText(protoreflect.ValueOfMessage(spans.ProtoReflect()))
	}
	return c.Client.UploadTraces(ctx, batch) //nolint:wrapcheck // the exporter adds the context
}

// repairText returns value with U+FFFD in place of invalid bytes. It changes messages and lists in
// place. OTLP has no map fields.
func repairText(value protoreflect.Value) protoreflect.Value {
	switch v := value.Interface().(type) {
	case string:
		return protoreflect.ValueOfString(strings.ToValidUTF8(v, "\uFFFD"))
	case protoreflect.List:
		for i := range v.Len() {
			v.Set(i, repairText(v.Get(i)))
		}
	case protoreflect.Message:
		for field, content := range v.Range {
			v.Set(field, repairText(content))
		}
	}
	return value
}
