package redact

import (
	"regexp"
	"strings"
)

// A configuration file may have any format, and may not be valid before its placeholders are filled in. So it is searched with patterns,
// not parsed. If a value can be interpreted in several ways, each interpretation counts as a secret.

var (
	// assignment matches a setting in HCL, TOML, INI, YAML or JSON up to its value. The group is the name.
	assignment = regexp.MustCompile(`([\w.-]+)["']?[ \t]*(?:=>|:=|[=:])[ \t]*`)
	// namedValue matches a setting whose name is itself a value, as in Kubernetes's env and .NET's appSettings, up to its value.
	namedValue = regexp.MustCompile(`(?i)\b(?:name|key)["']?[ \t]*[=:][ \t]*["']?([\w.-]+)["']?,?\s+["']?value["']?[ \t]*[=:][ \t]*|` +
		`"(?:name|key)":"([\w.-]+)","value":`)
	// directive matches a name and a space, as in redis.conf and .netrc, up to the value.
	directive = regexp.MustCompile(`(?im)(?:^|\blogin[ \t]+\S+[ \t])[ \t]*([\w.-]*` + secretSuffix + `)[ \t]+`)
	// element matches a setting in XML. The groups are the name and the value.
	element    = regexp.MustCompile(`<([\w.-]+)(?:\s[^<>]*)?>\s*(?:<!\[CDATA\[(.*?)\]\]>|([^<]+))\s*</`)
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(.*?)-----END`)

	// quotedValue matches a string in any kind of quotes, and heredoc the first line of a here-document.
	quotedValue = regexp.MustCompile(`(?s)^(?:"""(.*?)"""|'''(.*?)'''|"((?:\\.|[^"\\])*)"|'((?:''|[^'])*)')`)
	heredoc     = regexp.MustCompile(`^<<[-~]?["']?(\w+)["']?\n`)
	// properties matches the anchor and the tag of a YAML value, and blockHeader the start of a block scalar.
	properties  = regexp.MustCompile(`^(?:(?:&[\w-]+|!!?\w+)(?:[ \t]+|$))+`)
	blockHeader = regexp.MustCompile(`^[|>][-+\d]{0,2}$`)
	comment     = regexp.MustCompile(`(?:^|[ \t]+)(?:#|;|//)(?:[ \t].*|$)|[ \t]+#.*`)
	// lineStart matches the text that may precede a setting at the start of a line, such as indentation, a list dash or "export".
	lineStart   = regexp.MustCompile(`^[\s-]*(?:export\s+)?["']?$`)
	objectStart = regexp.MustCompile(`^\{\s*(?:$|["']|[\w.-]+\s*[:=])`)
	firstWord   = regexp.MustCompile(`^[^\s"']*`)
	flowValue   = regexp.MustCompile(`^[^,}]*`)
	// mapEntry matches a line that is a setting, not a part of a value.
	mapEntry = regexp.MustCompile(`^["']?[\w.-]+["']?(?::(?:\s|$)|[ \t]+=|=[^=])`)
	listItem = regexp.MustCompile(`^[\s\[,]*("(?:\\.|[^"\\\n])*"|'[^'\n]*'|[^\s"',\[\]{}][^\n,\]]*)`)

	// reference matches a value that only refers to a variable or a command, and defaultValue the value that replaces an unset variable.
	reference    = regexp.MustCompile(`^\$(?:\{[\w.:]+\}|\(.*\)|[A-Z_]+)$|^\{\{.*\}\}$|^null$`)
	defaultValue = regexp.MustCompile(`^\$\{\w+:?[-=]?(.+)\}$`)
	// keyList matches the name of a list of keys, such as sort_keys. Plain words in such a list are not secrets, unless the name also
	// matches secretList.
	keyList    = regexp.MustCompile(`(?i)keys$`)
	secretList = regexp.MustCompile(`(?i)` + secretSuffix + `s$`)
	// filePath matches a path or an etcd key. A secret in base64 may begin with a slash too, but it mixes upper and lower case.
	filePath = regexp.MustCompile(`^(?:/(?:[A-Z]?[a-z0-9_.@-]*|[A-Z_]+))+$`)
)

var xmlEntities = strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">", "&quot;", `"`, "&apos;", "'")

