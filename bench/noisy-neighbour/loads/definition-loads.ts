import type { LoadRun, Loads } from '../load-run.ts'
import { manage, times } from './clients.ts'

function define(run: LoadRun, definitions: object): Promise<void> {
  return manage(run, 'POST definitions', definitions)
}

function queueOf(vhost: string, name: string): object {
  return { vhost, name, durable: true, auto_delete: false, arguments: {} }
}

function userOf(number: number): object {
  const hash = { password_hash: Buffer.alloc(36, number).toString('base64') }
  return { name: `user-${number}`, ...hash, hashing_algorithm: 'rabbit_password_hashing_sha256', tags: [] }
}

export const DEFINITION_LOADS: Loads = {
  async 'virtual-hosts'(run) {
    await run.grow('virtual hosts', { countMax: 200_000 * run.scale, batch: 500 }, (numbers) =>
      define(run, { vhosts: numbers.map((n) => ({ name: `tenant-${n}` })) }),
    )
  },

  async 'host-deletion'(run) {
    await manage(run, 'PUT vhosts/shop')
    await run.grow('queues with 5 bindings', { countMax: 20_000 * run.scale }, (numbers) => {
      const binding = { vhost: 'shop', source: 'amq.topic', destination_type: 'queue', arguments: {} }
      const bindings = numbers.flatMap((n) =>
        times(5, (key) => ({ ...binding, destination: `q${n}`, routing_key: `${n}.${key}` })),
      )
      return define(run, { queues: numbers.map((n) => queueOf('shop', `q${n}`)), bindings })
    })
    await run.once('an export', () => manage(run, 'GET definitions'))
    await run.once('a list', () => manage(run, 'GET queues'))
    await run.shrink('deleted host', { countMax: 1 }, () => manage(run, 'DELETE vhosts/shop'))
  },

  async users(run) {
    await run.once('a file with 10,500 users', () => define(run, { users: times(10_500, userOf) }))
    await run.once('a file with 5,000 users', () => define(run, { users: times(5000, userOf) }))
    await run.grow('users', { countMax: 200_000, batch: 500 }, (numbers) => {
      const rights = { vhost: '/', configure: '.*', write: '.*', read: '.*' }
      const permissions = numbers.map((n) => ({ ...rights, user: `user-${n}`, configure: `^team-${n}\\.` }))
      return define(run, { users: numbers.map(userOf), permissions })
    })
  },

  async policies(run) {
    const policy = { vhost: '/', 'apply-to': 'queues', priority: 0, definition: { 'max-length': 1000 } }
    const policies = times(50, (n) => ({ ...policy, name: `p${n}`, pattern: `^team${n}(\\.[a-z0-9]+)+$` }))
    const queues = times(1000, (n) => queueOf('/', `team${n % 50}.jobs.q${n}`))
    await run.once('50 policies and 1,000 queues', () => define(run, { policies, queues }))
  },

  async 'wrong-definitions'(run) {
    for (const count of [250_000, 70_000]) {
      const queues = times(count, (n) => queueOf('missing', `orders.q${n}`))
      await run.once(`${count.toLocaleString('en')} queues of a missing host`, () => define(run, { queues }))
    }
  },
}
