package format

import (
	"fmt"
	"strings"

	"github.com/belfry-io/belfry/core/storetype"
)

func EnumText(kind string, names []string, v uint8) ([]byte, error) {
	if int(v) >= len(names) {
		return nil, &storetype.FieldError{
			Field:   kind,
			Problem: fmt.Sprintf("%d is not a valid value", v),
			Remedy:  "use one of the declared constants",
		}
	}
	return []byte(names[v]), nil
}

func EnumValue(kind string, names []string, text []byte) (uint8, error) {
	for i, n := range names {
		if n == string(text) {
			return uint8(i), nil
		}
	}
	return 0, &storetype.FieldError{
		Field:   kind,
		Problem: fmt.Sprintf("%q is not a valid value", text),
		Remedy:  "use one of " + strings.TrimPrefix(strings.Join(names, ", "), ", "),
	}
}

func EnumString(kind string, names []string, v uint8) string {
	if int(v) >= len(names) {
		return fmt.Sprintf("%s(%d)", kind, v)
	}
	return names[v]
}
