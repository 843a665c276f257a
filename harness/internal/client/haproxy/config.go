package haproxy

import (
	"fmt"
	"strings"
)

// Member is a member of etcd, as HAProxy reaches it.
type Member struct {
	Name string
	// Traffic is the address for the program's connections, which begin with a PROXY header. Checks is the address for health checks.
	Traffic, Checks string
}

// The files in HAProxy's working directory.
const (
	configFile = "haproxy.cfg"
	caFile     = "ca.pem"
	clientFile = "client.pem"
	socketFile = "admin.sock"
)

// global is added to the shipped file. It keeps HAProxy small, since a run starts many.
const global = "global\n  nbthread 1\n  stats socket unix@" + socketFile + " level admin\n"

// controlHeader holds pairs of old and new text for the health check, which sends raw HTTP/2 frames. They add the header that marks a
// control client, and add its 23 bytes to the frame's length. Otherwise the members would record the health check's read as the program's.
var controlHeader = []string{`\x04true`, `\x04true\x40\x12stormwatch-manager\x02-1`, "0000420104", "0000590104"}

// config returns haproxy.cfg with the ports, members and TLS settings of o, edited as the comments in that file instruct a user to.
func config(o Options) string {
	fill := []string{"23790", fmt.Sprint(o.Port), "23791", fmt.Sprint(o.CheckPort), "/etc/etcd/", ""}
	fill = append(fill, controlHeader...)
	if o.CA != "" {
		fill = append(fill, "# default-server", "default-server")
	}
	var b strings.Builder
	b.WriteString(global)
	forwards := false
	for line := range strings.Lines(strings.NewReplacer(fill...).Replace(shippedConfig())) {
		if !strings.HasPrefix(line, " ") {
			forwards = strings.HasPrefix(line, "listen ")
		}
		switch {
		case strings.HasPrefix(line, "#"), strings.Contains(line, "m2"), strings.Contains(line, "m3"):
		case strings.Contains(line, "parse-resolv-conf"): // the members have IP addresses, and the machine may have no DNS
		case strings.Contains(line, "m1"):
			for _, m := range o.Members {
				address := m.Checks
				if forwards {
					address = m.Traffic + " send-proxy"
				}
				b.WriteString(strings.NewReplacer("m1", m.Name, "192.0.2.1:2379", address).Replace(line))
			}
		default:
			b.WriteString(line)
		}
	}
	return b.String()
}
