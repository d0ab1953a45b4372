import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { describe, it } from 'node:test'
import { WebSocket } from 'ws'
import { stomp } from '../../gateways/drivers/stomp.ts'
import { addressAt } from '../../gateways/sites.ts'
import { JoinedCluster } from '../../harness/joined-cluster.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { TestSystem } from '../../harness/test-system.ts'

describe('the ports for OpenWire and STOMP', () => {
  it('are known to the tools, which manage queues without a port for AMQP', async (t) => {
    const system = await TestSystem.start(t, { settings: { openwireListenPort: '0', stompListenPort: '0' } })
    const cli = new TestCli(system)
    const client = await stomp.connect(system.addressOf('stomp'))
    t.after(() => client.close())
    assert.match((await cli.run('client', 'list')).out, /guest@.*stomp/i)
    await cli.json('queue', 'create', 'work')
    assert.doesNotMatch(JSON.stringify(await cli.run('queue', 'list')), /amqpListenPort/)
    const findings = (await cli.run('doctor', '--read-only')).out
    for (const name of ['openwire', 'stomp']) assert.ok(findings.includes(system.addressOf(name)), findings)
  })

  it('send each STOMP frame as one WebSocket message, also from another group', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { stompListenPort: '0' })
    const text = 'ü'.repeat(200_000)
    for (const group of ['a', 'b']) {
      const url = `ws://${addressAt(cluster.leader(group).system, 'stomp')}/ws`
      await assert.rejects(once(new WebSocket(url, { origin: 'https://example.com' }), 'open'), /403/)
      const socket = new WebSocket(url, ['v10.stomp', 'v11.stomp'])
      const frames = on(socket, 'message')
      const to = `destination:/queue/${group}\n\n`
      await once(socket, 'open')
      socket.send(`CONNECT\nternmq-websocket:false\n\n\0SEND\n${to}${text}\0`)
      socket.send(Buffer.from(`SEND\n${to}\xff\0SUBSCRIBE\n${to}\0`, 'latin1'))
      for (const expected of [
        ['\0', false],
        [`${text}\0`, false],
        ['\ufffd\0', true],
      ]) {
        const [frame, isBinary] = (await frames.next()).value
        assert.deepEqual([String(frame).split('\n\n')[1], isBinary], expected)
      }
      socket.send('DISCONNECT\n\n\0')
      assert.equal((await once(socket, 'close'))[0], 1000)
    }
  })

  it('close a WebSocket with the code of its client, or with 1007 for text that is not UTF-8', async (t) => {
    const system = await TestSystem.start(t, { settings: { stompListenPort: '0' } })
    const closeAfter = async (act: (socket: WebSocket) => void): Promise<string> => {
      const socket = new WebSocket(`ws://${system.addressOf('stomp')}`)
      await once(socket, 'open')
      act(socket)
      return (await once(socket, 'close')).join()
    }
    assert.equal(await closeAfter((socket) => socket.close(4001, 'logout')), '4001,logout')
    assert.equal(await closeAfter((socket) => socket.send(Buffer.of(0xff), { binary: false })), '1007,')
  })
})
