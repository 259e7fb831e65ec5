package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// contentSecurityPolicy allows the dashboard to load only its own files. It also requires Trusted
// Types, so that no string can be interpreted as markup or script.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"

// padding matches a script line's indentation, and the rest of the line if that is only a comment.
// Scripts are served without it, which shrinks the download and keeps line numbers. A template
// literal must therefore not span lines.
var padding = regexp.MustCompile(`(?m)^\t*(// .*$)?`)

// static serves the dashboard's files. Browsers may cache them but must revalidate them on every
// use.
func static(files fs.FS) http.Handler {
	server, table := http.FileServerFS(files), fieldTable()
	tag := tagOf(files, table)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			writeError(w, &methodError{r.Method, "GET and HEAD"})
			return
		}
		h := w.Header()
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", tag)
		name := strings.TrimPrefix(r.URL.Path, "/")
		if name == fieldTableName {
			http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(table))
			return
		}
		if strings.HasSuffix(name, ".js") {
			if script, err := fs.ReadFile(files, name); err == nil {
				http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(padding.ReplaceAll(script, nil)))
				return
			}
		}
		server.ServeHTTP(w, r)
	})
}

// tagOf returns one ETag for all files. Embedded files have no modification time to revalidate
// with.
func tagOf(files fs.FS, generated []byte) string {
	sum := sha256.New()
	sum.Write(generated)
	err := fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(files, path)
		fmt.Fprintf(sum, "%s %d %s", path, len(data), data)
		return err
	})
	if err != nil {
		panic(err) // unreachable: the files are embedded
	}
	return `"` + hex.EncodeToString(sum.Sum(nil)[:8]) + `"`
}
