// owner.mjs URL,URL,...: works while it holds the lock /jobs/night, and stops before its lease can expire.
import { setTimeout as pause } from "node:timers/promises";
const urls = process.argv[2].split(","), ttl = 5, key = Buffer.from("/jobs/night").toString("base64");
let until = 0; // the lock is ours at least until then
setInterval(() => Date.now() < until && console.log("working"), 200); // checks the clock before each step

async function call(path, body, within = 2000) {
  const ask = { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(Math.max(within, 1)) };
  const answer = await fetch(urls[0] + path, ask).catch((error) => { urls.push(urls.shift()); throw error; });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.json();
}

async function hold() {
  let sent = Date.now();
  const { ID } = await call("/v3/lease/grant", { TTL: ttl });
  const free = { key, target: "CREATE", result: "EQUAL", create_revision: 0 };
  const won = await call("/v3/kv/txn", { compare: [free], success: [{ request_put: { key, lease: ID } }] });
  if (!won.succeeded) return call("/v3/lease/revoke", { ID });
  until = sent + 1000 * ttl; // etcd starts counting later, so this deadline is safe
  while (Date.now() < until) {
    sent = Date.now();
    const ask = (path, body) => call(path, body, Math.min(1000, until - Date.now())).catch((error) => console.error(error.message));
    const read = await ask("/v3/kv/range", { key }); // a linearizable read
    if (read && read.kvs?.[0].lease !== ID) return; // the key was deleted, which a renewal does not reveal
    const renewal = read && await ask("/v3/lease/keepalive", { ID }); // renews only after the key has been seen
    if (renewal) until = sent + 1000 * Number(renewal.result.TTL ?? 0); // without a TTL the lease is gone
    await pause(Math.min(1000 * ttl / 5, Math.max(until - Date.now(), 0)));
  }
}

for (; ; await pause(1000)) {
  await hold().catch((error) => console.error(error.message));
  until = 0;
}
