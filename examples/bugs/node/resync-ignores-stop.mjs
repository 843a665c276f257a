// Serves the settings, which a watcher hands to a consumer. On SIGTERM it cancels both, and waits for them. The bug: the handover of a
// resync after a compaction cannot be cancelled, so it waits for ever if the consumer has stopped.
import { EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { BUG, Compacted, SILENCE, apply, read, repeat, serve, settings, watch } from './etcd.mjs'

const INSTALL_MS = 50
const stop = new AbortController(), { signal } = stop
const handover = new EventEmitter()
let offered, installed = new Map(), revision = 0, compacted = false

// send waits until the consumer has taken the settings.
async function send(options) {
  offered = new Map(settings)
  handover.emit('offered')
  await once(handover, 'taken', options)
}

async function consume() {
  if (!offered) await once(handover, 'offered', { signal })
  installed = offered
  offered = undefined
  handover.emit('taken')
  await sleep(INSTALL_MS)
}

async function follow() {
  if (!revision || compacted) {
    revision = await read({}, signal)
    await send(BUG && compacted ? {} : { signal })
    compacted = false
  }
  try {
    for await (const { events } of watch(revision + 1, SILENCE, { signal })) {
      apply(events)
      revision = Number(events.at(-1).kv.mod_revision)
      await send({ signal })
    }
  } catch (error) {
    if (!(error instanceof Compacted)) throw error
    compacted = true
  }
}

process.on('SIGTERM', () => stop.abort())
serve(key => installed.get(key))
await Promise.all([repeat(consume, { signal }), repeat(follow, { signal })])
process.exit()
