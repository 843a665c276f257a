package subprocess

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARuntimeReportsACrash(t *testing.T) {
	for line, want := range map[string]bool{
		"panic: runtime error: invalid memory address":              true,
		"SIGSEGV: segmentation violation":                           true,
		"Segmentation fault (core dumped)":                          true,
		"run.sh: line 2:  71 Segmentation fault  ./shop":            true,
		`Exception in thread "main" java.lang.NullPointerException`: true,
		"TypeError: Cannot read properties of undefined":            true,
		"AttributeError: 'NoneType' object has no attribute 'id'":   true,

		"SIGSEGV handler installed":                         false,
		"info: a segmentation fault writes a core file":     false,
		"retrying on: IOException, NullPointerException":    false,
		"plugin skipped: 'NoneType' object is not callable": false,
		"last run ended with panic: runtime error":          false,
		"panic: etcdserver: too many requests":              false,
	} {
		require.Equal(t, want, RuntimeFault.MatchString("exit status 1; it has printed:\n"+line+"\nbye"), line)
	}
	require.Regexp(t, RuntimeFault, "signal: segmentation fault; it has printed nothing")
}
