"""Follows the settings. The bug: after a failure it watches from now, and never learns what happened in between."""
import etcd

loaded = False


def step():
    global loaded
    start = 0 if etcd.BUG and loaded else etcd.read() + 1
    loaded = True
    etcd.follow(start)


etcd.repeat(step)
