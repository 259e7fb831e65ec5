package textfile

import (
	"fmt"

	"golang.org/x/text/encoding/charmap"
)

// FromWindows1252 converts text from Windows-1252 to UTF-8. Western versions of Excel save CSV
// files in that encoding.
func FromWindows1252(text []byte) ([]byte, error) {
	decoded, err := charmap.Windows1252.NewDecoder().Bytes(text)
	if err != nil {
		return nil, fmt.Errorf("decode Windows-1252: %w", err)
	}
	return decoded, nil
}
