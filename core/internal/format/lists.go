package format

// ConvertAll converts each item of a list. A nil list stays nil, because JSON tells it from an empty one.
func ConvertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}
