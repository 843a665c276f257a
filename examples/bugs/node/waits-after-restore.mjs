// Follows the settings, and resumes where it was. The bug: after a restore it waits at a revision that etcd has not reached again.
import { BUG, Compacted, apply, call, encode, read, repeat, serve, watch } from './etcd.mjs'

let revision
const current = async () => Number((await call('kv/range', { key: encode('/app/'), count_only: true })).header.revision)

serve()
await repeat(async () => {
  if (!revision || (!BUG && await current() < revision)) revision = await read()
  try {
    for await (const { events } of watch(revision + 1)) {
      apply(events)
      revision = Number(events.at(-1).kv.mod_revision)
    }
  } catch (error) {
    if (error instanceof Compacted) revision = undefined
    throw error
  }
})
