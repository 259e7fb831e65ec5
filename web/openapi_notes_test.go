package web

import (
	"strings"
	"testing"
)

// TestEveryNoteIsPublished fails for the notes of a route that was renamed or never existed.
func TestEveryNoteIsPublished(t *testing.T) {
	t.Parallel()
	paths, _ := openapi()["paths"].(map[string]object)
	for key, notes := range routeNotes {
		method, path, _ := strings.Cut(key, " ")
		operation, _ := paths[path][strings.ToLower(method)].(object)
		if description, _ := operation["description"].(string); !strings.HasSuffix(description, notes) {
			t.Errorf("the description of %s lacks its notes: %q", key, description)
		}
	}
}
