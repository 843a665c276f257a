"""client.py NAME=URL,URL,...: mirrors the keys under /services/ in an etcd cluster, and prints what it knows."""
import base64, http.client, json, sys, time, urllib.request

name, urls = sys.argv[1].split("=")
urls = urls.split(",")
b64 = lambda text: base64.b64encode(text.encode()).decode()
text = lambda b64: base64.b64decode(b64).decode(errors="replace")
keys = {"key": b64("/services/"), "range_end": b64("/services0")}

def call(url, path, body, timeout=None):
    return urllib.request.urlopen(urllib.request.Request(url + path, json.dumps(body).encode()), timeout=timeout)

def follow(url):
    read = json.load(call(url, "/v3/kv/range", keys, timeout=2))
    revision = int(read["header"]["revision"])
    known = {text(kv["key"]): text(kv.get("value", "")) for kv in read.get("kvs", [])}
    watch = call(url, "/v3/watch", {"create_request": {**keys, "start_revision": revision + 1}})
    while True:
        print(json.dumps({"clusters": [{"cluster": name, "revision": revision, "keys": known}]}))
        message = json.loads(watch.readline())
        if "result" not in message or message["result"].get("canceled"):  # an error, or a compaction
            raise OSError(message)
        for event in message["result"].get("events", []):
            kv = event["kv"]
            revision = int(kv["mod_revision"])
            known[text(kv["key"])] = text(kv.get("value", ""))
            if event.get("type") == "DELETE":
                del known[text(kv["key"])]

while True:  # try each member in turn
    try:
        follow(urls[0])
    except (OSError, http.client.HTTPException, ValueError) as error:
        print(urls[0], error, file=sys.stderr)
        urls.append(urls.pop(0))
        time.sleep(0.2)
