//go:build !unix

package atomicfile

import "os"

func tryLock(*os.File) bool { return true }
