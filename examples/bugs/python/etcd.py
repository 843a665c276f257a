"""What the Python programs share: a client of etcd's JSON API, and a web server.

Their arguments are bug|fixed URL,URL,... [USER PASSWORD].
"""
import base64, contextlib, http.client, http.server, json, os, sys, threading, time, urllib.parse

if len(sys.argv) < 3 or sys.argv[1] not in ("bug", "fixed"):
    sys.exit(f"usage: {sys.argv[0]} bug|fixed URL,URL,... [USER PASSWORD]")

BUG = sys.argv[1] == "bug"
TIMEOUT, SILENCE, TTL = 2, 4, 10  # seconds
members = sys.argv[2].split(",")  # the first is in use
PAUSE = 0.75 / len(members)  # after a failure, so that each member gets the same rate of retries in any cluster
headers = {}
settings = {}


class Refused(Exception):
    """etcd answered with an error."""

    @property
    def code(self):
        """The gRPC code. An error in a stream has it one level down."""
        message = self.args[0]
        return message.get("code") or message.get("error", {}).get("code")


class Compacted(Refused):
    """The revision that a watch needs is gone."""


FAILURES = (OSError, ValueError, http.client.HTTPException, Refused)


def encode(text):
    return base64.b64encode(text.encode()).decode()


PREFIX = {"key": encode("/app/"), "range_end": encode("/app0")}


def stream(path, body, timeout):
    """Yields the messages of a response. Each may take timeout seconds."""
    connection = http.client.HTTPConnection(urllib.parse.urlsplit(members[0]).netloc, timeout=timeout)
    with contextlib.closing(connection):
        connection.request("POST", "/v3/" + path, json.dumps(body), headers)
        with connection.getresponse() as response:
            for line in response:
                message = json.loads(line)
                if response.status != 200 or "error" in message:
                    raise Refused(message)
                yield message.get("result", message)
    raise ConnectionError("the response ended")


def call(path, body):
    return next(stream(path, body, TIMEOUT))


def read(merge=False):
    """Replaces the settings, or adds to them, and returns their revision."""
    global settings
    response = call("kv/range", PREFIX)
    found = {kv["key"]: kv.get("value", "") for kv in response.get("kvs", [])}
    settings = settings | found if merge else found
    return int(response["header"]["revision"])


def watch(start):
    """Applies updates from revision start on (0 is now), and yields each revision reached. It only ends with an exception."""
    for response in stream("watch", {"create_request": {**PREFIX, "start_revision": start}}, SILENCE):
        if response.get("canceled"):
            raise Compacted(response) if "compact_revision" in response else Refused(response)
        for event in response.get("events", []):
            kv = event["kv"]
            if event.get("type") == "DELETE":
                settings.pop(kv["key"], None)
            else:
                settings[kv["key"]] = kv.get("value", "")
            yield int(kv["mod_revision"])


def follow(start):
    for _ in watch(start):
        pass


def grant():
    return call("lease/grant", {"TTL": TTL})["ID"]


def renew(lease):
    """Reports whether the lease still exists."""
    return "TTL" in call("lease/keepalive", {"ID": lease})


def acquire(key, value, lease):
    """Creates the key if it is absent, and reports whether it has this lease."""
    response = call("kv/txn", {
        "compare": [{"key": key, "target": "CREATE", "create_revision": 0}],
        "success": [{"request_put": {"key": key, "value": value, "lease": lease}}],
        "failure": [{"request_range": {"key": key}}],
    })
    return response.get("succeeded") or response["responses"][0]["response_range"]["kvs"][0].get("lease") == lease


def next_member():
    members.append(members.pop(0))


def repeat(step, interval=0, on_failure=next_member):
    """Calls step for ever."""
    while True:
        try:
            step()
            time.sleep(interval)
        except FAILURES as error:
            print(members[0], repr(error), file=sys.stderr)
            on_failure()
            time.sleep(PAUSE)


def serve(lookup=lambda key: settings.get(key)):
    """Answers GET /KEY on $PORT, in the background. Like etcd, lookup takes and returns base64."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            value = lookup(encode(self.path))
            self.send_response_only(404 if value is None else 200)
            self.end_headers()
            self.wfile.write(base64.b64decode(value or ""))

    server = http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
