#!/usr/bin/python3
"""python3-etcd3gw-lock.py URL,URL,...: works while it holds the lock /locks/job of python3-etcd3gw, whose client knows one member."""
import sys, threading, time, urllib.parse
from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception

ttl = 10
member = urllib.parse.urlsplit(sys.argv[1].split(",")[0])
client = Etcd3Client(member.hostname, member.port, timeout=2, api_path="/v3/")
holds = threading.Event()

def work():
    while holds.wait():
        print("working")
        time.sleep(0.2)

threading.Thread(target=work, daemon=True).start()
while True:
    lock = client.lock("job", ttl)
    try:
        if lock.acquire():
            holds.set()
            while lock.refresh() > 0:
                time.sleep(ttl / 3)
    except Etcd3Exception as error:
        print(repr(error), file=sys.stderr)
    holds.clear()
    time.sleep(1)
