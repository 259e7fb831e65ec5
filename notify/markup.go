package notify

import (
	"net/url"
	"regexp"
)

var (
	// angleBracket matches every "<", together with what follows it if that shows it to be harmless,
	// as in "<nil>" and "a < b". Any other "<" may start a mention, a link or an HTML tag.
	angleBracket = regexp.MustCompile(`<\w+>|<[\s=]|<`)

	// wordMention matches the start of "@name", but not the "@" in an email address.
	wordMention = regexp.MustCompile(`(^|[^[:alnum:]])@+`)

	// broadcast matches the mentions that Discord recognizes even inside a word.
	broadcast = regexp.MustCompile(`@(everyone|here)`)

	// markdownLink matches the end of the label in "[label](URL)" and "[label]: URL".
	markdownLink = regexp.MustCompile(`\](\(|:\s*\S*//)`)

	// urlMarkup matches the same markup in a URL.
	urlMarkup = regexp.MustCompile(`[<>]|\]\(|@(everyone|here|channel|all)`)
)

// disableMarkup disables the mentions and disguised links of the common chat services. It inserts
// zero-width spaces, except that it replaces "<" with a similar character, because Slack treats
// everything between angle brackets as a link.
func disableMarkup(text string) string {
	text = angleBracket.ReplaceAllStringFunc(text, func(match string) string {
		if match == "<" {
			return "‹"
		}
		return match
	})
	text = wordMention.ReplaceAllString(text, "${0}\u200b")
	text = broadcast.ReplaceAllString(text, "@\u200b${1}")
	return markdownLink.ReplaceAllString(text, "]\u200b${1}")
}

// encodeMarkup percent-encodes the markup in a URL, so that the URL keeps working.
func encodeMarkup(address string) string {
	return urlMarkup.ReplaceAllStringFunc(address, url.QueryEscape)
}
