package subprocess

import (
	"fmt"
	"slices"
	"strings"
)

// The fields of a cluster's placeholders that stand for credentials, as in {alpha.user}.
var (
	loginFields = []string{"user", "password"}
	fileFields  = []string{"cert", "key", "cacert"} // in the order of cluster.Target.Files
)

// Credentials reports whether the program gets a cluster's user or password, and whether it gets any of its certificate files.
func (e Exec) Credentials(cluster string) (auth, tls bool) {
	return e.hasPlaceholder(cluster, loginFields...), e.hasPlaceholder(cluster, fileFields...)
}

// hasPlaceholder reports whether the command, the variables or the files have a placeholder for any of these fields of a cluster.
func (e Exec) hasPlaceholder(cluster string, fields ...string) bool {
	names := namesIn(e.startTexts()...)
	return slices.ContainsFunc(fields, func(field string) bool { return slices.Contains(names, cluster+"."+field) })
}

// checkCredentials returns an error for a credential placeholder that cannot be filled in.
func (e Exec) checkCredentials() error {
	clusters := slices.Concat(e.knownClusters(), e.Clusters())
	for _, name := range namesIn(e.texts()...) {
		if cluster, field, _ := strings.Cut(name, "."); slices.Contains(clusters, cluster) {
			if err := e.checkField(cluster, field); err != nil {
				return fmt.Errorf("{%s} %w", name, err)
			}
		}
	}
	return nil
}

// checkField returns an error if the placeholder {cluster.field} cannot be filled in. The caller puts the placeholder before the error's
// text.
func (e Exec) checkField(cluster, field string) error {
	login, file, known := slices.Contains(loginFields, field), slices.Contains(fileFields, field), slices.Contains(e.Clusters(), cluster)
	auth, tls := e.Credentials(cluster)
	switch {
	case !login && !file:
	case e.Kubernetes && cluster == apiServerCluster:
		return fmt.Errorf("is not for a Kubernetes controller, which reaches %s through {kubeconfig}", cluster)
	case !known:
		return fmt.Errorf("needs the cluster's endpoints in the command too: add {%[1]s} or {%[1]s.hosts}, or correct the name", cluster)
	case login && !auth, file && !tls:
		return fmt.Errorf("has no value, since %s requires only the credentials that the program's own command names", cluster)
	case file && (!e.hasPlaceholder(cluster, "cert") || !e.hasPlaceholder(cluster, "key")):
		return fmt.Errorf("turns on TLS, which requires a client certificate: the command needs {%[1]s.cert} and {%[1]s.key}", cluster)
	}
	return nil
}
