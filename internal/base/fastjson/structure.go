package fastjson

import "iter"

// Punctuation yields the offset of each bracket, comma and colon outside the strings of JSON text,
// with the number of lists and objects that contain it. A list or object contains its own brackets.
// The text is not validated.
func Punctuation(data []byte) iter.Seq2[int, int] {
	return func(yield func(offset, depth int) bool) {
		depth, more := 0, true
		for i := 0; i < len(data) && more; i++ {
			switch data[i] {
			case '"':
				for i++; i < len(data) && data[i] != '"'; i++ {
					if data[i] == '\\' {
						i++
					}
				}
			case '[', '{':
				depth++
				more = yield(i, depth)
			case ']', '}':
				more = yield(i, depth)
				depth--
			case ',', ':':
				more = yield(i, depth)
			}
		}
	}
}

// Depth returns the number of levels of nesting in valid JSON.
func Depth(data []byte) int {
	deepest := 0
	for _, depth := range Punctuation(data) {
		deepest = max(deepest, depth)
	}
	return deepest
}
