package admintype

// Names under which package notify stores its data.
const (
	// NotifierKey is the key of the record with the open alerts and unsent notices. The record is never
	// due, so only the pod that runs the notifier reads it.
	NotifierKey = "notify"

	// ReceiverLabel names the receiver on a handler's job. Pods limit these jobs for each receiver.
	ReceiverLabel = "notify-receiver"
)
