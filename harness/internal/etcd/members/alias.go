package members

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Alias returns a variant of a member's client URL that identifies one client in virtual time, such as http://client2-m1.alpha:2379 for
// client 2. Client 1 uses the URL unchanged. The members' certificate is also valid for aliases.
func Alias(url string, client int) string {
	if client <= 1 {
		return url
	}
	return WithTag(url, fmt.Sprintf("client%d-", client))
}

// WithTag returns url with tag prepended to its host name.
func WithTag(url, tag string) string { return strings.Replace(url, "://", "://"+tag, 1) }

// ProcessTag returns a tag for [WithTag] that makes a member's URL an alias for one process of a client, such as "client2p3-".
func ProcessTag(client, process int) string { return fmt.Sprintf("client%dp%d-", client, process) }

var aliasRE = regexp.MustCompile(`^client(\d)(?:p\d+)?-(.*)`)

// SplitAlias splits the host:port of an [Alias] into the member's own address and the client's number. If the address is not an alias, it
// is returned unchanged, and client is zero.
func SplitAlias(alias string) (address string, client int) {
	match := aliasRE.FindStringSubmatch(alias)
	if match == nil {
		return alias, 0
	}
	client, _ = strconv.Atoi(match[1]) // cannot fail, since the pattern matches one digit
	return match[2], client
}
