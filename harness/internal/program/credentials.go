package program

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The fields of a cluster's placeholders that stand for credentials, as in {alpha.user}.
var (
	loginFields = []string{"user", "password"}
	fileFields  = []string{"cert", "key", "cacert"} // in the order of cluster.Target.Files
)

// fieldPlace matches anything that looks like a placeholder with a field. With a leading dollar sign it is the shell's.
var fieldPlace = regexp.MustCompile(`(\$?)\{([a-z][a-z0-9-]*)\.([\w.-]*)\}`)

// Credentials reports whether the command names a cluster's user or password, and whether it names any of its certificate files.
func (e Exec) Credentials(cluster string) (auth, tls bool) {
	return e.names(cluster, loginFields...), e.names(cluster, fileFields...)
}

// names reports whether the command has a placeholder for any of these fields of a cluster.
func (e Exec) names(cluster string, fields ...string) bool {
	return slices.ContainsFunc(fieldPlace.FindAllStringSubmatch(e.Command, -1), func(place []string) bool {
		return place[1] == "" && place[2] == cluster && slices.Contains(fields, place[3])
	})
}

// Check returns an error for a placeholder that is mistyped or cannot be filled in.
func (e Exec) Check() error {
	for _, place := range fieldPlace.FindAllStringSubmatch(strings.Join([]string{e.Command, e.View, e.Ask}, " "), -1) {
		if place[1] != "" {
			continue
		}
		if err := e.checkField(place[2], place[3]); err != nil {
			return fmt.Errorf("%s %w", place[0], err)
		}
	}
	_, err := e.Ports()
	return err
}

// checkField returns what is wrong with a placeholder, as the rest of a sentence. Other text in braces, such as {self.name}, is fine.
func (e Exec) checkField(cluster, field string) error {
	login, file, known := slices.Contains(loginFields, field), slices.Contains(fileFields, field), slices.Contains(e.Clusters(), cluster)
	auth, tls := e.Credentials(cluster)
	switch {
	case field == "hosts":
	case !login && !file:
		if known || cluster == behind {
			return fmt.Errorf("is not a valid placeholder: use {%[1]s}, {%[1]s.hosts}, {%[1]s.user}, {%[1]s.password}, {%[1]s.cacert}, "+
				"{%[1]s.cert} or {%[1]s.key}", cluster)
		}
	case e.Kubernetes && cluster == behind:
		return fmt.Errorf("is not for a Kubernetes controller, which reaches %s through {kubeconfig}", cluster)
	case !known:
		return fmt.Errorf("needs the cluster's endpoints in the command too: add {%[1]s} or {%[1]s.hosts}, or correct the name", cluster)
	case login && !auth, file && !tls:
		return fmt.Errorf("has no value, since %s requires only the credentials that the program's own command names", cluster)
	case file && (!e.names(cluster, "cert") || !e.names(cluster, "key")):
		return fmt.Errorf("turns on TLS, which requires a client certificate: the command needs {%[1]s.cert} and {%[1]s.key}", cluster)
	}
	return nil
}
