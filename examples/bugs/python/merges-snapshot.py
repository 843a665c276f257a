"""Serves the settings. The bug: after a failure it merges what it reads into its cache, so a key that was deleted meanwhile stays."""
import etcd

etcd.serve()
etcd.repeat(lambda: etcd.follow(etcd.read(merge=etcd.BUG) + 1))
