// Package transfercmd implements "belfry backup", "belfry restore" and "belfry migrate".
package transfercmd
