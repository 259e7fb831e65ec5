// Package maintenancecmd implements "belfry maintenance", which holds queues and cordons pods.
package maintenancecmd
