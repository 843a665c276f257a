// Follows the settings. The bug: after a failure it tries again without a pause.
import { BUG, apply, read, repeat, watch } from './etcd.mjs'

await repeat(async () => {
  for await (const { events } of watch(await read() + 1)) apply(events)
}, BUG ? { pause: 0 } : {})
