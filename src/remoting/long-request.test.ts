import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../base/errors.ts'
import { LongRequests } from '../base/long-requests.ts'
import type { Steps } from '../base/steps.ts'
import { SerializeType } from '../protocol/frame/frame.ts'
import { encodeCommand } from '../protocol/frame/remoting-command.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { SERVER_ADDRESS, TestEnds } from './test-kit/test-ends.ts'

const [LONG, SHORT] = [1, 2]

describe('a request that takes several turns', () => {
  it('ends before the server learns that its connection is lost', async () => {
    const events: string[] = []
    const ends = new TestEnds({ onClosed: () => events.push('closed') })
    await ends.listen()
    ends.dispatcher.add({
      [LONG]: async ({ peer }) => {
        for (const connection of ends.server.connections.values()) connection.destroy()
        await peer.exclusive?.(
          new Promise<void>((resolve) => ends.clock.after(500, resolve)).then(() => events.push('done')),
        )
        return {}
      },
    })
    const connection = await ends.rawConnection()
    connection.start({ data: () => undefined, drained: () => undefined, closed: () => undefined })
    connection.write(encodeCommand({ code: LONG, opaque: 1 }, SerializeType.JSON))
    await ends.clock.advance(2000)
    assert.deepEqual([events, ends.server.connections.size], [['done', 'closed'], 0])
  })

  it('reaches its handler only if the checks of its body pass, and before later requests', async () => {
    const ends = new TestEnds()
    await ends.listen()
    const handled: string[] = []
    function* check(body: Buffer): Steps {
      for (let step = 0; step < 5000; step++) yield
      if (String(body) === 'bad') throw new MqError('noPermission', 'refused')
    }
    const note = ({ body }: { body: Buffer }): object => ({ remark: String(handled.push(String(body))) })
    ends.dispatcher.add({ [LONG]: note, [SHORT]: note })
    ends.dispatcher.longRequests = new LongRequests(ends.clock)
    ends.dispatcher.guard = { check: (_, { code }) => (code === LONG ? check : undefined) }
    const client = ends.client()
    const asked = ['bad', 'good', 'later'].map((text) =>
      client.invoke(SERVER_ADDRESS, { code: text === 'later' ? SHORT : LONG, body: Buffer.from(text) }, 3000),
    )
    const codes = (await ends.result(Promise.all(asked))).map(({ code }) => code)
    assert.deepEqual(
      [codes, handled],
      [
        [ResponseCode.NO_PERMISSION, 0, 0],
        ['good', 'later'],
      ],
    )
  })
})
