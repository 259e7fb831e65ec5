package cmdutil

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/belfry-io/belfry/internal/testutil/powerloss"
)

// TestSavedFileSurvivesPowerLoss covers the files of "belfry raft snapshot" and "belfry backup".
func TestSavedFileSurvivesPowerLoss(t *testing.T) {
	disk := powerloss.New(t)
	previous := ""
	for _, content := range []string{"first", "second"} {
		states := disk.Run(func() error {
			_, err := SaveFile(filepath.Join(disk.Dir, "saved"), func(w io.Writer) error {
				_, err := io.WriteString(w, content)
				return err
			})
			return err
		})
		for i, dir := range states {
			got, err := os.ReadFile(filepath.Join(dir, "saved"))
			finished := i == len(states)-1
			if string(got) != content && (finished || string(got) != previous) {
				t.Errorf("state %d of %d: the file is %q, want %q: %v", i+1, len(states), got, content, err)
			}
		}
		previous = content
	}
}
