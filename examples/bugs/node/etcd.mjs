// What the Node programs share: a client of etcd's JSON API, and a web server. Their arguments are bug|fixed URL,URL,...
import http from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const [, program, twin, urls] = process.argv
if (!['bug', 'fixed'].includes(twin) || !urls) {
  console.error(`usage: ${program} bug|fixed URL,URL,...`)
  process.exit(2)
}

export const BUG = twin === 'bug'
export const TIMEOUT = 2, SILENCE = 4, TTL = 10 // seconds
export const settings = new Map()
export const encode = text => Buffer.from(text).toString('base64')
export const folder = name => ({ key: encode(`${name}/`), range_end: encode(`${name}0`) })
export const now = () => performance.now() / 1000

// Compacted says that the revision that a watch needs is gone.
export class Compacted extends Error {
  constructor(oldest) {
    super('compacted')
    this.oldest = Number(oldest)
  }
}

const members = urls.split(',') // the first is in use
const PAUSE = 0.75 / members.length // after a failure, so that each member gets the same rate of retries in any cluster
const prefix = folder('/app')

// stream yields the messages of a response. Each may take timeout seconds; 0 is no limit.
async function* stream(path, body, timeout, signal) {
  const request = http.request(`${members[0]}/v3/${path}`, { method: 'POST', agent: false, timeout: timeout * 1000, signal })
  request.on('timeout', () => request.destroy(new Error('timed out')))
  try {
    const response = await new Promise((resolve, reject) => request.on('response', resolve).on('error', reject).end(JSON.stringify(body)))
    const parse = line => {
      const message = JSON.parse(line)
      if (response.statusCode !== 200 || message.error) throw new Error(line)
      return message.result ?? message
    }
    let rest = ''
    for await (const chunk of response.setEncoding('utf8')) {
      const lines = (rest + chunk).split('\n')
      rest = lines.pop()
      for (const line of lines) yield parse(line)
    }
    if (rest) yield parse(rest)
    throw new Error('the response ended')
  } finally {
    request.destroy()
  }
}

export async function call(path, body, timeout = TIMEOUT, signal) {
  for await (const message of stream(path, body, timeout, signal)) return message
}

// read replaces the settings, and returns their revision.
export async function read(options = {}, signal) {
  const { header, kvs = [] } = await call('kv/range', { ...prefix, ...options }, TIMEOUT, signal)
  settings.clear()
  for (const kv of kvs) settings.set(kv.key, kv.value)
  return Number(header.revision)
}

// watch yields the responses that have events, from revision start on. It only ends with an exception.
export async function* watch(start, silence = SILENCE, { range = prefix, signal } = {}) {
  for await (const response of stream('watch', { create_request: { ...range, start_revision: start } }, silence, signal)) {
    if (response.canceled) throw response.compact_revision ? new Compacted(response.compact_revision) : new Error(response.cancel_reason)
    if (response.events) yield response
  }
}

export function apply(events, cache = settings) {
  for (const { type, kv } of events) {
    if (type === 'DELETE') cache.delete(kv.key)
    else cache.set(kv.key, kv.value)
  }
}

export const grant = async timeout => (await call('lease/grant', { TTL }, timeout)).ID

// renew reports whether the lease still exists.
export const renew = async ID => 'TTL' in await call('lease/keepalive', { ID })

// repeat calls step every interval seconds, until the signal. After a failure it pauses, and moves to the next member.
export async function repeat(step, { interval = 0, pause = PAUSE, signal } = {}) {
  while (!signal?.aborted) {
    const member = members[0]
    try {
      await step()
      await sleep(interval * 1000)
    } catch (error) {
      if (signal?.aborted) return
      console.error(member, error.message)
      if (member === members[0]) members.push(members.shift()) // unless another loop has moved on already
      if (pause) await sleep(pause * 1000)
    }
  }
}

// serve answers GET /KEY on $PORT. Like etcd, lookup takes and returns base64.
export function serve(lookup = key => settings.get(key)) {
  http.createServer((request, response) => {
    const value = lookup(encode(request.url))
    response.writeHead(value === undefined ? 404 : 200).end(Buffer.from(value ?? '', 'base64'))
  }).listen(process.env.PORT, '127.0.0.1')
}
