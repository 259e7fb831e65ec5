package main

import (
	"bytes"
	"os"
	"testing"
)

func TestGeneratedFileIsCurrent(t *testing.T) {
	t.Parallel()
	want, err := generate("../" + inputFile)
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile("../" + outputFile)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s is stale; run: go generate ./internal/rpc", outputFile)
	}
}
