package judge

import (
	"compress/gzip"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
)

// This file saves run results and their records in a folder, so that a change to the checks can be tested on all of them in seconds:
//
//	STORMWATCH_KEEP=/tmp/kept stormwatch run            each run that is judged keeps its result
//	go run ./harness/internal/judge/rejudge /tmp/kept   judges all of them again, and prints each verdict that differs

// ArchiveEnv is the environment variable that names the folder. Child processes inherit it, so it holds an absolute path.
const ArchiveEnv = "STORMWATCH_KEEP"

// Archive saves a result to a new file in the folder that ArchiveEnv names. If that variable is not set, it does nothing.
func Archive(result any) error {
	dir := os.Getenv(ArchiveEnv)
	if dir == "" {
		return nil
	}
	f, err := os.CreateTemp(dir, "*.gob.gz")
	if err != nil {
		return fmt.Errorf("%s: %w", ArchiveEnv, err)
	}
	zip, _ := gzip.NewWriterLevel(f, gzip.BestSpeed)
	if err := errors.Join(gob.NewEncoder(zip).Encode(result), zip.Close(), f.Close()); err != nil {
		return fmt.Errorf("%s: %w", ArchiveEnv, err)
	}
	return nil
}

// ReadArchive reads a result from a file.
func ReadArchive(name string, result any) error {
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
