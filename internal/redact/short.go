package redact

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
)

// A short value, or the text beside a placeholder, often occurs in other output by chance. So such a text needs better evidence to count as
// a secret, and a short one is hidden only as a whole word.

var (
	// trivialValue matches a text that cannot keep anything secret: one character, a small number, a switch, or mere punctuation. It also
	// matches a text with a space at either end, which is a fragment of a line.
	trivialValue = regexp.MustCompile(`(?i)^(?:.|-?\d\d?|nil|null|` + boolWord + `|[\s"'\\*{}\[\]|>+-]*)$|^\s.{0,6}$|^.{0,6}\s$`)
	// ordinaryValue matches a path, or words and numbers with separators between them, such as 30s, v1 and web-1, but not s3cr3t.
	ordinaryValue = regexp.MustCompile(`^/|^[a-z0-9_.-]+/[a-z0-9_./-]*$|^(?:(?:[A-Z]?[a-z]+|[A-Z]+|v?\d+[a-z]{0,2})?(?:[-_./:,='" ]|$))*$`)
	// passwordName matches a name that leaves no doubt, such as DB_PASSWORD or SECRET_KEY_BASE, but not MAX_TOKENS or SORT_KEY. In a path
	// such as /secrets/db/port, only the last name counts.
	passwordName = regexp.MustCompile(`(?i)` + secretSuffix + `[_\d]*$|(?:passw(?:or)?d|secret)[^/]*$`)
)

// isLikelySecret reports whether a short value, or the text beside a placeholder, is a secret. name is the name of its setting.
func isLikelySecret(name, text string) bool {
	if trivialValue.MatchString(text) || reference.MatchString(text) {
		return false
	}
	return !ordinaryValue.MatchString(text) || passwordName.MatchString(name)
}

// isHarmlessTemplate reports whether a value has a placeholder, and no secret beside it.
func isHarmlessTemplate(name, value string) bool {
	if !hasPlaceholder(value) {
		return false
	}
	isPath := strings.HasPrefix(withoutQuotes(value), "{dir}/") && !strings.ContainsAny(value, "=,") // a secret may follow a path
	isSecretPart := func(part string) bool { return isLikelySecret(name, part) }
	return isPath || !slices.ContainsFunc(placeholder.Split(withoutQuotes(value), -1), isSecretPart)
}

// appendSecrets appends the values of a setting, except the short ones that are unlikely to be secrets.
func appendSecrets(all []string, name string, values ...string) []string {
	for _, value := range values {
		literal := placeholder.ReplaceAllString(value, "")
		if len(literal) >= minSecretLen || isLikelySecret(name, literal) {
			all = append(all, value)
		}
	}
	return all
}

// newWordIndex indexes secrets that count only if joinsBefore does not hold for the byte before them, nor joinsAfter for the byte after.
func newWordIndex(secrets []string, joinsBefore, joinsAfter func(byte) bool) *index {
	var words []string
	for _, secret := range secrets {
		if !trivialValue.MatchString(secret) {
			// The base64 of a short secret is too short for index.find to decode it.
			words = append(words, secret, base64.StdEncoding.EncodeToString([]byte(secret)))
		}
	}
	x := newIndex(words)
	x.joinsBefore, x.joinsAfter = joinsBefore, joinsAfter
	return x
}

// isLetter reports whether a byte is an ASCII letter. The asterisk of [Hidden] counts too, or else hiding a secret could turn the text
// beside it into a whole word, and a second call of [Secrets.Hide] would change the result.
func isLetter(b byte) bool { return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || b == '*' }

// isDigit reports whether a byte is a digit. The asterisk counts too, as it does for isLetter.
func isDigit(b byte) bool { return '0' <= b && b <= '9' || b == '*' }

func isLetterOrDigit(b byte) bool { return isLetter(b) || isDigit(b) || b == '_' }

func never(byte) bool { return false }

// WithoutShort returns s without the secrets that are hidden only as whole words. Use it for the names of keys that the checks compare,
// since a password such as "app" would otherwise change the name /app/leader.
func (s Secrets) WithoutShort() Secrets {
	return Secrets{slices.DeleteFunc(slices.Clone(s.indexes), (*index).needsWholeWord)}
}
