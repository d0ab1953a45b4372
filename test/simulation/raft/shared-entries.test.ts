import assert from 'node:assert/strict'
import { it } from 'node:test'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { NamedGroups } from './named-groups.ts'

for (const numbers of [[1], [1, 2, 3]] as const)
  it(`a leader of ${numbers.length} that stops during a sync keeps its one-way messages`, async () => {
    const site = new NamedGroups()
    const { clock } = site
    const group = site.members(numbers)
    const [leader] = group
    await site.start(group)
    await site.asClient(async (client) => {
      const producer = client.producer()
      await producer.send({ topic: 'orders', body: 'first' })
      const { log } = leader.system?.broker?.store ?? assert.fail()
      const pause = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve))
      await pause(100)
      leader.disk.slowDown(
        (op) => op.kind === 'datasync',
        () => pause(20),
      )
      for (const body of ['proposed', 'held']) {
        const { end } = log
        await producer.sendOneway({ topic: 'orders', body })
        while (log.writtenEnd === end) await pause(0.1)
      }
      await leader.restart()
    })
    await site.untilInSync(group)
    const stored = storedMessages(leader.system?.broker ?? assert.fail(), 'orders')
    assert.deepEqual(
      stored.map(({ body }) => String(body)),
      ['first', 'proposed', 'held'],
    )
  })
