// Package override holds what the commands "set" and "clear" of groups and of queues share.
package override
