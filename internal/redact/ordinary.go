package redact

import (
	"regexp"
	"strings"
)

// The name of a secret can be part of a longer word, as in dbpass and requirepass. So any name that ends like the name of a secret is
// treated as one. These patterns match the exceptions, such as bypass.
var (
	// nameWord matches a word in cache-bypass, CACHE_BYPASS and cacheBypass.
	nameWord = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)
	// ordinaryWord matches the words that contain the name of a secret by chance.
	ordinaryWord = regexp.MustCompile(`(?i)^(?:(?:by|com|encom|sur|over|under|tres|multi|low|high|band)pass|` +
		`(?:mon|don|tur|hoc|joc|whis|hot|turn)keys?|tokeni[sz]\w+|secretar\w+|passwordless)$`)
	// switchOption matches options that take no value, such as --no-password. The word after them is not a secret.
	switchOption = regexp.MustCompile(`(?:^|\s)--?(?:(?:no|skip|disable|without|ask)-?(?:auth|pass|password|token|credentials)|` +
		`(?:enable|require|use)-auth|(?:single|one|two|multi)-pass)\s`)
)

// blankOrdinaryNames overwrites the names that only look like those of secrets. All positions in the text stay the same.
func blankOrdinaryNames(text string) string {
	blank := func(word string) string { return strings.Repeat("X", len(word)) }

	// Repeat, because two adjacent options share one space, so a single pass misses the second.
	for switchOption.MatchString(text) {
		text = switchOption.ReplaceAllStringFunc(text, func(option string) string { return nameWord.ReplaceAllStringFunc(option, blank) })
	}

	return nameWord.ReplaceAllStringFunc(text, func(word string) string {
		if ordinaryWord.MatchString(word) {
			return word[:1] + blank(word[1:])
		}
		return word
	})
}
