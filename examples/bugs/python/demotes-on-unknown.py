"""Works while it leads, and retries a failed renewal for as long as its lease lasts.

The bug: it goes by the error's code. "not a primary lessor" only means that etcd is electing a leader, but has the code Unknown, so the
program steps down.
"""
import sys, threading, time

import etcd

KEY = etcd.encode("/leaders/shop")
DEADLINE_EXCEEDED, UNAVAILABLE = 4, 14
DEMOTION = 3  # seconds to restart its database as a replica
lease, expiry = None, 0


def work():
    while True:
        if time.monotonic() < expiry:
            print("working as the leader")
        time.sleep(0.5)


def transient(refusal):
    return refusal.code in (DEADLINE_EXCEEDED, UNAVAILABLE) or not etcd.BUG and "not a primary lessor" in str(refusal)


def renew():
    global expiry
    try:
        return etcd.renew(lease)
    except etcd.Refused as refusal:
        if time.monotonic() < expiry and not transient(refusal):
            print("stepping down", file=sys.stderr)
            expiry = 0
            time.sleep(DEMOTION)
        raise


def step():
    global lease, expiry
    asked = time.monotonic()
    if not lease or not renew():
        expiry = 0
        lease = etcd.grant()
    expiry = asked + etcd.TTL if etcd.acquire(KEY, etcd.encode("shop"), lease) else 0


threading.Thread(target=work, daemon=True).start()
etcd.repeat(step, interval=0.5)
