package tracing

import (
	"go.opentelemetry.io/otel/attribute"

	"github.com/belfry-io/belfry/internal/base/textutil"
)

// maxText keeps a default batch of 512 failed spans below gRPC's default message limit of 4 MiB.
const maxText = 4 << 10

// exportable returns text as valid UTF-8 of at most maxText bytes. An exporter loses a whole batch
// of spans if one string is invalid or makes the batch too large.
func exportable(text string) string { return textutil.Clip(text, maxText) }

// textAttribute returns an attribute for text that comes from a user.
func textAttribute(key attribute.Key, text string) attribute.KeyValue {
	return key.String(exportable(text))
}
