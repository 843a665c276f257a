"""Follows the settings. The bug: the watch starts at the revision of a second request, so a write between the two is lost."""
import etcd


def step():
    revision = etcd.read()
    if etcd.BUG:
        revision = int(etcd.call("kv/range", {**etcd.PREFIX, "count_only": True})["header"]["revision"])
    etcd.follow(revision + 1)


etcd.serve()
etcd.repeat(step)
