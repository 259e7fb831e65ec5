// Package cliptext fits text into the size limits of other systems.
package cliptext

import "strings"

const ellipsis = "..."

// To returns text as valid UTF-8 of at most limit bytes, which must be at least 3. Invalid bytes
// become U+FFFD, and a shortened text ends with an ellipsis.
func To(text string, limit int) string {
	text = strings.ToValidUTF8(text, "\uFFFD")
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit-len(ellipsis)], "") + ellipsis
}
