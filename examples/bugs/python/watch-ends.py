"""Follows the settings in a thread. The bug: the thread ends with its stream, and the program goes on with what it has."""
import sys, threading

import etcd


def step():
    revision = etcd.read()
    try:
        etcd.follow(revision + 1)
    except TimeoutError:
        raise
    except etcd.FAILURES:
        if etcd.BUG:
            sys.exit()  # ends only this thread
        raise


threading.Thread(target=etcd.repeat, args=[step], daemon=True).start()
threading.Event().wait()
