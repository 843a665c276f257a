package guard

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// Endpoints returns the endpoints in order, trimmed and without duplicates, or an [*EndpointError]. It rejects only endpoints that cannot
// be dialed at all: names without a port are allowed, since the caller's dialer may know them. It removes the user and password from
// a URL, which etcd's client ignores, so that they reach no log or error.
func Endpoints(raw []string) ([]string, error) {
	var endpoints []string
	seen := make(map[string]bool)
	for _, r := range raw {
		endpoint := withoutUser(strings.TrimSpace(r))
		if reason := invalidEndpointReason(endpoint); reason != "" {
			return nil, &EndpointError{Endpoint: hidePassword(r), Reason: reason}
		}
		if id := authority(endpoint); !seen[id] {
			seen[id] = true
			endpoints = append(endpoints, endpoint)
		}
	}
	if len(endpoints) == 0 {
		return nil, &EndpointError{Reason: "there is no endpoint"}
	}
	return endpoints, nil
}

func invalidEndpointReason(endpoint string) string {
	if endpoint == "" {
		return "it is empty"
	}
	if strings.ContainsFunc(endpoint, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }) {
		return "it contains whitespace or a control character"
	}
	if scheme, rest, ok := strings.Cut(endpoint, "://"); ok {
		if !slices.Contains([]string{"http", "https", "unix", "unixs"}, scheme) {
			return "its scheme is not http, https, unix or unixs"
		}
		if _, err := url.Parse(endpoint); err != nil || rest == "" {
			return "it is not a URL with a host"
		}
	}
	if hidePassword(endpoint) != endpoint {
		return "it contains a password, which belongs in the Password field"
	}
	return ""
}

// withoutUser removes the user and password from an HTTP URL.
func withoutUser(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil || u.User == nil {
		return endpoint
	}

	u.User = nil
	if !strings.HasPrefix(u.Scheme, "http") || strings.Contains(u.String(), "@") {
		// What looked like a user is part of a socket's path, or of a password with an unescaped character. Leave the endpoint unchanged.
		return endpoint
	}
	return u.String()
}

// hidePassword masks what looks like "user:password@" in an endpoint, which need not be valid. It leaves Unix sockets alone, since their
// paths may contain such text.
func hidePassword(endpoint string) string {
	at := strings.LastIndex(endpoint, "@")
	scheme, _, _ := strings.Cut(endpoint, ":")
	if at < 0 || slices.Contains([]string{"unix", "unixs"}, scheme) {
		return endpoint
	}

	login := strings.TrimPrefix(endpoint[:at], scheme+"://")
	_, password, ok := strings.Cut(login, ":")
	if !ok {
		return endpoint
	}
	return endpoint[:at-len(password)] + "xxxxx" + endpoint[at:]
}

// authority returns an endpoint without its scheme. It identifies the endpoint: the same member is often configured as host:port and
// advertised as http://host:port.
func authority(endpoint string) string {
	_, rest, ok := strings.Cut(endpoint, "://")
	if !ok {
		rest = endpoint
	}
	return strings.TrimSuffix(rest, "/")
}
