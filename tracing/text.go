package tracing

import (
	"strings"

	"go.opentelemetry.io/otel/attribute"
)

// maxText keeps a default batch of 512 failed spans below gRPC's default message limit of 4 MiB.
const maxText = 4 << 10

// exportable returns text as valid UTF-8 of at most maxText bytes. An exporter loses a whole batch
// of spans if one string is invalid or makes the batch too large.
func exportable(text string) string {
	const ellipsis = "..."
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText-len(ellipsis)], "") + ellipsis
}

// textAttribute returns an attribute for text that comes from a user.
func textAttribute(key attribute.Key, text string) attribute.KeyValue {
	return key.String(exportable(text))
}
