"""Works while it leads. The bug: a leader that finds the lock taken only tries again, and nothing stops its work."""
import threading, time

import etcd

KEY = etcd.encode("/leaders/shop")
lease, expiry = None, 0


def work():
    while True:
        if expiry and (etcd.BUG or time.monotonic() < expiry):
            print("working as the leader")
        time.sleep(0.5)


def acquire_or_renew():
    global lease, expiry
    asked = time.monotonic()
    if not lease or "TTL" not in etcd.call("lease/keepalive", {"ID": lease}):
        lease = etcd.call("lease/grant", {"TTL": etcd.TTL})["ID"]
    response = etcd.call("kv/txn", {
        "compare": [{"key": KEY, "target": "CREATE", "create_revision": 0}],
        "success": [{"request_put": {"key": KEY, "value": etcd.encode("shop"), "lease": lease}}],
        "failure": [{"request_range": {"key": KEY}}],
    })
    if response.get("succeeded") or response["responses"][0]["response_range"]["kvs"][0]["lease"] == lease:
        expiry = asked + etcd.TTL
    elif not etcd.BUG:
        expiry = 0


threading.Thread(target=work, daemon=True).start()
etcd.repeat(acquire_or_renew, interval=1)
