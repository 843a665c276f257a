// Starts a watcher of the settings and then one of the rules, and starts again if either cannot load its keys. The bug: a failed start
// closes no watcher, so those that it began run on beside the new ones.
import { setTimeout as sleep } from 'node:timers/promises'
import { BUG, SILENCE, TIMEOUT, apply, call, folder, repeat, watch } from './etcd.mjs'

const LOAD_TRIES = 3

// startWatcher follows a range in the background until the signal, and waits for its first load.
function startWatcher(range, signal) {
  return new Promise((resolve, reject) => {
    let failures = 0
    repeat(async () => {
      const { header, kvs = [] } = await call('kv/range', range, TIMEOUT, signal).catch(error => {
        if (++failures === LOAD_TRIES) reject(error)
        throw error
      })
      const cache = new Map(kvs.map(kv => [kv.key, kv.value]))
      resolve()
      for await (const { events } of watch(Number(header.revision) + 1, SILENCE, { range, signal })) apply(events, cache)
    }, { signal })
  })
}

for (;;) {
  const watchers = new AbortController()
  try {
    await startWatcher(folder('/app'), watchers.signal)
    await startWatcher(folder('/rules'), watchers.signal)
    break
  } catch (error) {
    console.error('cannot start:', error.message)
    if (!BUG) watchers.abort()
    await sleep(1000)
  }
}
