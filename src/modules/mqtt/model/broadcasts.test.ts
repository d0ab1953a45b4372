import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SessionsFixture, TestLink, topicMessage } from '../test-kit/test-sessions.ts'

const COUNT = 9000

describe('a broadcast', () => {
  it('reaches each session once and in order, over several turns and a crash', async () => {
    const test = new SessionsFixture({ commitLogFileBytes: 2 ** 22 })
    const ids = Array.from({ length: COUNT }, (_, index) => `${index}`)
    const reached = (): string[] => ids.filter((id) => test.sessions.reports.session(id)?.backlog === 1)
    for (const id of ids) new TestLink(test.sessions, id).subscribe('all', 2)
    const own = await test.subscriber('own', 'one')
    own.subscribe('all', 2, { isNoLocal: true })
    await test.subscriber('both', '#', 2)
    const publish = (name: string): string => own.client.publish(topicMessage(name, name), 1, true, 0)
    assert.equal(publish('all'), 'accepted')
    assert.throws(() => publish('one'), { kind: 'busy' })
    const { clock } = test.test
    let crash: Promise<void> | undefined
    const watch = (): void => {
      if (test.engine.readableEnd < 3) clock.endOfTurn(watch)
      else {
        assert.ok(reached().length < COUNT)
        crash = test.reopen('kill')
      }
    }
    watch()
    await clock.advance(0)
    await crash
    test.engine.listen({ serving: () => test.send('one', 'later', 2) })
    await test.pass(1000)
    assert.equal(reached().length, COUNT)
    const [both, resumed] = [await test.connect('both'), await test.connect('own')]
    assert.deepEqual([both.packets.map(({ body }) => body), resumed.bodies], [['all', 'later'], ['later']])
    assert.equal(resumed.client.publish(topicMessage('one', ''), 1, false, 0), 'accepted')
    assert.deepEqual((await test.subscriber('new', 'all')).bodies, ['all'])
  })
})
