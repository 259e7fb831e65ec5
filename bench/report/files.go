package report

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/belfry-io/belfry/bench/figure"
)

// File returns all of the report's results as a single [figure.File].
func (d *Data) File() *figure.File {
	return &figure.File{Format: figure.Format, Made: d.Made, Machine: d.Machine, Figures: d.Figures}
}

// WriteFiles writes report.html, report.json, report.md and comparison.svg to dir, and cost.svg if a
// cost workload was measured. It creates dir if necessary.
func (d *Data) WriteFiles(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // reports contain no secrets
		return fmt.Errorf("write the report: %w", err)
	}
	files := map[string]func(io.Writer) error{"report.json": d.File().Write, "report.html": d.WriteHTML, "report.md": d.writeMarkdown, "comparison.svg": d.WriteSVG}
	if len(d.costPlots()) > 0 {
		files["cost.svg"] = d.writeCostSVG
	}
	for name, write := range files {
		if err := writeFile(filepath.Join(dir, name), write); err != nil {
			return fmt.Errorf("write the report: %w", err)
		}
	}
	return nil
}

func writeFile(name string, write func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err //nolint:wrapcheck // the error already contains the file name
	}
	if err := write(f); err != nil {
		_ = f.Close() // err is the more useful error
		return err
	}
	return f.Close() //nolint:wrapcheck // the error already contains the file name
}
