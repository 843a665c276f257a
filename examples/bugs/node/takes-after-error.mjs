// Works while it holds a lock. The bug: if its request for the lock fails, it takes the key for its own and overwrites it.
import { BUG, TTL, call, encode, grant, now, renew, repeat } from './etcd.mjs'

const key = encode('/locks/shop')
let lease, held = false, failed = false, expiry = 0

async function lock() {
  const { succeeded, responses } = await call('kv/txn', {
    compare: BUG && failed ? [] : [{ key, target: 'CREATE', create_revision: 0 }],
    success: [{ request_put: { key, value: encode('shop'), lease } }],
    failure: [{ request_range: { key } }],
  }).catch(error => {
    failed = true
    throw error
  })
  failed = false
  return succeeded || responses[0].response_range.kvs[0].lease === lease
}

setInterval(() => {
  if (held && now() < expiry) console.error('working as the leader')
}, 500)

await repeat(async () => {
  const asked = now()
  if (!lease || !await renew(lease)) {
    held = false
    lease = await grant()
  }
  expiry = asked + TTL
  held ||= await lock()
}, { interval: 1 })
