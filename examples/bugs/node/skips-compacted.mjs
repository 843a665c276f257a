// Serves the settings, and resumes where it was. The bug: after a compaction it goes on from the oldest revision, and does not read again.
import { BUG, Compacted, apply, read, repeat, serve, watch } from './etcd.mjs'

let next

serve()
await repeat(async () => {
  next ??= await read() + 1
  try {
    for await (const { events } of watch(next)) {
      apply(events)
      next = Number(events.at(-1).kv.mod_revision) + 1
    }
  } catch (error) {
    if (error instanceof Compacted) next = BUG ? error.oldest : undefined
    throw error
  }
})
