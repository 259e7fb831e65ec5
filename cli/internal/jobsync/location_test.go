package jobsync

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRemoteName(t *testing.T) {
	for url, want := range map[string]string{
		"https://github.com/Acme/shop":                           "acme/shop",
		"https://ci:se/cret@gitlab.example.com/acme/shop.git/":   "acme/shop",
		"https://git.example.com/scm/acme/shop.git?token=secret": "acme/shop",
		"git@github.com:acme/shop.git":                           "acme/shop",
		"ssh://git@ssh.github.com:443/acme/shop.git":             "acme/shop",
		"git@gitlab.example.com:corp/sales/ops/jobs.git":         "corp/sales/ops/jobs",
		"https://org@dev.azure.com/org/acme/_git/shop":           "org/acme/shop",
		"git@ssh.dev.azure.com:v3/org/acme/shop":                 "org/acme/shop",
		"/srv/acme/shop/.git":                                    "srv/acme/shop",
	} {
		config := "[core]\n\tbare = false\n[remote \"fork\"]\n\turl = https://github.com/me/shop\n" +
			"[remote \"origin\"]\r\n\tpushurl = other\r\n\turl = " + url + "\r\n[submodule \"lib\"]\n\turl = https://github.com/acme/lib\n"
		if got := remoteName(config); got != want {
			t.Errorf("the name of %s is %q", url, got)
		}
	}
}

func TestLocate(t *testing.T) {
	root := t.TempDir()
	for path, text := range map[string]string{
		"clone/.git/config": "[remote \"origin\"]\n\turl = git@github.com:acme/shop.git\n",
		"clone/lib/.git":    "gitdir: ../.git/modules/lib\n",
		"linked/.git":       "gitdir: " + filepath.Join(root, "clone", ".git", "worktrees", "linked") + "\n",
		"relative/.git":     "gitdir: ../clone/.git/worktrees/relative\n",
		"local/.git/config": "[core]\n",
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for directory, want := range map[string]string{
		"clone":          "acme/shop//",
		"clone/jobs":     "acme/shop//jobs/",
		"clone/lib/jobs": "acme/shop//lib/jobs/",
		"linked/jobs":    "acme/shop//jobs/",
		"relative/jobs":  "acme/shop//jobs/",
		"local/jobs":     portable(root) + "/local//jobs/",
		"plain/jobs":     portable(root) + "/plain/jobs/",
	} {
		if got := locate(filepath.Join(root, directory)); got != want {
			t.Errorf("the location of %s is %q, want %q", directory, got, want)
		}
	}
}
