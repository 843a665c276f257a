package gobuild

import (
	"context"
	"fmt"
)

// WriteOverlay writes the overlay for the installed Go to dir, which it creates if needed, and returns the path of the file for go build
// -overlay. If an edit does not fit the sources of the installed Go, WriteOverlay returns an error and writes nothing.
func WriteOverlay(dir string) (string, error) {
	toolchain, err := Command{}.FindToolchain(context.Background())
	if err != nil {
		return "", err
	}
	if toolchain.Downloaded {
		return "", fmt.Errorf("the go command has downloaded %s to its module cache, where overlays cannot replace files; "+
			"use it through a link, and try again:\n  export GOTOOLCHAIN=local GOROOT=%q; PATH=\"$GOROOT/bin:$PATH\"",
			toolchain.Version, toolchain.Root)
	}
	return toolchain.WriteOverlay(dir)
}
