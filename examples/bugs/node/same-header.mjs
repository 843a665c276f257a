// Follows the settings. The bug: it takes a response for a duplicate if its header has the revision of the one before.
import { BUG, apply, read, repeat, serve, watch } from './etcd.mjs'

serve()
await repeat(async () => {
  let last
  for await (const { header, events } of watch(await read() + 1)) {
    if (BUG && header.revision === last) continue
    last = header.revision
    apply(events)
  }
})
