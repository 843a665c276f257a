"""Works while it leads. If it finds a leader key with its name from an earlier campaign, it deletes the key and campaigns again.

The bug: the deletion has no comparison, so it removes the key of a leader that was elected since the read.
"""
import os, time

import etcd

KEY, NAME = etcd.encode("/leaders/shop"), etcd.encode(os.environ["NAME"])
lease, elected = None, False


def delete(stale):
    unchanged = {"key": KEY, "target": "MOD", "mod_revision": stale["mod_revision"]}
    etcd.call("kv/txn", {"compare": [] if etcd.BUG else [unchanged], "success": [{"request_delete_range": {"key": KEY}}]})


def step():
    global lease, elected
    expiry = time.monotonic() + etcd.TTL
    if not lease or not etcd.renew(lease):
        elected = False
        lease = etcd.grant()
    leader = etcd.call("kv/range", {"key": KEY}).get("kvs", [None])[0]
    if leader and leader.get("value") != NAME:
        elected = False
    elif not (leader and elected):
        elected = False
        if leader:
            delete(leader)
        elected = etcd.acquire(KEY, NAME, lease)
    if elected and time.monotonic() < expiry:
        print("working as the leader")


etcd.repeat(step, interval=0.5)