// secretsOfText returns the secrets in a configuration file or a script.
func secretsOfText(text string) (all []string) {
	text = strings.ReplaceAll(text, "\r\n", "\n")
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", "")) {
		all = append(all, secretsOf(line)...)
	}
	for _, syntax := range []*regexp.Regexp{assignment, namedValue, directive} {
		for _, at := range syntax.FindAllStringSubmatchIndex(text, -1) {
			name := string(syntax.ExpandString(nil, "$1$2", text, at))
			if isSecretName(name) && (syntax != directive || strings.IndexAny(text[at[1]:], "=:") != 0) {
				before := text[strings.LastIndexByte(text[:at[0]], '\n')+1 : at[0]]
				all = appendSetting(all, name, readValue(before, text[at[1]:])...)
			}
		}
	}
	for _, found := range element.FindAllStringSubmatch(text, -1) {
		all = appendSetting(all, found[1], found[2]+found[3])
	}
	for _, found := range privateKey.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.Fields(found[1])...)
	}
	return all
}

// appendSetting appends each line of a setting's values that is a secret, as it is written and without its escapes.
func appendSetting(all []string, name string, values ...string) []string {
	for _, value := range values {
		unescaped, _ := unescape(value, '\\')
		for line := range strings.Lines(value + "\n" + unescaped) {
			line = strings.TrimSpace(line)
			isPath := filePath.MatchString(line) && (strings.Count(line, "/") > 1 || keyName.MatchString(name))
			isField := keyList.MatchString(name) && !secretList.MatchString(name) && isPlainWord(line)
			if isSecret(name, line) && !isPath && !isField && !reference.MatchString(line) {
				all = appendSecrets(all, name, line, strings.ReplaceAll(line, "''", "'"), xmlEntities.Replace(line))
				all = appendSecrets(all, name, defaultValue.ReplaceAllString(line, "$1"))
			}
		}
	}
	return all
}

// readValue returns every plausible interpretation of the value at the start of text. before is the part of the line that precedes the
// setting's name.
func readValue(before, text string) []string {
	column := len(strings.TrimRight(before, `"'`))
	first, _, _ := strings.Cut(text, "\n")
	text = text[len(properties.FindString(first)):]
	first, rest, _ := strings.Cut(text, "\n")
	if found := quotedValue.FindStringSubmatch(text); found != nil {
		return found[1:]
	}
	if found := heredoc.FindStringSubmatch(text); found != nil {
		body, _, _ := strings.Cut(rest, found[1])
		return []string{body}
	}
	word := strings.TrimRight(firstWord.FindString(first), ",;") // other settings may follow on the line
	values := []string{word}
	switch {
	case objectStart.MatchString(first):
		// The value is an object. Its fields are judged separately, by their own names.
		return nil
	case strings.HasPrefix(first, "["):
		if values = listItems(text); strings.HasSuffix(first, "]") {
			return values
		}
	case !lineStart.MatchString(before) && strings.Contains(before, "{"):
		return []string{word, flowValue.FindString(first)}
	}
	if !lineStart.MatchString(before) {
		return values
	}
	plain := strings.TrimRight(comment.ReplaceAllString(first, ""), " \t")
	switch {
	case blockHeader.MatchString(plain):
		return indentedLines(rest, column)
	case plain == "":
		return continuedLines(rest, column)
	case boolValue.MatchString(strings.TrimRight(plain, ",;")):
		return nil
	}
	return append(append(values, first, strings.TrimRight(plain, `,;\`)), continuedLines(rest, column)...)
}

// indentedLines returns the first lines of a text that are indented beyond a column, or are items of a list in that column.
func indentedLines(text string, column int) (lines []string) {
	for line := range strings.Lines(text) {
		content := strings.TrimLeft(line, " \t")
		indent := len(line) - len(content)
		if content = strings.TrimSpace(content); content == "" {
			continue
		}
		if indent < column || indent == column && !strings.HasPrefix(content, "- ") {
			break
		}
		lines = append(lines, content)
	}
	return lines
}

// continuedLines returns the values on the indented lines at the start of text, which continue a value or a list. It stops at a nested
// setting.
func continuedLines(text string, column int) (values []string) {
	for _, line := range indentedLines(text, column) {
		if line = strings.TrimPrefix(line, "- "); mapEntry.MatchString(line) {
			break
		}
		if found := quotedValue.FindStringSubmatch(line); found != nil {
			values = append(values, found[1:]...)
		} else {
			values = append(values, strings.TrimRight(comment.ReplaceAllString(line, ""), `\`))
		}
	}
	return values
}

// listItems returns the items of the list in brackets that text begins with, up to its first object.
func listItems(text string) (items []string) {
	for {
		found := listItem.FindStringSubmatch(text)
		if found == nil {
			return items
		}
		items, text = append(items, strings.Trim(found[1], `"'`)), text[len(found[0]):]
	}
}
