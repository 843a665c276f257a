// node.cjs CASE: runs one case for npm's etcd3. See runScript in settings_test.go.
const assert = require('node:assert/strict')
const { once } = require('node:events')
const { setTimeout: sleep } = require('node:timers/promises')
const { ConstantBackoff } = require('cockatiel')
const { Etcd3 } = require('etcd3')

const hosts = process.env.ENDPOINTS.split(','), key = 'key'
const connect = options => new Etcd3({ hosts: hosts[0], ...options })
const put = async value => Number((await connect({ hosts: hosts[2] }).put(key).value(value)).header.revision)
const fault = expression => { console.log(expression); return once(process.stdin, 'data') }
const within = (seconds, promise) => Promise.race([promise, sleep(1000 * seconds, 'timeout')])
const event = (emitter, name) => new Promise(resolve => emitter.once(name, resolve))
const happens = async (seconds, promise) => assert.notEqual(await within(seconds, promise), 'timeout')
const neverHappens = async (seconds, promise) => assert.equal(await within(seconds, promise), 'timeout')

async function case_watch() {
  const client = connect(), rev = await put('seen'), next = String(rev + 1)
  await put('missed')
  await client.delete().key(key)
  const watcher = client.watch().key(key).startRevision(next).watcher(), seen = []
  watcher.on('put', kv => seen.push(String(kv.value)))
  await happens(10, event(watcher, 'delete'))
  assert.deepEqual(seen, ['missed'])
  await watcher.cancel()
  await put('late')
  await sleep(1000)
  assert.deepEqual(seen, ['missed'])

  await fault('Compact(alpha)')
  await sleep(1000)
  const compacted = connect().watch().key(key).startRevision(next).watcher()
  await happens(10, event(compacted, 'error'))
  await neverHappens(3, event(compacted, 'connected'))
}

async function case_killed_member() {
  const options = { faultHandling: { host: () => require('cockatiel').noop } }, all = connect({ hosts })
  options.faultHandling.watchBackoff = new ConstantBackoff(500)
  const watchers = await Promise.all([connect(options), connect()].map(client => client.watch().key(key).create())), attempts = [0, 0]
  watchers.forEach((watcher, i) => watcher.on('disconnected', () => attempts[i]++))
  const began = Date.now()
  await fault('Kill(first)')
  await put('missed')
  for (let i = 0; i < 6; i++) assert.equal(await all.get(key), 'missed')
  await assert.rejects(connect().get(key).string())
  await sleep(20000)
  const most = 2 * (1 + (Date.now() - began) / 500) // a failed attempt is reported twice, as an error and as the end of its stream
  assert.ok(attempts[0] > attempts[1] && attempts[0] <= most, `attempts with a constant and a growing pause: ${attempts}`)
  const update = event(watchers[0], 'put')
  await fault('heal')
  await happens(15, update)
}

async function case_reads() {
  const client = connect(), ms = 1000
  await client.put(key).value('old')
  await fault('Isolate(first)')
  await put('new')
  assert.equal(await client.get(key).serializable(true), 'old')
  await fault('Freeze(first)')
  await neverHappens(5, client.get(key).string().catch(String))
  await happens(4, assert.rejects(client.get(key).options({deadline: Date.now() + ms}).string()))
}

async function case_keepalive() {
  const options = {grpcOptions: {'grpc.keepalive_time_ms': 10000, 'grpc.keepalive_timeout_ms': 3000}}
  const watchers = await Promise.all([connect(options), connect()].map(client => client.watch().key(key).create()))
  const [advised, plain] = watchers.map(watcher => event(watcher, 'disconnected'))
  const idle = await Promise.all([0, 1].map(async permit => {
    const client = connect({ grpcOptions: { ...options.grpcOptions, 'grpc.keepalive_permit_without_calls': permit } })
    await client.get(key)
    const channel = client.pool.hosts[0].getServiceClient('KV').getChannel()
    return { closed: new Promise(resolve => channel.watchConnectivityState(channel.getConnectivityState(false), Infinity, resolve)) }
  }))
  await neverHappens(55, Promise.race([advised, idle[0].closed]))
  await happens(1, idle[1].closed)
  await fault('Freeze(first)')
  await happens(15, advised)
  await neverHappens(5, plain)
}

async function case_lease() {
  const client = connect(), lease = client.lease(10), unrenewed = client.lease(3, { autoKeepAlive: false })
  await lease.put(key).value('value')
  await unrenewed.put('unrenewed').value('value')
  assert.equal((await client.leaseClient.leaseTimeToLive({ ID: await lease.grant() })).grantedTTL, '10')
  await sleep(13000)
  assert.deepEqual([await client.get(key), await client.get('unrenewed')], ['value', null])
  await lease.revoke()
  assert.equal(await client.get(key), null)

  const revoked = client.lease(3), lost = event(revoked, 'lost')
  await revoked.grant()
  await fault('LoseLease(alpha)')
  await happens(5, lost)

  const cutOff = client.lease(5), late = event(cutOff, 'lost')
  await event(cutOff, 'keepaliveSucceeded')
  await fault('Blackhole(first)')
  await neverHappens(8, late)
  client.close()
  await assert.rejects(client.get(key).string())
}

