// Package archive saves run results and their records in a folder, so that a change to the checks can be tested on all of them in seconds:
//
//	STORMWATCH_KEEP=/tmp/kept stormwatch run      each run that is judged keeps its result
//	go run ./harness/internal/rejudge /tmp/kept   judges all of them again, and prints each verdict that differs
package archive

import (
	"compress/gzip"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
)

// EnvDir is the environment variable that names the folder. Child processes inherit it, so it holds an absolute path.
const EnvDir = "STORMWATCH_KEEP"

// Write saves a result to a new file in the folder that EnvDir names. If that variable is not set, it does nothing.
func Write(result any) error {
	dir := os.Getenv(EnvDir)
	if dir == "" {
		return nil
	}
	f, err := os.CreateTemp(dir, "*.gob.gz")
	if err != nil {
		return fmt.Errorf("%s: %w", EnvDir, err)
	}
	zip, _ := gzip.NewWriterLevel(f, gzip.BestSpeed)
	if err := errors.Join(gob.NewEncoder(zip).Encode(result), zip.Close(), f.Close()); err != nil {
		return fmt.Errorf("%s: %w", EnvDir, err)
	}
	return nil
}

// Read reads a result from a file.
func Read(name string, result any) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err == nil {
		err = gob.NewDecoder(zip).Decode(result)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}
