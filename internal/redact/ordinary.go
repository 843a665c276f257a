package redact

import (
	"regexp"
	"strings"
)

// The name of a secret need not be a word of its own, as dbpass and requirepass show. So an unknown name that ends like one counts as a
// secret's, and the exceptions are listed here.
var (
	// nameWord matches a word in cache-bypass, CACHE_BYPASS and cacheBypass.
	nameWord = regexp.MustCompile(`[A-Z]?[a-z]+|[A-Z]+`)
	// ordinaryWord matches the words that contain the name of a secret by chance.
	ordinaryWord = regexp.MustCompile(`(?i)^(?:(?:by|com|encom|sur|over|under|tres|multi|low|high|band)pass|` +
		`(?:mon|don|tur|hoc|joc|whis|hot|turn)keys?|tokeni[sz]\w+|secretar\w+|passwordless)$`)
	// switchOption matches options that take no value, so that the next word is not theirs.
	switchOption = regexp.MustCompile(`(?:^|\s)--?(?:(?:no|skip|disable|without|ask)-?(?:auth|pass|password|token|credentials)|` +
		`(?:enable|require|use)-auth|(?:single|one|two|multi)-pass)\s`)
)

// blankOrdinaryNames overwrites the names that only look like those of secrets. All positions in the text stay the same.
func blankOrdinaryNames(text string) string {
	blank := func(word string) string { return strings.Repeat("X", len(word)) }

	for switchOption.MatchString(text) { // two neighbours share a space
		text = switchOption.ReplaceAllStringFunc(text, func(option string) string { return nameWord.ReplaceAllStringFunc(option, blank) })
	}

	return nameWord.ReplaceAllStringFunc(text, func(word string) string {
		if ordinaryWord.MatchString(word) {
			return word[:1] + blank(word[1:])
		}
		return word
	})
}
