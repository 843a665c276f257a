// Works while it leads. The bug: it replaces a lost lease, and goes on leading without winning the key again.
import { BUG, TTL, call, encode, grant, now, renew, repeat } from './etcd.mjs'

const key = encode('/leaders/shop')
let lease, elected = false, expiry = 0

async function campaign() {
  const { succeeded, responses } = await call('kv/txn', {
    compare: [{ key, target: 'CREATE', create_revision: 0 }],
    success: [{ request_put: { key, value: encode('shop'), lease } }],
    failure: [{ request_range: { key } }],
  })
  return succeeded || responses[0].response_range.kvs[0].lease === lease
}

setInterval(() => {
  if (elected && now() < expiry) console.error('working as the leader')
}, 5000)

await repeat(async () => {
  const asked = now()
  if (!lease || !await renew(lease)) {
    if (!BUG) elected = false
    lease = await grant()
  }
  expiry = asked + TTL
  elected ||= await campaign()
}, { interval: 1 })
