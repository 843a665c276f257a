package proc

import (
	"fmt"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// onOwnThread calls f on a dedicated OS thread that ends with f, because f installs a seccomp filter that cannot be removed. A child with
// Pdeathsig is killed when that thread ends. The thread must not be the main one, which Go never ends.
func onOwnThread(f func()) {
	locked := make(chan struct{})
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() {
			// This goroutine got the main thread. While it holds that thread, the goroutine of the recursive call gets a different one.
			onOwnThread(f)
			runtime.UnlockOSThread()
			close(locked)
			return
		}
		close(locked)
		f()
	}()
	<-locked
}

// architectures are the kernel's IDs of the architectures that etcd runs on. Elsewhere, system call numbers may differ.
var architectures = map[string]uint32{
	"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64, "ppc64le": unix.AUDIT_ARCH_PPC64LE, "s390x": unix.AUDIT_ARCH_S390X,
}

// listen makes the kernel intercept each fsync and fdatasync of processes that the calling thread starts from now on. It returns the file
// descriptor that delivers them. No privileges are needed.
func listen() (listener int, err error) {
	architecture, known := architectures[runtime.GOARCH]
	if !known {
		return -1, fmt.Errorf("etcd does not run on %s", runtime.GOARCH)
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return -1, fmt.Errorf("give up new privileges: %w", err)
	}
	const notify, allow = unix.SECCOMP_RET_USER_NOTIF, unix.SECCOMP_RET_ALLOW
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 4}, // load the architecture
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: architecture, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 0}, // load the number of the system call
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FSYNC, Jt: 2},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: allow},
		{Code: unix.BPF_RET | unix.BPF_K, K: notify},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// Without WAIT_KILLABLE_RECV, a signal restarts the system call, which is then intercepted again. That flag needs Linux 5.19, so retry
	// without it.
	for _, flags := range []uintptr{
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
	} {
		fd, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
		if errno == 0 {
			return int(fd), nil
		}
		err = errno
	}
	return -1, fmt.Errorf("the kernel cannot intercept a program's file syncs (seccomp): %w", err)
}

// Sync is an intercepted fsync or fdatasync call, which blocks until Continue or Answer is called.
type Sync struct {
	// File is the path of the file.
	File string

	process *Trapped
	id      uint64
}

// Continue lets the kernel carry out the intercepted call. It has no effect if the calling process has been killed.
func (s Sync) Continue() {
	errno := s.respond(seccompNotifResp{flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE})
	// Before version 5.5, Linux can intercept a call but cannot continue it. Flushing all files has the same effect on the caller's file.
	if errno == unix.EINVAL {
		unix.Sync()
		s.Answer(0)
	}
}

// Answer makes the intercepted call return err. If err is zero, the call succeeds, although nothing is flushed to disk. Answer has no
// effect if the calling process has been killed.
func (s Sync) Answer(err syscall.Errno) { _ = s.respond(seccompNotifResp{errno: -int32(err)}) }

func (s Sync) respond(r seccompNotifResp) syscall.Errno {
	r.id = s.id
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(s.process.listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&r)))
	return errno
}

// seccompNotif and seccompNotifResp are the structures of the kernel's interface, seccomp_unotify(2).
type seccompNotif struct {
	id         uint64
	pid, flags uint32
	call       int32
	arch       uint32
	at         uint64
	arguments  [6]uint64
}

type seccompNotifResp struct {
	id     uint64
	result int64
	errno  int32
	flags  uint32
}

// Each calls f for each intercepted sync until the program has ended. f must answer the sync, at once or later. At the end, Each calls wait
// and then closes the listener, so no sync may be answered after wait has returned.
func (p *Trapped) Each(f func(Sync), wait func()) {
	if p.interceptErr != nil {
		return
	}
	defer p.close()
	defer wait()
	for p.await() {
		var q seccompNotif
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(p.listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&q)))
		if errno != 0 {
			continue // the process that called fsync was killed
		}
		file, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", q.pid, q.arguments[0]))
		f(Sync{File: file, process: p, id: q.id})
	}
}

// await blocks until a sync is intercepted, and returns false once the program has ended. The kernel signals the end only when no thread
// has the seccomp filter any more. The thread that started the program may live a little longer, so await also polls p.ended.
func (p *Trapped) await() bool {
	const timeout = 1000 // ms
	for {
		files := []unix.PollFd{{Fd: int32(p.listener), Events: unix.POLLIN}}
		n, err := unix.Poll(files, timeout)
		switch {
		case n > 0:
			return files[0].Revents&unix.POLLIN != 0
		case err != nil && err != unix.EINTR:
			return false
		}
		select {
		case <-p.ended:
			return false
		default:
		}
	}
}

func (p *Trapped) close() {
	if p.interceptErr == nil {
		_ = unix.Close(p.listener)
	}
}
