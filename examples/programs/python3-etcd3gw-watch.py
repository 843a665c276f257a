#!/usr/bin/python3
"""python3-etcd3gw-watch.py URL,URL,...: follows the key /app/limit with python3-etcd3gw, whose client knows one member."""
import json, sys, urllib.parse
from etcd3gw.client import Etcd3Client

key = "/app/limit"
member = urllib.parse.urlsplit(sys.argv[1].split(",")[0])
events, cancel = Etcd3Client(member.hostname, member.port, api_path="/v3/").watch(key)
for event in events:
    print(json.dumps({"clusters": [{"cluster": "alpha", "keys": {key: event["kv"].get("value", b"").decode()}}]}))
