package proc

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/stormwatch/stormwatch/internal/redact"
)

func TestUnterminatedLineHasBoundedMemory(t *testing.T) {
	var got []string
	l := &lineWriter{onLine: func(line string) { got = append(got, line) }}
	endless := bytes.Repeat([]byte("x"), MaxLineLen/2+1)
	for range 4 {
		_, _ = l.Write(endless)
	}
	require.Len(t, l.partial, MaxLineLen)
	require.Contains(t, l.describePartial(redact.Secrets{}), fmt.Sprintf("(%d bytes, no newline)", 4*len(endless)))
	require.Empty(t, got)

	_, _ = l.Write([]byte("\na\r\nb"))
	require.Len(t, got, 2)
	require.Len(t, got[0], MaxLineLen)
	require.Equal(t, "a", got[1])
	require.Equal(t, "b … (1 bytes, no newline)", l.describePartial(redact.Secrets{}))
}

func TestLogKeepsCrashLines(t *testing.T) {
	some := func(what string, n int) (lines []string) {
		for i := range n {
			lines = append(lines, fmt.Sprint(what, i))
		}
		return lines
	}
	exception := append([]string{"Exception in thread main: no lease"}, some("\tat frame", 90)...)
	glog := append([]string{"F0102 15:04:05.000 main.go:9] no port"}, some("goroutine", 90)...)
	zap := append([]string{`{"level":"fatal","msg":"no port"}`}, some("goroutine", 90)...)
	for name, test := range map[string]struct{ printed, first, last []string }{
		"keeps all of 20 lines": {some("line", 20), some("line", 20), nil},
		"keeps the first 10 and the last 10 of 50 lines": {
			some("line", 50), some("line", 10), some("line", 50)[40:],
		},
		"keeps the start and the end of a stack trace that begins the log": {exception, exception[:10], exception[81:]},
		"drops the lines before a fatal line of glog and keeps that line": {
			append(some("line", 50), glog...), glog[:10], glog[81:],
		},
		"drops the lines before a fatal line of zap and keeps that line": {
			append(some("line", 50), zap...), zap[:10], zap[81:],
		},
		"drops the 500 lines before an exception and keeps the start of its stack trace": {
			append(some("line", 500), exception...), exception[:10], exception[81:],
		},
	} {
		var l Log
		for _, line := range test.printed {
			l.Add(line)
		}
		want := slices.Clone(test.first)
		if len(test.last) > 0 {
			want = append(want, "… more lines …")
			want = append(want, test.last...)
		}
		got := l.Lines()
		for i, line := range got {
			if strings.HasPrefix(line, "…") {
				got[i] = "… more lines …"
			}
		}
		require.Equal(t, want, got, name)
	}
}

func TestCopyIncludesTheUnterminatedLine(t *testing.T) {
	var got []string
	l := &lineWriter{onLine: func(string) {}, onCopy: func(line string) { got = append(got, line) }}
	_, _ = l.Write([]byte("a\nb"))
	l.copyPartial()
	require.Equal(t, []string{"a", "b"}, got)
}
