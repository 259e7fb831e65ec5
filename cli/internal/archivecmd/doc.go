// Package archivecmd implements "belfry archive", which lists and forgets the published archives.
package archivecmd
