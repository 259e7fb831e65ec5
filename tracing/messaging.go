package tracing

import "go.opentelemetry.io/otel/attribute"

// Names from OpenTelemetry's semantic conventions for messaging.
const (
	keyDestination = attribute.Key("messaging.destination.name")
	keyMessageID   = attribute.Key("messaging.message.id")
	keyBatchSize   = attribute.Key("messaging.batch.message_count")
	keyErrorType   = attribute.Key("error.type")

	operationSend    = "send"
	operationProcess = "process"
)

// messagingAttributes returns the attributes that every messaging span has.
func messagingAttributes(operation string) []attribute.KeyValue {
	return []attribute.KeyValue{
		attribute.String("messaging.system", "belfry"),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.operation.type", operation),
	}
}
