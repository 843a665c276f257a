package haproxy

import (
	_ "embed"
	"strings"
)

var (
	//go:embed haproxy.cfg
	shippedText string
	//go:embed haproxy.md
	explanation string
)

// shippedConfig returns haproxy.cfg, an HAProxy configuration that moves clients away from an unhealthy etcd member.
// See docs/stale-leader.md#haproxy.
func shippedConfig() string { return withUnixNewlines(shippedText) }

// Explain returns a one-line summary of HAProxy as a remedy, and a Markdown text on what it fixes and what it costs.
func Explain() (summary, text string) {
	file := withUnixNewlines(explanation) + "\n```text\n" + shippedConfig() + "```"
	title, text, _ := strings.Cut(file, "\n\n")
	return strings.TrimPrefix(title, "# haproxy: "), strings.TrimSpace(text)
}

// withUnixNewlines undoes Git's conversion of a file to CRLF.
func withUnixNewlines(text string) string { return strings.ReplaceAll(text, "\r\n", "\n") }
