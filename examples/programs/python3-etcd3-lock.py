#!/usr/bin/python3
"""python3-etcd3-lock.py URL,URL,...: works while it holds the lock /locks/job of python3-etcd3, whose client knows one member."""
import sys, threading, time, urllib.parse
import etcd3

ttl = 10
member = urllib.parse.urlsplit(sys.argv[1].split(",")[0])
client = etcd3.client(member.hostname, member.port)
holds = threading.Event()

def work():
    while holds.wait():
        print("working")
        time.sleep(0.2)

threading.Thread(target=work, daemon=True).start()
while True:
    lock = client.lock("job", ttl)
    try:
        if lock.acquire(timeout=0):
            holds.set()
            while lock.refresh()[0].TTL > 0:
                time.sleep(ttl / 3)
    except etcd3.exceptions.Etcd3Exception as error:
        print(repr(error), file=sys.stderr)
    holds.clear()
    time.sleep(1)
