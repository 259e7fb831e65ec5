// Package termtext turns a program's output into the lines that a terminal would show. The
// dashboard, the log search, notifications, secret masking and the command line all use it, so they
// agree on what is visible.
//
// It applies colors and text attributes (SGR), relative cursor movement, and erasure within a window
// of the latest lines. It discards every other escape sequence, so output cannot change an older line
// or control the reader's terminal.
//
// Each character, including a tab, counts as one column.
//
// These limits bound the memory that hostile output can use:
//
//   - A line wraps after 16,384 characters, and a carriage return overwrites only its last row.
//   - The cursor goes up at most 200 lines, and not past a line of more than 512 characters.
//   - A move forward or to another line stops in column 201.
//   - An escape sequence ends after 4 KiB, and the rest is shown as text.
//
// The supported attributes are 16, 256 and true colors, bold, dim, italic, underline, inverse and
// strikethrough. An unterminated escape sequence ends with its line. Bell, shift in and shift out are
// removed, other control characters appear as "?", and invalid UTF-8 appears as U+FFFD.
package termtext
