package command

import (
	"regexp"
	"strings"
)

var (
	// secretName matches the name of a variable or a setting that holds a secret, unless aboutSecret matches it too.
	secretName = regexp.MustCompile(`(?i)password|passwd|passphrase|secret|token|unseal|credential|(?:keys?|pass)(?:[\W_\d]|$)|` +
		`(?:^|[\W_])(?:pwd|pw|pin|creds|auth|salt)(?:[\W_\d]|$)`)
	aboutSecret = regexp.MustCompile(`(?i)(?:file|path|dir|sock|prefix|ttl|timeout|url|type|method|mode|name|user|size|length|^pwd)$`)
	// keyPath matches a variable that names a key's file, or a key in etcd. A secret in base64 may begin with a slash too.
	keyPath = regexp.MustCompile(`^(?i:\w*keys?)=\.?/[a-z0-9_./-]*$`)

	// assignment matches a setting in HCL, TOML, INI, YAML or JSON, and element one in XML. The groups are the name and the value.
	assignment = regexp.MustCompile(`([\w.-]+)["']?[ \t]*[=:][ \t]*("(?:\\.|[^"\\\n])*"|'[^'\n]*'|[^\s"'{\[|>][^\s"']*)`)
	element    = regexp.MustCompile(`<([\w.-]+)>([^<\n]+)</`)
	// directive matches a line of a name and a value, as in redis.conf.
	directive  = regexp.MustCompile(`(?im)^[ \t]*([\w.-]*` + secretSuffix + `)[ \t]+("[^"\n]*"|[^\s=:]\S*?);?$`)
	privateKey = regexp.MustCompile(`(?s)-----BEGIN [A-Z ]*PRIVATE KEY-----(.*?)-----END`)
)

// isSecret reports whether a setting holds a secret.
func isSecret(name, value string) bool {
	return secretName.MatchString(name) && !aboutSecret.MatchString(name) && !keyPath.MatchString(name+"="+value) &&
		value != "" && !placeholder.MatchString(value) && !boolValue.MatchString(value)
}

// hideVariable returns NAME=VALUE without its secrets.
func hideVariable(variable string) string {
	name, value, _ := strings.Cut(variable, "=")
	if isSecret(name, value) {
		return name + "=" + Hidden
	}
	return Hide(variable)
}

// SecretsOfSettings finds the secrets in variables of the form NAME=VALUE, and in the contents of files, by name.
func SecretsOfSettings(env []string, files map[string]string) Secrets {
	var all []string
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		if isSecret(name, value) {
			all = append(appendParts(all, value), value)
			all = append(all, strings.Split(value, ",")...)
		}
		all = append(all, secretsOfText(value)...)
	}
	for name, content := range files {
		if value := strings.TrimSpace(content); !strings.Contains(value, "\n") && isSecret(name, value) {
			all = append(all, value)
		}
		all = append(all, secretsOfText(content)...)
	}
	return newSecrets(all)
}

// secretsOfText returns the secrets in a configuration file or a script.
func secretsOfText(text string) (all []string) {
	for line := range strings.Lines(text) {
		all = append(all, secretsOf(line)...)
	}
	for _, syntax := range []*regexp.Regexp{assignment, element, directive} {
		for _, found := range syntax.FindAllStringSubmatch(text, -1) {
			value := strings.Trim(strings.TrimRight(found[2], ",;"), `"'`)
			if isSecret(found[1], value) && value[0] != '/' && value[0] != '$' { // neither a path, an etcd key nor a variable
				unescaped, _ := unescape(value, '\\')
				all = append(all, value, unescaped)
			}
		}
	}
	for _, found := range privateKey.FindAllStringSubmatch(text, -1) {
		all = append(all, strings.Fields(found[1])...)
	}
	return all
}
