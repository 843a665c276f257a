"""python.py CASE: runs one case for etcd3, etcd3gw or the JSON API. See runScript in settings_test.go."""
import base64, json, os, queue, socket, subprocess, sys, tempfile, threading, time, traceback, unittest
import etcd3, etcd3gw, grpc, requests

urls = os.environ["ENDPOINTS"].split(",")
first, healthy = (dict(host="127.0.0.1", port=int(url.rsplit(":", 1)[1])) for url in (urls[0], urls[2]))
key, key64 = "key", base64.b64encode(b"key").decode()
raises = unittest.TestCase().assertRaises

def fault(expression):
    print(expression, flush=True)
    input()

def gateway(**options):
    return etcd3gw.Etcd3Client(**first, api_path="/v3/", **options)

def post(path, body, url=urls[0], **options):
    return requests.post(url + path, json=body, **options)

def put(value, url=urls[2]):
    return int(post("/v3/kv/put", {"key": key64, "value": base64.b64encode(value.encode()).decode()}, url).json()["header"]["revision"])

def json_watch(url=urls[0], timeout=None, session=requests, **request):
    response = session.post(url + "/v3/watch", json={"create_request": {"key": key64, **request}}, stream=True, timeout=timeout)
    messages = map(json.loads, filter(None, response.iter_lines(chunk_size=None)))
    assert next(messages)["result"]["created"]
    return response, messages

def start(function, *args):
    """Calls a function in a thread, and returns a queue for its result or exception."""
    outcome = queue.Queue()
    def run():
        try:
            outcome.put(function(*args))
        except Exception as error:
            outcome.put(error)
    threading.Thread(target=run, daemon=True).start()
    return outcome

def case_watch():
    rev = put("seen")
    put("missed")
    for client, value in (etcd3.client(**first), lambda event: event.value), (gateway(), lambda event: event["kv"]["value"]):
        events, cancel = client.watch(key, start_revision=rev + 1)
        assert value(next(events)) == b"missed"
        cancel()
        assert list(events) == []

    post("/v3/kv/deleterange", {"key": key64})
    _, messages = json_watch(start_revision=rev + 1)
    written, deleted = next(messages)["result"]["events"]
    assert "type" not in written and deleted.items() >= {"type": "DELETE"}.items()

    fault("Compact(alpha)")
    time.sleep(1)
    with raises(etcd3.exceptions.RevisionCompactedError):
        next(etcd3.client(**first).watch(key, start_revision=rev)[0])
    result = next(json_watch(start_revision=rev)[1])["result"]
    assert result["canceled"] and int(result["compact_revision"]) > rev
    raises(queue.Empty, start(next, gateway().watch(key, start_revision=rev)[0]).get, timeout=3)

def case_killed_member():
    client, gateway_client = etcd3.client(**first), gateway()
    event, gateway_event = start(next, client.watch(key)[0]), start(next, gateway_client.watch(key)[0])
    fault("Kill(first)")
    assert isinstance(event.get(timeout=10), (etcd3.exceptions.Etcd3Exception, grpc.RpcError))
    raises(queue.Empty, gateway_event.get, timeout=3)
    raises(etcd3.exceptions.Etcd3Exception, client.get, key)
    raises(etcd3gw.exceptions.Etcd3Exception, gateway_client.get, key)
    rev = put("missed")
    assert next(etcd3.client(**healthy).watch(key, start_revision=rev)[0]).value == b"missed"

    fault("heal")
    for _ in range(60):
        try:
            assert next(client.watch(key, start_revision=rev)[0]).value == b"missed"
            return
        except (etcd3.exceptions.Etcd3Exception, grpc.RpcError):
            time.sleep(0.5)
    raise AssertionError("the client cannot watch again")

def case_isolated_member():
    put("old", urls[0])
    name, value = "Grpc-Metadata-Hasleader: true".split(": ")
    client = gateway()
    client.session.headers[name] = value
    required, plain = start(next, json_watch(session=client.session)[1]), start(next, json_watch()[1])
    fault("Isolate(first)")
    put("new")
    assert etcd3.client(**first).get(key, serializable=True)[0] == b"old"
    assert post("/v3/kv/range", {"key": key64, "serializable": True}).json()["kvs"][0]["value"] == base64.b64encode(b"old").decode()
    assert "no leader" in required.get(timeout=15)["error"]["message"]
    assert plain.empty()

def case_timeouts():
    seconds = 1
    plain, limited, gateway_client = etcd3.client(**first), etcd3.client(**first, timeout=seconds), gateway(timeout=seconds)
    leases = [plain.lease(60), gateway_client.lease(60)]
    limited.get(key)
    fault("Freeze(first)")
    endless = [start(plain.get, key), start(gateway_client.get, key)] + [start(lease.refresh) for lease in leases]
    assert isinstance(start(limited.get, key).get(timeout=4), etcd3.exceptions.ConnectionTimeoutError)
    with raises(requests.Timeout):
        gateway_client.session.post(gateway_client.get_url("/kv/range"), json={"key": key64}, timeout=seconds)
    time.sleep(10)
    assert all(outcome.empty() for outcome in endless)

