package cli

import (
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/stormwatch/stormwatch/harness/cli/internal/config"
	"github.com/stormwatch/stormwatch/harness/cli/internal/runner"
	"github.com/stormwatch/stormwatch/harness/internal/kubernetes/apiserver"
)

// inputFlags are the flags that name an input file, which no output may overwrite. The input files of the program and of the engine are
// listed separately, in testbed.inputs.
var inputFlags = []string{"file", "known", "token-file", "cacert", "cert", "key", "password-file", "results"}

// commandInputs returns the files that a command's inputFlags name. It includes the folder's stormwatch.yaml, even if this command ignores
// that file.
func commandInputs(cmd *cobra.Command) []string {
	files := config.FilesIn(".")
	for _, name := range inputFlags {
		if flag := cmd.Flags().Lookup(name); flag != nil {
			files = append(files, flag.Value.String())
		}
	}

	return files
}

// programInputs returns the files that a program needs. p may be nil.
func programInputs(p *config.Program) []string {
	if p == nil {
		return nil
	}

	files := append(p.NamedFiles(), p.Path(p.Keys))
	if complete, _ := p.WithProjectDefaults(); complete.CRDs != "" {
		files = append(files, apiserver.CRDFiles(p.Path(complete.CRDs))...)
	}
	if p.Kubernetes {
		binary, _ := apiserver.Find(p.Dir, p.APIServer) // if the binary is missing, the run reports that later
		files = append(files, binary)
	}

	return files
}

// engineInputs returns the binaries of etcd that the engines run.
func engineInputs(engines []runner.Engine) (files []string) {
	for _, e := range engines {
		if e.Kind == runner.Process {
			files = append(files, e.Etcd().Binary)
		}
	}

	return files
}

// statStdin describes the file that is a command's standard input. It returns nil if there is none.
func statStdin(cmd *cobra.Command) fs.FileInfo {
	file, ok := cmd.InOrStdin().(*os.File)
	if !ok {
		return nil
	}

	info, _ := file.Stat() // if standard input is closed, info is nil
	return info
}
