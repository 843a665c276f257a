// Follows the settings. The bug: it waits for ever on a connection whose other end has gone without a word.
import { BUG, SILENCE, apply, read, repeat, watch } from './etcd.mjs'

await repeat(async () => {
  for await (const { events } of watch(await read() + 1, BUG ? 0 : SILENCE)) apply(events)
})