def case_keepalive():
    options = [("grpc.keepalive_time_ms", 10000), ("grpc.keepalive_timeout_ms", 3000), ("grpc.http2.ping_timeout_ms", 3000),
               ("grpc.http2.max_pings_without_data", 0)]
    advised, two_pings = (start(next, etcd3.client(**first, grpc_options=o).watch(key)[0]) for o in (options, options[:-1]))
    idle = [etcd3.client(**first, grpc_options=options + [("grpc.keepalive_permit_without_calls", permit)]) for permit in (0, 1)]
    states = [], []
    for client, seen in zip(idle, states):
        client.get(key)
        client.channel.subscribe(seen.append)
    time.sleep(55)
    assert advised.empty(), "a healthy connection was closed"
    assert [set(seen) == {grpc.ChannelConnectivity.READY} for seen in states] == [True, False], states

    read = start(next, json_watch(timeout=15)[1])
    fault("Freeze(first)")
    assert isinstance(advised.get(timeout=15), Exception)
    assert isinstance(read.get(timeout=18), requests.ConnectionError)
    assert two_pings.empty()

def case_progress():
    """The interval is a flag of the server, so this case starts an etcd of its own."""
    with socket.create_server(("127.0.0.1", 0)) as a, socket.create_server(("127.0.0.1", 0)) as b:
        url, peer = (f"http://127.0.0.1:{s.getsockname()[1]}" for s in (a, b))
    with tempfile.TemporaryDirectory() as data:
        etcd = subprocess.Popen(["etcd", "--data-dir", data, "--listen-client-urls", url, "--advertise-client-urls", url,
                                 "--listen-peer-urls", peer, "--experimental-watch-progress-notify-interval", "5s"], stdout=sys.stderr)
        try:
            subprocess.run(["etcdctl", "--endpoints", url, "--command-timeout", "30s", "get", key], check=True, stdout=sys.stderr)
            _, messages = json_watch(url, timeout=15, progress_notify=True)
            put("value", url)
            assert "events" in next(messages)["result"]
            since = time.monotonic()
            assert "events" not in next(messages)["result"]
            assert 8 < time.monotonic() - since < 12, "etcd skips one message after an event"
        finally:
            etcd.kill()
            etcd.wait()

def case_lease():
    client, gateway_client = etcd3.client(**first), gateway()
    lease, gateway_lease = client.lease(30), gateway_client.lease(30)
    assert lease.refresh()[0].TTL == 30 and gateway_lease.refresh() == 30
    client.put(key, "value", lease)
    lease.revoke()
    gateway_lease.revoke()
    assert client.get(key)[0] is None
    assert lease.refresh()[0].TTL == 0 and gateway_lease.refresh() == -1
    assert "TTL" not in post("/v3/lease/keepalive", {"ID": lease.id}).json()["result"]
    client.close()
    raises(ValueError, client.get, key)

def case_lock():
    for client, name in (gateway(), "a"), (etcd3.client(**first), "b"):
        assert client.lock(name, 60).acquire() is True
        lock = client.lock(name, 60)
        try:
            with lock:
                assert not lock.is_acquired()
        except TypeError:  # etcd3 0.12 cannot wait for a lock with tenacity 7 or later
            assert isinstance(client, etcd3.Etcd3Client)

def case_compare():
    client, old, new = etcd3.client(**first), "read", "changed"
    put(old)
    assert [client.replace(key, old, new) for _ in range(2)] == [True, False]

def case_token():
    login = dict(user=os.environ["LOGIN"], password=os.environ["PASSWORD"])
    authenticate = lambda: post("/v3/auth/authenticate", {"name": login["user"], "password": login["password"]}).json()["token"]
    read = lambda token: post("/v3/kv/range", {"key": key64}, headers={"Authorization": token})
    def connect():
        client = etcd3.client(**first, **login)
        client.call_credentials = None  # grpcio refuses them without TLS, and the token is in the metadata too
        return client
    client, token = connect(), authenticate()
    client.get(key)
    fault("ExpireTokens(alpha)")
    time.sleep(1)
    for _ in range(2):
        with unittest.TestCase().assertRaisesRegex(grpc.RpcError, "invalid auth token"):
            client.get(key)
    connect().get(key)
    assert "invalid auth token" in read(token).text and read(authenticate()).ok

try:
    globals()[sys.argv[1]]()
except Exception:
    traceback.print_exc()
    os._exit(1)
os._exit(0)  # the threads of etcd3gw's watches never end
