package explain

import (
	"fmt"
	"unicode"
	"unicode/utf8"

	"github.com/belfry-io/belfry/core/admintype"
)

// GrantWarnings returns a warning for each way in which a new token's grant allows more or less than
// it seems to.
func GrantWarnings(g *admintype.Grant) []string {
	var warnings []string
	if g.Role == admintype.RoleAdmin && len(g.Prefixes)+len(g.Handlers) > 0 {
		warnings = append(warnings, "with a prefix or a handler, the admin role allows no more than the editor role")
	}
	for _, prefix := range g.Prefixes {
		if last, _ := utf8.DecodeLastRuneInString(prefix); unicode.IsLetter(last) || unicode.IsDigit(last) {
			warnings = append(warnings, fmt.Sprintf("the prefix %q also matches longer names such as %q, and all tasks of handlers with such names; "+
				"unless you intend that, revoke the token and use %q", prefix, prefix+"2", prefix+"/"))
		}
	}
	return warnings
}
