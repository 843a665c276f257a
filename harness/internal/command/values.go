package command

import "strings"

// minValueLen is the minimum length of a value that is taken for a secret. Shorter ones are mostly numbers and switches.
const minValueLen = 8

// SecretsIn takes the values of keys for secrets, and also the parts of a value that a program may log by themselves.
func SecretsIn(keys map[string]string) Secrets {
	all := make([]string, 0, len(keys))
	for _, value := range keys {
		all = appendParts(all, value)
	}
	return Secrets{[]*index{newIndex(all)}}
}

// appendParts appends a value and its parts: each line, the fields of JSON, the value of a setting, and the password of a DSN.
func appendParts(all []string, value string) []string {
	for line := range strings.Lines(value) {
		if line = strings.TrimSpace(line); len(line) < minValueLen {
			continue
		}
		all = append(all, line)
		if strings.Contains(line, `"`) {
			all = appendFields(all, line)
			continue
		}
		for _, separator := range []string{"=", ": "} {
			_, setting, _ := strings.Cut(line, separator)
			all = appendIfLong(all, strings.Trim(setting, " '"))
		}
		if at := strings.LastIndexByte(line, '@'); at > 0 {
			user := line[:at]
			if _, afterScheme, ok := strings.Cut(user, "://"); ok {
				user = afterScheme
			}
			_, password, _ := strings.Cut(user, ":")
			decoded, _ := unescape(password, '%')
			all = appendIfLong(appendIfLong(all, password), decoded)
		}
	}
	if strings.Contains(value, "\n") { // its lines may be too short
		all = appendIfLong(all, value)
	}
	return all
}

// appendFields appends the quoted strings of a line, except the names of fields, and the numbers that follow a name.
func appendFields(all []string, line string) []string {
	for {
		_, rest, _ := strings.Cut(line, `"`)
		end := 0
		for end < len(rest) && rest[end] != '"' {
			if rest[end] == '\\' {
				end++
			}
			end++
		}
		if end >= len(rest) {
			return all
		}
		field := rest[:end]
		line = strings.TrimLeft(rest[end+1:], " \t")
		if value, isName := strings.CutPrefix(line, ":"); isName {
			value = strings.TrimLeft(value, " \t")
			all = appendIfLong(all, value[:len(value)-len(strings.TrimLeft(value, "0123456789"))])
			continue
		}
		field, _ = unescape(field, '\\')
		all = appendParts(all, field)
	}
}

func appendIfLong(all []string, part string) []string {
	if len(part) < minValueLen {
		return all
	}
	return append(all, part)
}
