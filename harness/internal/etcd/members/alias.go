package members

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Alias returns a member's client URL in virtual time with a client's number in it, such as http://client2-m1.alpha:2379. Client 1 has the
// URL itself. The members' certificate is valid for an alias too.
func Alias(url string, client int) string {
	if client <= 1 {
		return url
	}
	return WithTag(url, fmt.Sprintf("client%d-", client))
}

// WithTag returns a URL whose host name has a prefix.
func WithTag(url, tag string) string { return strings.Replace(url, "://", "://"+tag, 1) }

// ProcessTag returns a prefix for a member's host name that makes it an alias for a client, and differs for each of its processes.
func ProcessTag(client, process int) string { return fmt.Sprintf("client%dp%d-", client, process) }

var aliasRE = regexp.MustCompile(`^client(\d)(?:p\d+)?-(.*)`)

// SplitAlias takes the host and port of an [Alias], and returns the member's and the client's number. That is zero for any other address.
func SplitAlias(alias string) (address string, client int) {
	match := aliasRE.FindStringSubmatch(alias)
	if match == nil {
		return alias, 0
	}
	client, _ = strconv.Atoi(match[1]) // a digit
	return match[2], client
}
