"""Records an agent's heartbeats in a key that expires when they stop.

The bug: it retries every request but the grant, so "too many requests" there drops the heartbeat.
"""
import itertools, sys, time

import etcd

INTERVAL, TRIES = 2, 4
lease = None


def retry(request, tries=TRIES):
    for left in reversed(range(tries)):
        try:
            return request()
        except etcd.FAILURES:
            etcd.next_member()
            if not left:
                raise
            time.sleep(etcd.PAUSE)


def record(beat):
    global lease
    if not lease or not retry(lambda: etcd.renew(lease)):
        lease = retry(etcd.grant, 1 if etcd.BUG else TRIES)
    retry(lambda: etcd.call("kv/put", {"key": etcd.encode("/agents/shop"), "value": etcd.encode(str(beat)), "lease": lease}))


for beat in itertools.count(1):
    try:
        record(beat)
    except etcd.FAILURES as error:
        print("dropped heartbeat", beat, repr(error), file=sys.stderr)
    time.sleep(INTERVAL)
