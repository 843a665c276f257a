// Polls the settings, and serves them. The bug: its reads need no quorum, so it stays with a member that is cut off from the others.
import { BUG, read, repeat, serve } from './etcd.mjs'

serve()
await repeat(() => read({ serializable: BUG }), { interval: 1 })
