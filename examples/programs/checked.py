"""checked.py NAME=URL,URL,...: mirrors /services/, and checks its watch against another member once a second."""
import base64, http.client, itertools, json, socket, sys, threading, time

name, urls = sys.argv[1].split("=")
urls = urls.split(",")
b64 = lambda text: base64.b64encode(text.encode()).decode()
text = lambda b64: base64.b64decode(b64).decode(errors="replace")
keys = {"key": b64("/services/"), "range_end": b64("/services0")}
failures = (OSError, http.client.HTTPException, ValueError)

def call(url, path, body):
    connection = http.client.HTTPConnection(url.removeprefix("http://"), timeout=2)
    connection.request("POST", path, json.dumps(body))
    answer = connection.getresponse()
    if answer.status != 200:
        raise OSError(answer.read().decode())
    return connection.sock, answer

def read(url):
    answer = json.load(call(url, "/v3/kv/range", keys)[1])
    return int(answer["header"]["revision"]), {text(kv["key"]): text(kv.get("value", "")) for kv in answer.get("kvs", [])}

def revision_of(url, serializable):
    """Reads one key, which need not exist. A serializable read returns the member's own revision, and any other read the cluster's."""
    try:
        answer = json.load(call(url, "/v3/kv/range", {"key": keys["key"], "serializable": serializable})[1])
    except failures:
        return 0  # a member that does not answer counts as behind
    return int(answer["header"]["revision"])

class Follower:
    def __init__(self, url, others):
        self.revision, self.known = read(url)
        self.socket, self.watch = call(url, "/v3/watch", {"create_request": {**keys, "start_revision": self.revision + 1}})
        self.socket.settimeout(None)  # silence is normal; check() detects a stale watch
        threading.Thread(target=self.check, args=[url, others], daemon=True).start()

    def check(self, url, others):
        for other in itertools.cycle(others):
            wanted = revision_of(other, serializable=False)
            time.sleep(1)  # a healthy member catches up in this time
            is_behind = revision_of(url, serializable=True) < wanted
            if self.watch.closed:
                return
            if is_behind:
                return self.socket.shutdown(socket.SHUT_RDWR)  # ends the watch

    def follow(self):
        while True:
            print(json.dumps({"clusters": [{"cluster": name, "revision": self.revision, "keys": self.known}]}))
            message = json.loads(self.watch.readline())
            if "result" not in message or message["result"].get("canceled"):  # etcd has ended the watch
                raise OSError(message)
            for event in message["result"].get("events", []):
                kv, known = event["kv"], dict(self.known)
                known[text(kv["key"])] = text(kv.get("value", ""))
                if event.get("type") == "DELETE":
                    del known[text(kv["key"])]
                self.revision, self.known = int(kv["mod_revision"]), known

while True:
    try:
        follower = Follower(urls[0], urls[1:])
        with follower.watch:  # closing the watch also ends its check
            follower.follow()
    except failures as error:
        print(urls[0], error, file=sys.stderr)
        urls.append(urls.pop(0))
        time.sleep(0.2)
