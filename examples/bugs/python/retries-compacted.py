"""Follows the settings, and resumes where it was. The bug: it asks for a compacted revision again and again."""
import etcd

revision = None


def step():
    global revision
    revision = revision or etcd.read()
    try:
        for revision in etcd.watch(revision + 1):
            pass
    except etcd.Compacted:
        if not etcd.BUG:
            revision = None
        raise


etcd.repeat(step)
