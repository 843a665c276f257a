"""Follows the settings. The bug: it stays with the first member that answered, whatever happens to it."""
import etcd

connected = False


def step():
    global connected
    revision = etcd.read()
    connected = True
    etcd.follow(revision + 1)


def fail_over():
    if not (etcd.BUG and connected):
        etcd.next_member()


etcd.repeat(step, on_failure=fail_over)
