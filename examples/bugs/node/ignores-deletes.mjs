// Follows the settings. The bug: it skips events without a value, and a deletion has none.
import { BUG, apply, read, repeat, serve, watch } from './etcd.mjs'

serve()
await repeat(async () => {
  for await (const { events } of watch(await read() + 1)) apply(BUG ? events.filter(event => event.kv.value) : events)
})
