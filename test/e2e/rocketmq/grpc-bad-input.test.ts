import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { it } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { FLOODS } from '#ternmq/modules/rocketmq/grpc/test-kit/floods.ts'
import { prefixOf } from '#ternmq/modules/rocketmq/grpc/test-kit/raw-frames.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { assertStatus, message } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { FREE_PORTS, ServerProcess } from '../../harness/server-process.ts'
import { testFolder } from '../../harness/test-end.ts'
import { FaultLog } from '../../harness/test-system.ts'

it('a process closes gRPC connections with bad input, plain and TLS, and serves a client beside them [sweep]', async (t) => {
  const server = new ServerProcess(t, ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)])
  const to = endpointOf(String((await server.logged('ready')).grpcEndpoints))
  const quiet = new TestGrpcClient(await new RealNet(new FaultLog()).connect(to, 30_000))
  t.after(() => quiet.destroy())
  const send = async (body: string | Buffer): Promise<void> =>
    assertStatus((await quiet.ask('SendMessage', { messages: [message('orders', body)] })).status, 'OK')
  await send('before')

  for (const bytes of [...Object.values(FLOODS).map((bytesOf) => bytesOf()), Buffer.alloc(100_000, 'x')]) {
    const closed = [connect(to), connectTls({ ...to, rejectUnauthorized: false })].map((socket) => {
      t.after(() => socket.destroy())
      socket.resume().write(bytes)
      // the broker may reset a connection that still sends
      return once(socket, 'close').catch(() => socket.destroy())
    })
    await Promise.all([...closed, send('beside')])
  }
  const broken = quiet.open('SendMessage')
  broken.stream.end(Buffer.concat([prefixOf(300_000), Buffer.alloc(300_000, 0xff)]))
  assertStatus((await broken.ended).responses[0]?.status, 'BAD_REQUEST', /not valid protobuf/)
  await send(Buffer.alloc(1_000_000))

  const { code, stderr, stdout } = await server.stop('SIGTERM')
  assert.deepEqual([code, stderr], [0, ''])
  assert.match(stdout, /closed a connection that broke the rules of HTTP\/2/)
  assert.match(stdout, /closed a connection that does not use HTTP\/2/)
  assert.doesNotMatch(stdout, /a gRPC call has failed|sent an invalid request/)
})
