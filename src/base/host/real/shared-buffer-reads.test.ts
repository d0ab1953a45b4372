import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Connection } from '../../host.ts'
import { randomBelow } from '../simulated/random-range.ts'
import { SeededRandom } from '../simulated/seeded-random.ts'
import { testPem } from '../test-kit/test-pem.ts'
import { RealNet } from './real-net.ts'
import { SharedBufferReads } from './shared-buffer-reads.ts'

const credentials = { certificate: testPem('server.pem'), privateKey: testPem('server.key') }
const net = new RealNet(
  { debug() {}, info() {}, warn() {}, error() {} },
  {
    server: { mode: 'enforcing', clientAuth: 'none', credentials },
    client: { verifiesServer: true, credentials: { trusted: testPem('ca.pem') } },
  },
)
const IGNORED = { data() {}, drained() {}, closed() {} }

/** Returns both ends of a connection. Only the writer is started, and it has finished the handshake. */
async function endsOf(t: TestContext, side: string): Promise<{ reader: Connection; writer: Connection }> {
  let accepted: Connection | undefined
  const listener = await net.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    accepted = connection
  })
  const opened = await net.connect(listener.endpoint, 5000)
  await listener.close()
  assert.ok(accepted)
  const [reader, writer] = side === 'server' ? [accepted, opened] : [opened, accepted]
  for (const end of [reader, writer]) t.after(() => end.destroy())
  if (side === 'server') writer.start(IGNORED)
  else {
    reader.write(Buffer.from('ready'))
    await new Promise((data) => writer.start({ ...IGNORED, data }))
  }
  return { reader, writer }
}

for (const side of ['server', 'client']) {
  describe(`reads of a TLS ${side}`, () => {
    it('use the buffer of plain sockets', async (t) => {
      const { reader, writer } = await endsOf(t, side)
      const chunk = new Promise<Buffer>((data) => reader.start({ ...IGNORED, data }))
      writer.write(Buffer.from('word'))
      assert.ok((await chunk).buffer === (new SharedBufferReads().onread.buffer as Buffer).buffer)
    })

    it('stop while the reader pauses again right after each resume [sweep]', async (t) => {
      const { reader, writer } = await endsOf(t, side)
      reader.start(IGNORED)
      writer.write(Buffer.alloc(32 * 1024 * 1024))
      for (let turn = 0; turn < 6000; turn++) {
        reader.resume()
        reader.pause()
        await nextTurn()
      }
      assert.ok(writer.bufferedBytes > 0)
    })

    it('deliver all records in order and before the end, but none during a pause', async (t) => {
      const transfer = async (seed: number): Promise<void> => {
        const random = new SeededRandom(seed)
        const { reader, writer } = await endsOf(t, side)
        const sent = Array.from({ length: 40 }, () =>
          random.bytes(1 + randomBelow(random, seed % 2 ? 200 : 20_000)),
        )
        const received: Buffer[] = []
        let [isPaused, isClosed] = [false, false]
        reader.start({
          ...IGNORED,
          data: (chunk) => {
            if (!isPaused) received.push(Buffer.from(chunk))
            isPaused = randomBelow(random, 3) === 0
            if (isPaused) reader.pause()
          },
          closed: () => {
            isClosed = true
          },
        })
        for (let turn = 0; !isClosed; turn++) {
          const bytes = sent[turn]
          if (bytes) writer.write(bytes)
          else writer.end()
          await nextTurn()
          if (randomBelow(random, 6) > 0) continue
          isPaused = randomBelow(random, 4) === 0
          reader.resume()
          if (isPaused) reader.pause()
        }
        assert.ok(Buffer.concat(received).equals(Buffer.concat(sent)), `seed ${seed}`)
      }
      // at the same time, so that they overwrite each other's chunks
      await Promise.all([1, 2, 3, 4, 5, 6].map(transfer))
    })
  })
}
