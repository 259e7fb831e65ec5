package notify

// Variables returns the names of the environment variables that a notification file refers to. It
// also works for a file that [Parse] rejects, whose variables hold secrets all the same.
func Variables(text []byte) (names []string) {
	for _, match := range reference.FindAllSubmatch(text, -1) {
		if string(match[1]) == "env" {
			names = append(names, string(match[2]))
		}
	}
	return names
}
