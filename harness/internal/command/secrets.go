package command

import (
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// Hidden replaces a secret in everything that is printed or saved.
const Hidden = "***"

// secretPatterns match the secrets that a user types into a command or a URL. The capture group is the secret.
var secretPatterns = []*regexp.Regexp{
	// http://NAME:PASSWORD@host and http://TOKEN@host
	regexp.MustCompile(`://([^/?#\s'"]+)@`),
	// http://host/view?key=SECRET&sign=SECRET; only the service knows which of them are secrets, apart from a few common ones
	regexp.MustCompile(`[?&](?:(?:format|output|pretty|limit|timeout|wait|prefix|recurse|verbose)=|[^=&#\s'"]+=([^&#\s'"]+))`),
	// mysql -pSECRET, redis-cli -a SECRET, curl -b SECRET and vault login SECRET
	regexp.MustCompile(`\b(?:mysql|mariadb)\w*` + otherWords + `-p` + shellWord("")),
	regexp.MustCompile(`\b(?:(?:redis|valkey)-cli` + otherWords + `-a|curl` + otherWords + `(?:-b|--cookie|--oauth2-bearer)|` +
		`(?:sshpass|mongo(?:sh)?|cqlsh)` + otherWords + `-p)\s+` + shellWord("-")),
	regexp.MustCompile(`\b(?:vault login|operator unseal)\s+(?:-\S+\s+)*` + shellWord("-")),
	// -H 'Authorization: Bearer SECRET'
	regexp.MustCompile(`(?i)(?:authorization|cookie):\s*(?:(?:basic|bearer)\s+)?([^\s'"$][^'"]*)`),
	// --db-password=SECRET, PASSWORD=SECRET, 'X-Api-Key: SECRET' and {"token": "SECRET"}
	regexp.MustCompile(`(?i)` + secretSuffix + `(?:=|:\s+|['"]\s*:\s*)` + shellWord("")),
	// UNSEAL_KEY_1=SECRET
	regexp.MustCompile(`(?:^|[\s'"])[A-Z0-9_]*(?:KEY|UNSEAL|TOKEN|SECRET|PASSWORD)(?:_?\d+)?=` + shellWord("/.")),
	// --db-password SECRET
	regexp.MustCompile(`(?i)(?:^|[\s'"])-[\w.-]*` + secretSuffix + `\s+` + shellWord("-")),
	// -u NAME:PASSWORD, --etcd-user NAME:PASSWORD and ETCDCTL_USER=NAME:PASSWORD, bare and in either kind of quotes
	regexp.MustCompile(userOption + userName + shellWord("/")),
	regexp.MustCompile(userOption + `'` + userName + `([^'/][^']*)`),
	regexp.MustCompile(userOption + `"` + userName + `([^"$/](?:\\.|[^"\\])*)`),
	// NAME:PASSWORD@tcp(host)/db, where the password may have any character, and NAME:PASSWORD@host
	regexp.MustCompile(dsnUser + `([^\s'"$/][^\s'"]*)@(?:tcp[46]?|unix)\(`),
	regexp.MustCompile(dsnUser + `([^\s'"$/][^\s'"/]*)@(?:[^s\s]|s[^h]|sh[^a]|sha\D)`), // not IMAGE:TAG@sha256:DIGEST
}

const (
	// otherWords matches the words between a program and one of its options.
	otherWords = `\s+(?:[^\s;&|]+\s+)*?`
	// userOption matches an option or a variable that names a user, up to its value.
	userOption = `(?i)(?:(?:^|[\s'"])-u[=\s]+|curl` + otherWords + `-[a-z]*u\s*|(?:^|[\s'"])-[\w.-]*` +
		`(?:user|username|login)\s+|(?:user|username|login)=)`
	// userName matches the name before a password. Numbers are user and group IDs.
	userName = `[^\s:'"\d][^\s:'"]*:`
	// dsnUser matches the name at the start of a data source name without a scheme.
	dsnUser = `(?:^|[\s='",])[\w.${}-]+:`
)

// secretSuffix matches the end of the name of a secret.
const secretSuffix = `(?:pass|passwd|password|passphrase|pwd|secret|token|creds|credentials?|` +
	`(?:api|access|secret|auth|private|unseal)[_-]?key|auth)`

// shellWord matches one shell word, quoted or not, unless it begins with a variable or with a character in others.
func shellWord(others string) string {
	return `((?:'[^']*'|\\')+|"(?:\\.|[^"\\$])(?:\\.|[^"\\])*"|(?:\\.|[^\s'"\\&;|$` + others + `])(?:\\.|[^\s'"\\&;|])*)`
}

// placeholder matches our placeholders, such as {port} and {alpha.password}.
var placeholder = regexp.MustCompile(`\{[a-z][a-z0-9-]*(?:\.[a-z]+)?\}`)

// boolValue matches an on/off value, as in --auth=true.
var boolValue = regexp.MustCompile(`(?i)^(?:true|false|yes|no|on|off|none)$`)

// findSecrets returns the positions of the secrets in a command or a URL, in order.
func findSecrets(text string) []span {
	var all []span
	for _, one := range secretPatterns {
		for _, at := range one.FindAllStringSubmatchIndex(text, -1) {
			if at[2] < 0 {
				continue
			}
			secret := text[at[2]:at[3]]
			if !placeholder.MatchString(secret) && !boolValue.MatchString(secret) && !strings.HasPrefix(secret, Hidden) {
				all = append(all, span{at[2], at[3]})
			}
		}
	}
	return mergeSpans(all)
}

// Hide returns a command or a URL without its secrets.
func Hide(text string) string { return mask(text, 0, len(text), findSecrets(text)) }

var (
	// laterWords matches the words of a command after the first, each with the space before it.
	laterWords = regexp.MustCompile(`\s+\S+`)
	// scriptFile matches the file that an interpreter runs.
	scriptFile = regexp.MustCompile(`^\s+[\w./-]+\.(?:py|sh|[cm]?js|ts|rb|pl|php|lua|jar|exs)$`)
)

// HideWords hides all of a command except the program and the placeholders. Any other word may be a secret.
func HideWords(line string) string {
	return laterWords.ReplaceAllStringFunc(Hide(line), func(word string) string {
		if scriptFile.MatchString(word) || placeholder.MatchString(word) {
			return word
		}
		return " " + Hidden
	})
}

// HideFlags hides every occurrence of a secret in a line of flags quoted by [Quote]. Any other line is returned unchanged.
func HideFlags(line string) string {
	if !strings.HasPrefix(line, "--") {
		return line
	}
	words := Split(line)
	secrets := SecretsOf(words...)
	for i := 1; i < len(words); i++ {
		if words[i-1] == "--env" {
			secrets = secrets.Union(SecretsOfSettings(words[i:i+1], nil))
		}
	}
	for i, w := range words {
		switch {
		case strings.HasPrefix(w, "--"):
			continue
		case i > 0 && words[i-1] == "--env":
			w = hideVariable(w)
		default:
			w = Hide(w)
		}
		words[i] = Quote(secrets.Hide(w))
	}
	return strings.Join(words, " ")
}

// HideArgs returns flags as a line, quoted and without their secrets.
func HideArgs(args []string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = Quote(arg)
	}
	return HideFlags(strings.Join(words, " "))
}

