import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { describe, it } from 'node:test'
import { testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { FrameKind } from '#ternmq/replication/raft/links/frame-link.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { copyFolder, RaftMember } from '../harness/raft-member.ts'
import { MUTUAL_TLS } from './mutual-tls.ts'
import { RaftTool } from './raft-tool.ts'

function frameOf(kind: number, content: string): Buffer {
  const head = Buffer.from([0, 0, 0, 0, kind])
  head.writeInt32BE(Buffer.byteLength(content))
  return Buffer.concat([head, Buffer.from(content)])
}

/** Waits for an error in the log of a member. */
function logged(member: RaftMember, pattern: RegExp): Promise<void> {
  return until(() => member.errors.some((text) => pattern.test(text)), { withinMs: 20_000 })
}

describe('a Raft group gives nothing to', () => {
  it('a member with another haSecret, with none, or with other shared settings', async (t) => {
    const group = await RaftGroup.start(t, 2, { haSecret: 'of the cluster' })
    await group.topic()
    await new RaftTool(t).send(group.member(0), 'a')
    for (const [name, value] of [
      ['haSecret', 'of another cluster'],
      ['haSecret', ''],
      ['dLegerGroup', 'other'],
      ['brokerName', 'other'],
      ['brokerClusterName', 'other'],
      ['mappedFileSizeCommitLog', '1048576'],
    ] as const) {
      const stranger = await group.prepare(2)
      await stranger.start({ [name]: value })
      await logged(stranger, new RegExp(`cannot work with another member: .*${name}`))
      assert.equal(stranger.broker?.store.log.end, 0)
      assert.deepEqual(
        group.status?.members.map((each) => each.name),
        ['n0', 'n1'],
      )
      await stranger.stop()
    }
    await (await group.prepare(2)).start()
    await group.expectTexts(['a'])
  })

  it('a second running member of one name, also with a copy of its store [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.topic()
    const first = group.member(2)
    const [own, raft] = [(await freePorts()).broker, (await freePorts()).broker]
    const dLegerPeers = first.settings.dLegerPeers?.replace(`:${first.raftPort}`, `:${raft}`) ?? ''
    const second = new RaftMember({ ...first.settings, dLegerPeers, listenPort: String(own) })
    t.after(() => second.stop())
    copyFolder(first.disk, '/store', second.disk)
    await second.start()
    await logged(second, /two running members are n2/)
    await new RaftTool(t).send(group.member(0), 'a')
    await group.expectTexts(['a'])
    assert.deepEqual(second.texts(), [])
    await second.stop()
  })

  it('a member whose certificate is not trusted, with mutual TLS [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 2, MUTUAL_TLS)
    const client = await group.topic()
    const stranger = await group.prepare(2)
    await stranger.start({
      tlsClientCertPath: testPemPath('stranger.pem'),
      tlsClientKeyPath: testPemPath('stranger.key'),
    })
    await client.producer().send({ topic: 'orders', body: 'a' })
    await logged(stranger, /cannot work with another member: .*tlsClientCertPath/)
    assert.equal(stranger.broker?.store.log.end, 0)
    await stranger.stop()
    await (await group.prepare(2)).start()
    await group.settled()
    await client.admin.ask(group.follower.address, { code: RequestCode.GET_ALL_TOPIC_CONFIG })
    await group.expectTexts(['a'])
  })

  it('garbage on its port, and goes on working [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { haSecret: 'of the cluster' })
    await group.topic()
    const term = group.status?.term
    const hello = frameOf(FrameKind.HELLO, '{"nonce":"00"}')
    const inputs = [
      Buffer.from('GET / HTTP/1.1\r\n\r\n'),
      Buffer.alloc(64, 0xff),
      Buffer.alloc(64),
      Buffer.from([0, 1, 0, 0, FrameKind.HELLO]),
      ...['', '{', 'null', '[]', '{"nonce":7}', '['.repeat(4000)].map((text) =>
        frameOf(FrameKind.HELLO, text),
      ),
      ...[2, 3, 4, 5, 6, 7, 8, 9, 200].map((kind) => frameOf(kind, '{"reason":"x"}')),
      Buffer.concat([hello, hello]),
      Buffer.concat([hello, frameOf(FrameKind.FETCH, '\0'.repeat(16))]),
      ...['', 'x', 'é'.repeat(32), '0'.repeat(64)].map((proof) =>
        Buffer.concat([hello, frameOf(FrameKind.PROOF, JSON.stringify({ proof }))]),
      ),
    ]
    for (const { raftPort } of group.members)
      for (const input of inputs) {
        const socket = connect(raftPort, '127.0.0.1').on('error', () => undefined)
        socket.resume().write(input)
        await once(socket, 'close').catch(() => undefined)
        assert.ok(socket.bytesRead < 400, 'at most a challenge and a refusal')
      }
    await new RaftTool(t).send(group.follower, 'a')
    await group.expectTexts(['a'])
    assert.equal(group.status?.term, term)
  })
})
