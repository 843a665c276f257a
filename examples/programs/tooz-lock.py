#!/usr/bin/python3
"""tooz-lock.py HOST:PORT,...: works while it holds a lock of OpenStack's tooz, whose etcd driver knows one member."""
import os, sys, time
from tooz import ToozError, coordination

member = sys.argv[1].split(",")[0]
coordinator = coordination.get_coordinator(f"etcd3://{member}?timeout=10", str(os.getpid()).encode())
coordinator.start(start_heart=True)
lock = coordinator.get_lock(b"job")
while True:
    try:
        if lock.acquire(blocking=False):
            while lock.heartbeat():  # renews the lock, and says whether it is still held
                print("working")
                time.sleep(1)
    except ToozError as error:
        print(repr(error), file=sys.stderr)
    time.sleep(1)
