// After an import, queues and exchanges treat messages as they did in RabbitMQ.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { TestCli } from '#ternmq/test/harness/test-cli.ts'

const TYPES = ['classic', 'quorum']

/** Each name has a queue of each type, such as `hidden.quorum`. */
const NAMES = ['hidden', 'short', 'located', 'capped', 'guarded', 'limited', 'plain']

const PARKING = { 'dead-letter-exchange': '', 'dead-letter-routing-key': 'parked' }

/** More than the default limit of RabbitMQ 4. */
const REQUEUES = 23

function definitionsOf(vhost, major) {
  const mirrored = major === 3 ? { 'ha-mode': 'all' } : { 'queue-mode': 'lazy' }
  const policy = (name, pattern, priority, definition) => ({ vhost, name, pattern, priority, definition })
  const operator = (name, definition, scope = { 'apply-to': 'all' }) => ({
    ...{ vhost, name, component: 'operator_policy' },
    value: { pattern: `^${name}`, priority: 0, definition, ...scope },
  })
  const lifetime = { vhost, durable: true, auto_delete: false }
  const queues = NAMES.flatMap((name) => TYPES.map((type) => [`${name}.${type}`, { 'x-queue-type': type }]))
  return {
    vhosts: [{ name: vhost }],
    permissions: [{ vhost, user: 'guest', configure: '.*', write: '.*', read: '.*' }],
    policies: [
      policy('mirror', '^hidden', 9, mirrored),
      policy('park', '^hidden', 1, { ...PARKING, 'alternate-exchange': 'amq.fanout' }),
      policy('short', '^short', 0, { ...mirrored, 'max-length': 3 }),
      policy('located', '^located', 0, { 'queue-leader-locator': 'balanced', 'max-length': 2 }),
      policy('limited', '^limited', 0, { 'delivery-limit': 2 }),
    ],
    parameters: [
      operator('plain', { 'max-length': 1 }, {}),
      operator('capped', { 'max-length': 4 }),
      operator('guarded', { ...(major === 3 && { 'ha-mode': 'all' }), 'max-length': 1 }),
    ],
    exchanges: [{ ...lifetime, name: 'hidden', type: 'direct' }],
    queues: [...queues, ['parked', {}]].map(([name, table]) => ({ ...lifetime, name, arguments: table })),
    bindings: [
      { vhost, source: 'amq.fanout', destination: 'parked', destination_type: 'queue', routing_key: '' },
    ],
  }
}

export async function importKeepsMeaning(tested, source, major) {
  const vhost = `from${major}`
  const definitions = definitionsOf(vhost, major)
  await source.api.expect(204, 'guest POST definitions', definitions)
  // its queues without a type stay classic
  await source.api.expect(204, `guest PUT vhosts/${vhost}`, { default_queue_type: 'quorum' })
  await eventually(async () => {
    const queues = await source.api.expect(200, `guest GET queues/${vhost}`)
    return queues.every((queue) => queue.effective_policy_definition)
  })
  const scope = major === 3 ? [] : ['--vhost', vhost]
  if (major !== 3) await tested.api.expect(201, `guest PUT vhosts/${vhost}`)
  const { error, out } = await new TestCli().run('import', source.api.url, '--api', tested.api.url, ...scope)
  assert.equal(error, '', out)
  assert.doesNotMatch(out, /in RabbitMQ, but|not compared/)
  const expected = await behaviourOf(source, definitions)
  assert.equal(expected['plain.quorum'].deliveries, major === 3 ? REQUEUES : 21)
  assert.equal(expected['short.quorum'].kept, 6)
  assert.deepEqual(await behaviourOf(tested, definitions), expected)

  const exported = await tested.api.expect(200, `guest GET definitions/${vhost}`)
  await tested.api.expect(204, `guest DELETE vhosts/${vhost}`)
  await tested.api.expect(201, `guest PUT vhosts/${vhost}`)
  assert.ok((await tested.api.send(`guest POST definitions/${vhost}`, exported)).status < 300)
  await tested.killAndStart()
  assert.deepEqual(await behaviourOf(tested, definitions), expected)
}

/** Declares each queue again, overfills it, requeues a message many times, and rejects another. It leaves them empty. */
async function behaviourOf({ port }, { queues, vhosts: [{ name: vhost }] }) {
  const connection = await connect(`amqp://127.0.0.1:${port}/${vhost}`, { noDelay: true })
  const channel = await connection.createConfirmChannel()
  const send = (exchange, key, count) => {
    for (let at = 0; at < count; at++) channel.publish(exchange, key, Buffer.from(key))
    return channel.waitForConfirms()
  }
  const drain = async (name) => {
    const bodies = []
    for (let got = await channel.get(name); got; got = await channel.get(name)) {
      bodies.push(String(got.content))
      channel.ack(got)
    }
    return bodies
  }
  const seen = {}
  const exercise = async ({ arguments: table, name }) => {
    await channel.assertQueue(name, { arguments: table })
    await send('', name, 6)
    seen[name] = { kept: (await drain(name)).length, deliveries: 0 }
    await send('', name, 1)
    for (let got; seen[name].deliveries < REQUEUES; seen[name].deliveries++) {
      got = await channel.get(name)
      if (!got) break
      channel.nack(got, false, seen[name].deliveries < REQUEUES - 1)
    }
  }
  await Promise.all(queues.slice(0, -1).map(exercise))
  await send('hidden', 'unbound', 1)
  seen.parked = (await drain('parked')).sort()
  await connection.close()
  return seen
}
