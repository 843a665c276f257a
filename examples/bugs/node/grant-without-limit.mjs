// Registers itself, with a new lease if the old one was not renewed in time. The bug: the request for a lease has no timeout.
import { BUG, TIMEOUT, TTL, call, encode, grant, now, renew, repeat } from './etcd.mjs'

let lease, registered, expiry = 0

await repeat(async () => {
  const asked = now()
  if (asked > expiry || !await renew(lease)) {
    lease = await grant(BUG ? 0 : TIMEOUT)
    registered = false
  }
  expiry = asked + TTL
  if (!registered) await call('kv/put', { key: encode('/instances/shop'), value: encode('up'), lease })
  registered = true
}, { interval: 1 })
