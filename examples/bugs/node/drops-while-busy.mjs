// Serves the settings, and reloads for a second after each change. The bug: a change during a reload starts no other.
import { setTimeout as sleep } from 'node:timers/promises'
import { BUG, apply, read, repeat, serve, settings, watch } from './etcd.mjs'

let loaded = new Map(), busy = false, pending = false

async function reload() {
  if (busy) {
    pending = !BUG
    return
  }
  busy = true
  do {
    pending = false
    loaded = new Map(settings)
    await sleep(1000)
  } while (pending)
  busy = false
}

serve(key => loaded.get(key))
await repeat(async () => {
  const revision = await read()
  reload()
  for await (const { events } of watch(revision + 1)) {
    apply(events)
    reload()
  }
})
