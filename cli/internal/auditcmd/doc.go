// Package auditcmd implements "belfry audit", "belfry job history" and "belfry job rollback".
package auditcmd
