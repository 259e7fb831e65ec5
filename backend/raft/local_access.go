package raft

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/belfry-io/belfry/backend/raft/internal/transport"
	"github.com/belfry-io/belfry/internal/base/textfile"
	"github.com/belfry-io/belfry/internal/localuser"
)

// This file protects a cluster that has neither a secret nor certificates, and therefore listens on
// loopback. See "Authentication" in DESIGN.md.

// localSecurity returns a Security that admits only this process's account.
func localSecurity() (transport.Security, error) {
	if localuser.Available() {
		return transport.OwnerOnly(), nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return transport.Security{}, fmt.Errorf("cannot find a directory for the generated secret: %w; set secret_file in the URL", err)
	}
	secret, err := generatedSecret(filepath.Join(dir, "belfry", "raft-secret"))
	if err != nil {
		return transport.Security{}, fmt.Errorf("cannot use a generated secret: %w; set secret_file in the URL", err)
	}
	config := transport.SecurityConfig{Secret: secret}
	return config.Load()
}

// generatedSecret returns the secret in a file, which it first creates if necessary.
func generatedSecret(file string) (string, error) {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		if err := createSecret(file); err != nil {
			return "", fmt.Errorf("create %s: %w", file, err)
		}
	}
	return textfile.Secret(file)
}

// createSecret writes a random secret to a file that only its owner can read. If several processes
// call it at once, the first one wins, and none sees an incomplete file.
func createSecret(file string) error {
	dir := filepath.Dir(file)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	temp, err := os.CreateTemp(dir, ".secret")
	if err != nil {
		return err
	}
	defer os.Remove(temp.Name()) //nolint:errcheck // a leftover file is harmless
	_, err = temp.WriteString(rand.Text() + rand.Text() + "\n")
	if err := errors.Join(err, temp.Sync(), temp.Close()); err != nil {
		return err
	}
	if err := os.Link(temp.Name(), file); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// refuseBrowsers is middleware that keeps web pages out, because the owner's browser connects as the
// owner. Browsers mark cross-site requests with a header, and DNS rebinding leaves a foreign Host.
func refuseBrowsers(hosts []string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if _, _, err := net.SplitHostPort(host); err != nil {
			host += ":80"
		}
		refusal := &transport.ResponseError{Status: http.StatusForbidden, Code: codeRefused}
		switch {
		case r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "":
			refusal.Message = "the Raft port does not serve browsers; for the dashboard, run belfry serve"
		case !isLoopback(host) && !slices.Contains(hosts, host):
			refusal.Message = fmt.Sprintf("the member has no secret, so it does not accept the host name %q; use localhost or a loopback IP address", r.Host)
		default:
			next.ServeHTTP(w, r)
			return
		}
		transport.WriteError(w, refusal)
	})
}
