// Package notifykey holds the names under which the notifier stores its data. The engine needs them
// too, and cannot import package notify.
package notifykey

const (
	// StateKey is the key of the record with the open alerts and unsent notices. The record is never
	// due, so only the pod that runs the notifier reads it.
	StateKey = "notify"

	// ReceiverLabel names the receiver on a handler's job. Pods limit these jobs for each receiver.
	ReceiverLabel = "notify-receiver"
)
