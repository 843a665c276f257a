"""Serves the settings, and keeps the last good value of one that becomes invalid. It reloads them all after a compaction.

The bug: a reload starts from nothing, so an invalid setting disappears.
"""
import base64

import etcd

LIMIT = etcd.encode("/app/limit")
served, revision = {}, None


def valid(key, value):
    return key != LIMIT or base64.b64decode(value).isdigit()


def accept(previous):
    global served
    served = {key: value if valid(key, value) else previous.get(key) for key, value in etcd.settings.items()}


def step():
    global revision
    if revision is None:
        revision = etcd.read()
        accept({} if etcd.BUG else served)
    try:
        for revision in etcd.watch(revision + 1):
            accept(served)
    except etcd.Compacted:
        revision = None


etcd.serve(lambda key: served.get(key))
etcd.repeat(step)
