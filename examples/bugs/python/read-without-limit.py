"""Serves the settings, and reads each when it is asked for. The bug: the read has no timeout."""
import threading

import etcd

moving = threading.Lock()


def lookup(key):
    for _ in range(len(etcd.members)):
        member = etcd.members[0]
        try:
            response = next(etcd.stream("kv/range", {"key": key}, None if etcd.BUG else etcd.TIMEOUT))
            return response["kvs"][0].get("value", "") if "kvs" in response else None
        except etcd.FAILURES:
            with moving:
                if etcd.members[0] == member:  # no other request has moved on yet
                    etcd.next_member()
    raise ConnectionError("no member answers")


etcd.serve(lookup)
threading.Event().wait()
