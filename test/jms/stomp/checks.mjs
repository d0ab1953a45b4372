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
      '/queue/left,/queue/left': ['/queue/left'],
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
}
