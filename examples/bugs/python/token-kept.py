"""Logs in, and polls the settings. The bug: it keeps a token that etcd refuses."""
import sys

import etcd

user, password = (sys.argv[3:] + ["", ""])[:2]


def step():
    if user and not etcd.headers:
        etcd.headers["Authorization"] = etcd.call("auth/authenticate", {"name": user, "password": password})["token"]
    try:
        etcd.read()
    except etcd.Refused:
        if not etcd.BUG:
            etcd.headers.clear()
        raise


etcd.repeat(step, interval=1)
