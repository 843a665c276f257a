"""Polls the silences of alerts, whose values are the Unix times at which they end, and deletes those that have ended.

The bug: it deletes them all in one transaction, and etcd refuses one with more than 128 operations.
"""
import base64, time

import etcd

SILENCES = {"key": etcd.encode("/silences/"), "range_end": etcd.encode("/silences0")}


def has_ended(silence):
    end = base64.b64decode(silence.get("value", ""))
    return end.isdigit() and int(end) < time.time()


def step():
    ended = [silence for silence in etcd.call("kv/range", SILENCES).get("kvs", []) if has_ended(silence)]
    size = len(ended) if etcd.BUG else 64
    while ended:
        batch, ended = ended[:size], ended[size:]
        etcd.call("kv/txn", {
            "compare": [{"key": silence["key"], "target": "VALUE", "value": silence["value"]} for silence in batch],
            "success": [{"request_delete_range": {"key": silence["key"]}} for silence in batch],
        })


etcd.repeat(step, interval=1)
