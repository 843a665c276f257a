"""owner.py URL,URL,...: works while it holds /jobs/night, and stops before its lease can expire."""
import base64, json, sys, threading, time, urllib.request

urls, ttl = sys.argv[1].split(","), 5
key = base64.b64encode(b"/jobs/night").decode()
until = 0  # the lock is ours at least until then

def call(path, body, within=2):
    try:
        return json.load(urllib.request.urlopen(urllib.request.Request(urls[0] + path, json.dumps(body).encode()), timeout=within))
    except (OSError, ValueError) as error:  # no answer, or an empty one
        urls.append(urls.pop(0))  # send the next request to another member
        raise OSError(error)

def work():
    while True:
        if time.time() < until:  # check before each step
            print("working")
        time.sleep(0.2)

def hold():
    global until
    sent = time.time()
    lease = call("/v3/lease/grant", {"TTL": ttl})["ID"]
    free = {"key": key, "target": "CREATE", "result": "EQUAL", "create_revision": 0}
    won = call("/v3/kv/txn", {"compare": [free], "success": [{"request_put": {"key": key, "lease": lease}}]})
    if not won.get("succeeded"):
        return call("/v3/lease/revoke", {"ID": lease})
    until = sent + ttl  # etcd starts counting later, so this deadline is safe
    while time.time() < until:
        sent = time.time()
        try:
            kvs = call("/v3/kv/range", {"key": key}, min(1, until - sent)).get("kvs")  # a linearizable read
            if not kvs or kvs[0].get("lease") != lease:
                return  # the key was deleted, which a renewal does not reveal
            renewal = call("/v3/lease/keepalive", {"ID": lease}, min(1, until - time.time()))
            until = sent + int(renewal["result"].get("TTL", 0))  # without a TTL the lease is gone
        except (OSError, KeyError) as error:
            print(error, file=sys.stderr)
        time.sleep(max(0, min(ttl / 5, until - time.time())))

threading.Thread(target=work, daemon=True).start()
while True:
    try:
        hold()
    except OSError as error:
        print(error, file=sys.stderr)
    until = 0
    time.sleep(1)