// Secrets are hidden in other programs' output, also where they are escaped or in base64. The zero value hides nothing.
type Secrets struct{ indexes []*index }

// SecretsOf finds the secrets in commands and URLs.
func SecretsOf(texts ...string) Secrets { return newSecrets(secretsOf(texts...)) }

func secretsOf(texts ...string) (all []string) {
	for _, text := range texts {
		for _, at := range findSecrets(text) {
			secret := strings.NewReplacer(`'\''`, `'`, `'`, "", `"`, "", `\`, "").Replace(text[at[0]:at[1]])
			_, password, _ := strings.Cut(secret, ":")
			for _, one := range []string{secret, password} {
				plain, _ := url.QueryUnescape(one)
				all = append(all, one, plain)
			}
		}
	}
	return all
}

func newSecrets(all []string) Secrets {
	all = slices.DeleteFunc(all, func(secret string) bool { return len(secret) < minSecretLen })
	return Secrets{[]*index{newIndex(all)}}
}

// Union returns the secrets of both.
func (s Secrets) Union(other Secrets) Secrets {
	return Secrets{slices.Concat(s.indexes, other.indexes)}
}

// minSecretLen is the minimum length of a secret. Shorter strings would match unrelated words.
const minSecretLen = 4

// Hide returns a text without the secrets.
func (s Secrets) Hide(text string) string { return s.Excerpt(text, 0, len(text)) }

// Excerpt returns text[from:to] without the secrets, including those that the cut divides. It reads little of the rest of the text.
func (s Secrets) Excerpt(text string, from, to int) string {
	const margin = 6 * pieceLength // an escaped byte takes up to six
	start := max(0, from-margin)
	text = text[start:min(len(text), to+margin)]
	var all []span
	for _, x := range s.indexes {
		all = append(all, x.find(text, maxEncodings)...)
	}
	return mask(text, from-start, to-start, mergeSpans(all))
}

// HideError returns err with the secrets hidden.
func (s Secrets) HideError(err error) error {
	if err == nil || s.Hide(err.Error()) == err.Error() {
		return err
	}
	return errors.New(s.Hide(err.Error()))
}
