// STOMP in ActiveMQ's dialect.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

const PHP_CLIENT = fileURLToPath(new URL('client.php', import.meta.url))

export const stompChecks = {
  async php({ broker, client, queue }) {
    const bodies = Array.from({ length: 100 }, (_, n) => `m${n}`)
    for (const ack of ['auto', 'client']) {
      const args = [PHP_CLIENT, broker.ports.stomp, queue + ack, ack, bodies.length]
      const { stdout } = await promisify(execFile)('php', args)
      assert.equal(stdout.trim(), bodies.join(' '))
      await client.post(queue + ack, 'end')
      await client.subscribe(queue + ack)
      await client.expect('end')
    }
  },

  async 'line-feeds'({ client, queue }) {
    await client.post(queue, 'a')
    await client.subscribe(queue)
    await client.expect('a')
    assert.doesNotMatch(client.text, /\0[^\n]/)
  },

  async 'receipt-first'({ client, queue }) {
    for (const body of 'ab') await client.post(queue, body)
    client.take()
    await client.subscribe(queue, { ack: 'client' })
    await client.expect('a', 'b')
    assert.deepEqual(client.take(), ['RECEIPT r3', 'a', 'b'])
  },

  async lists({ client }) {
    for (const name of ['left', 'right'])
      for (const kind of ['queue', 'topic']) await client.subscribe(`/${kind}/${name}`)
    const lists = {
      'left,right': ['/queue/left', '/queue/right'],
      '/topic/left,/topic/right': ['/topic/left', '/topic/right'],
      '/topic/left,right': ['/queue/right', '/topic/left'],
      'topic://left,right': ['/queue/right', '/topic/left'],
      'left,': ['/queue/left'],
      '/queue/right?consumer.prefetchSize=1': ['/queue/right'],
    }
    for (const [list, reached] of Object.entries(lists)) {
      await client.post(list, list)
      const got = (await client.next(reached.length)).map(({ body, destination }) => `${destination} ${body}`)
      assert.deepEqual(
        got.sort(),
        reached.map((each) => `${each} ${list}`),
      )
    }
  },

  async originals({ client }) {
    const [queue, topic] = ['/queue/Consumer.A.VirtualTopic.origin', '/topic/VirtualTopic.origin']
    await client.subscribe(queue, { ack: 'client-individual' })
    await client.post(topic, 'live', { persistent: true })
    const live = await client.expect('live')
    assert.deepEqual([live.destination, live['original-destination']], [queue, topic])
    await client.post(queue, 'direct')
    assert.equal((await client.expect('direct'))['original-destination'], undefined)
    await client.post(`${queue},/queue/other`, 'both')
    // ActiveMQ writes the second one as queue://other
    assert.match((await client.expect('both'))['original-destination'], /^\/queue\/Consumer[\w.]+,.*other$/)

    await client.subscribe('/queue/ActiveMQ.DLQ', { selector: "kind = 'origin'" })
    await client.subscribe('/queue/origin', { ack: 'client-individual' })
    await client.post('/queue/origin,/queue/other', 'dead', { persistent: true, kind: 'origin' })
    client.send('NACK', { id: (await client.expect('dead')).ack, requeue: false })
    assert.equal((await client.expect('dead'))['original-destination'], '/queue/origin')
  },

  async 'virtual-patterns'({ client }) {
    const [queues, topics] = ['/queue/Consumer.A.VirtualTopic.x.', '/topic/VirtualTopic.x.']
    const arrivals = async (count) =>
      (await client.next(count))
        .map(({ body, destination }) => `${body} ${destination.slice(queues.length)}`)
        .sort()
    for (const name of ['one', '*']) {
      await client.subscribe(queues + name)
      await client.ask('UNSUBSCRIBE', { id: queues + name })
    }
    await client.post(`${topics}one`, 'backlog')
    await client.subscribe(`${queues}>`)
    await client.post(`${topics}one`, 'one')
    await client.post(`${topics}two`, 'two')
    assert.deepEqual(await arrivals(4), ['backlog one', 'one >', 'one one', 'two >'])
  },

  async 'consumer-options'(scene) {
    const { client, queue } = scene
    const other = await scene.connect()
    for (const n of '12') await client.post(queue, n, { n })
    await other.subscribe(queue, { id: 'browser', 'activemq.browser': true })
    assert.equal((await other.expect('1', '2', '')).browser, 'end')
    await other.subscribe(queue, { 'activemq.selector': "n = '2'" })
    await other.expect('2')
    await client.subscribe(queue, { 'activemq.noLocal': true })
    await other.post(queue, 'foreign')
    await client.expect('foreign')
  },

  async period({ client, queue }) {
    await client.subscribe(queue)
    await client.post(queue, 'late', { AMQ_SCHEDULED_PERIOD: 1000 })
    await client.post(queue, 'first')
    await client.expect('first', 'late')
  },
}
