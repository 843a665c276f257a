"""Does one job after another. Each has a lease of its own, and holds a lock.

The bug: if the unlock fails, it goes on to the next job. The old lease is still renewed, so the lock stays held.
"""
import time

import etcd

KEY = etcd.encode("/locks/shop")
PARTS = 6  # of a job
renewed = []  # leases
lease, parts_left = None, 0  # of the current job


def unlock():
    global lease
    owned = {"key": KEY, "target": "LEASE", "lease": lease}
    try:
        etcd.call("kv/txn", {"compare": [owned], "success": [{"request_delete_range": {"key": KEY}}]})
    except etcd.FAILURES:
        if etcd.BUG:
            lease = None
        raise
    etcd.call("lease/revoke", {"ID": lease})
    renewed.remove(lease)


def step():
    global renewed, lease, parts_left
    expiry = time.monotonic() + etcd.TTL
    renewed = list(filter(etcd.renew, renewed))
    if lease not in renewed:
        lease, parts_left = etcd.grant(), PARTS
        renewed.append(lease)
    if not parts_left:
        unlock()
    elif etcd.acquire(KEY, etcd.encode("shop"), lease) and time.monotonic() < expiry:
        print("working as the leader")
        parts_left -= 1


etcd.repeat(step, interval=0.5)
