// Announces itself once an earlier process's key has gone, and then serves the settings. The bug: it takes any key for an earlier
// process's. If its own request was applied and the response lost, it waits for a key whose lease it keeps renewing.
import { BUG, apply, call, encode, grant, read, renew, repeat, serve, watch } from './etcd.mjs'

const key = encode('/members/shop')
let lease, announced = false, serving = false

async function announce() {
  const { succeeded, responses } = await call('kv/txn', {
    compare: [{ key, target: 'VERSION', version: 0 }],
    success: [{ request_put: { key, value: encode('up'), lease } }],
    failure: BUG ? [] : [{ request_range: { key } }],
  })
  return succeeded || (!BUG && responses[0].response_range.kvs[0].lease === lease)
}

async function follow() {
  for await (const { events } of watch(await read() + 1)) apply(events)
}

await repeat(async () => {
  if (!lease || !await renew(lease)) {
    announced = false
    lease = await grant()
  }
  announced ||= await announce()
  if (!announced) {
    console.error('the key exists; waiting')
  } else if (!serving) {
    serving = true
    serve()
    repeat(follow)
  }
}, { interval: 1 })
