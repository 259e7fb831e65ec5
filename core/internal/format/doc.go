// Package format holds the JSON and text encodings that all stored formats share.
package format
