"""Registers itself. The bug: every heartbeat takes a new lease instead of renewing the one it has, so leases pile up."""
import etcd

lease, registered = None, False


def step():
    global lease, registered
    if etcd.BUG or not lease or "TTL" not in etcd.call("lease/keepalive", {"ID": lease}):
        lease, registered = etcd.call("lease/grant", {"TTL": etcd.TTL})["ID"], False
    if not registered:
        etcd.call("kv/put", {"key": etcd.encode("/instances/shop"), "value": etcd.encode("up"), "lease": lease})
        registered = True


etcd.repeat(step, interval=1)
