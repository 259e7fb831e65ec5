// Package termtext turns a program's output into the lines that a terminal would show. The
// dashboard, the log search, notifications, secret masking and the command line all use it, so they
// agree on what is visible.
//
// It applies colors and text attributes (SGR), relative cursor movement, and erasure within a window
// of the latest lines. It discards every other escape sequence, so output cannot change an older line
// or control the reader's terminal.
//
// Each character, including a tab, counts as one column.
package termtext
