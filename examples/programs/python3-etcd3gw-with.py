#!/usr/bin/python3
"""python3-etcd3gw-with.py URL,URL,...: takes python3-etcd3gw's lock /locks/job in a with statement, and works inside it."""
import sys, time, urllib.parse
from etcd3gw.client import Etcd3Client

member = urllib.parse.urlsplit(sys.argv[1].split(",")[0])
client = Etcd3Client(member.hostname, member.port, api_path="/v3/")
with client.lock("job", ttl=10) as lock:
    while lock.refresh() > 0:
        print("working")
        time.sleep(1)
