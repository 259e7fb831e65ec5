package format

import (
	"fmt"
	"slices"
	"strings"

	"github.com/belfry-io/belfry/core/storetype"
)

// EnumText returns the name of an enum's value. names is indexed by value, and kind names the field
// in an error.
func EnumText(kind string, names []string, value uint8) ([]byte, error) {
	if int(value) >= len(names) {
		return nil, &storetype.FieldError{
			Field:   kind,
			Problem: fmt.Sprintf("%d is not a valid value", value),
			Remedy:  "use one of the declared constants",
		}
	}
	return []byte(names[value]), nil
}

// EnumValue is the inverse of [EnumText].
func EnumValue(kind string, names []string, text []byte) (uint8, error) {
	if i := slices.Index(names, string(text)); i >= 0 {
		return uint8(i), nil
	}
	return 0, &storetype.FieldError{
		Field:   kind,
		Problem: fmt.Sprintf("%q is not a valid value", text),
		Remedy:  "use one of " + strings.TrimPrefix(strings.Join(names, ", "), ", "),
	}
}

// UnmarshalEnum stores the result of [EnumValue] in v.
func UnmarshalEnum[T ~uint8](v *T, kind string, names []string, text []byte) error {
	value, err := EnumValue(kind, names, text)
	*v = T(value)
	return err
}

// EnumString is like [EnumText], but formats an invalid value as "kind(value)".
func EnumString(kind string, names []string, value uint8) string {
	if int(value) >= len(names) {
		return fmt.Sprintf("%s(%d)", kind, value)
	}
	return names[value]
}