// keepAlive renews a lease that has autoKeepAlive off, and returns once it is lost. ttl is in seconds, and grantSent is the time just
// before the call of client.lease.
async function keepAlive(lease, ttl, grantSent) {
  const ttlMs = 1000 * ttl
  let expiry = grantSent + ttlMs
  while (!lease.revoked() && Date.now() < expiry) {
    const sent = Date.now()
    try {
      await lease.keepaliveOnce({deadline: Math.min(sent + ttlMs / 5, expiry)})
      expiry = sent + ttlMs
    } catch (error) {
      console.error('renew the lease:', error.message)
      if (lease.revoked()) break
    }
    await sleep(Math.max(0, Math.min(sent + ttlMs / 3, expiry) - Date.now()))
  }
  lease.release()
}

// register puts the key under a lease that keepAlive renews, and observes the renewals.
async function register(ttl) {
  const grantSent = Date.now()
  const lease = connect().lease(ttl, { autoKeepAlive: false })
  await lease.put(key).value('value')

  const seen = { lease, failures: 0 }
  const renew = lease.keepaliveOnce.bind(lease)
  lease.keepaliveOnce = async options => {
    const sent = Date.now()
    await renew(options).catch(error => {
      seen.failures++
      throw error
    })
    seen.lastSent = sent
    lease.emit('renewed')
  }
  seen.lost = keepAlive(lease, ttl, grantSent)
  await event(lease, 'renewed')
  return seen
}

async function case_renewals_pause() {
  const automatic = connect().lease(10)
  let failures = 0
  automatic.on('keepaliveFailed', () => failures++)
  await event(automatic, 'keepaliveSucceeded')
  const own = await register(10)

  await fault('Kill(first)')
  await happens(15, own.lost)
  assert.ok(own.failures <= 3 && failures > 20, `failed renewals: ${own.failures} of our own, and ${failures} automatic ones`)
}

async function case_renewals_survive_error() {
  const own = await register(10)
  await fault('RefuseRequest(alpha, 1, LeaseKeepAlive)')
  await neverHappens(15, own.lost)
  assert.equal(own.failures, 1)
  assert.equal(await connect().get(key), 'value')

  await fault('LoseLease(alpha)')
  await happens(5, own.lost)
}

async function case_renewals_end_after_ttl() {
  const own = await register(10)
  const reported = event(own.lease, 'lost')
  await event(own.lease, 'renewed')

  await fault('Blackhole(first)')
  await happens(15, own.lost)
  const late = Date.now() - own.lastSent - 10000
  assert.ok(Math.abs(late) < 1000, `it gave up ${late} ms after the TTL`)
  await neverHappens(1, reported)
}

async function case_lock() {
  const client = connect(), rival = connect()
  await client.lock(key).do(() => assert.rejects(rival.lock(key).do(() => assert.fail('two owners')), /Failed to acquire/))
  const campaign = client.election('job', 3).campaign('a')
  await happens(10, event(campaign, 'elected'))
  const standby = rival.election('job', 3).campaign('b').on('error', () => {})
  await neverHappens(3, event(standby, 'elected'))
  const failed = event(campaign, 'error')
  await fault('LoseLease(alpha)')
  await happens(10, failed)
}

async function case_compare() {
  const client = connect(), v = 'changed'
  await put('read')
  const [kv] = (await client.get(key).exec()).kvs
  for (const first of [true, false]) {
    const { succeeded } = await client.if(key, "Mod", "==", kv.mod_revision).then(client.put(key).value(v)).commit()
    assert.equal(succeeded, first)
  }
}

async function case_token() {
  const options = { auth: { username: process.env.LOGIN, password: process.env.PASSWORD } }
  const [client, watching] = [connect(options), connect(options)]
  await client.watch().key(key).create()
  const watcher = await watching.watch().key(key).create()
  await fault('ExpireTokens(alpha)')
  await sleep(1000)
  await client.get(key)
  await assert.rejects(client.watch().key(key).create(), /invalid auth token/)

  const refused = event(watcher, 'error')
  await fault('Reset(first)')
  await fault('heal')
  assert.match(String(await within(20, refused)), /invalid auth token/)
  const update = event(await connect(options).watch().key(key).create(), 'put')
  await client.put(key).value('value')
  await happens(10, update)
}

const cases = {
  case_watch, case_killed_member, case_reads, case_keepalive, case_lease, case_lock, case_compare, case_token,
  case_renewals_pause, case_renewals_survive_error, case_renewals_end_after_ttl,
}
cases[process.argv[2]]().then(() => process.exit(0), error => { console.error(error); process.exit(1) })
